//! Tells the program the commit that it is built from: `PLIMSOLL_COMMIT` if that is set, as for an image, or else the checkout's.

use std::env;
use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=PLIMSOLL_COMMIT");
    let given = env::var("PLIMSOLL_COMMIT").ok().filter(|commit| !commit.is_empty());
    match given.or_else(commit_of_checkout) {
        Some(commit) if commit.bytes().all(|byte| byte.is_ascii_hexdigit()) => {
            println!("cargo::rustc-env=BUILD_COMMIT={commit:.8}");
        }
        Some(_) => println!("cargo::error=PLIMSOLL_COMMIT must be the hash of a commit"),
        None => {}
    }
}

fn commit_of_checkout() -> Option<String> {
    // Unpacked sources may lie within another repository, whose commit is not ours.
    if !Path::new("../../.git").exists() {
        return None;
    }
    // The reflog grows with each commit and each checkout.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(file) = git(&["rev-parse", "--git-path", name]).filter(|file| Path::new(file).exists()) {
            println!("cargo::rerun-if-changed={file}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

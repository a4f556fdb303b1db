//! Checks on Linux that the workspace and its tests compile for Apple silicon. Nothing is linked or run.

use std::process::Command;

use crate::{Depth, Trouble, lints, run, tools};

const TARGET: &str = "aarch64-apple-darwin";

pub(crate) fn check(_: Depth) -> Result<(), Trouble> {
    let mut cargo = Command::new("cargo");
    cargo.env("PATH", tools::path_with_macos_toolchain()?);
    cargo.env("RUSTC", "rustc").env_remove(lints::WRAPPER);
    // Zig brings the headers of Apple's C library. The crate `cc` would add flags for Xcode.
    cargo.env(format!("CC_{TARGET}"), "zig cc -target aarch64-macos").env(format!("AR_{TARGET}"), "zig ar");
    cargo.env("CRATE_CC_NO_DEFAULTS", "1").env("ZIG_GLOBAL_CACHE_DIR", tools::target().join("macos/zig"));
    cargo.args(["check", "--quiet", "--locked", "--workspace", "--all-targets", "--test", "*"]);
    // This toolchain comes from conda-forge, and is older than `rust-version`.
    cargo.arg("--ignore-rust-version");
    run(cargo.args(["--target", TARGET, "--target-dir"]).arg(tools::target().join("macos")))
}

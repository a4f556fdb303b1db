//! A node hands out the program that it runs.

use std::env::consts::ARCH;
use std::fs;

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use plimsoll_tests::node::{BACKUP_TOKEN, Start, binary};

#[test]
fn any_token_can_download_the_program_and_another_platform_gets_a_hint() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let (file, url) = (folder.path().join("plimsoll"), format!("{}/client?system=Linux-{ARCH}", node.url));
    let response = ureq::get(&url).header("authorization", format!("Bearer {BACKUP_TOKEN}")).call().unwrap();
    let digest = response.headers()["plimsoll-sha256"].to_str().unwrap().to_owned();
    assert_eq!(response.headers()["plimsoll-system"], format!("linux-{ARCH}"));
    std::io::copy(&mut response.into_body().into_reader(), &mut fs::File::create(&file).unwrap()).unwrap();
    command("cmp", &[text(&file), text(binary())]).unwrap();
    assert!(command("sha256sum", &[text(&file)]).unwrap().starts_with(&format!("{digest} ")));

    assert_eq!(node.send("GET", "/client", &[("if-none-match", &format!("\"{digest}\""))], &[]).status, 304);
    assert_eq!(node.send("GET", "/client", &[("authorization", "Bearer unknown")], &[]).status, 401);
    let other = node.get("/client?system=Darwin-arm64");
    assert_eq!(other.status, 404);
    for words in ["not for macos-aarch64", "archives of release", "cargo install"] {
        assert!(other.text.contains(words), "{}", other.text);
    }
}

//! A package that was pushed by mistake, and how it is removed.

use std::fs;

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::READ_TOKEN;
use serde_json::json;

use super::packages::{JSON, create, node, on_disk, upload};

#[test]
fn a_deleted_package_takes_its_bytes_with_it_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    fs::create_dir(&site).unwrap();
    fs::write(site.join(".env"), "TOKEN=secret").unwrap();
    fs::write(site.join("index.html"), "<h1>Hello</h1>").unwrap();
    let node = node(folder.path());
    let push =
        ["packages", "push", text(&site), "--producer", "ci", "--subject", "commit-1", "--include-private", ".env"];
    let pushed = cli::run(&node.url, &push).json();
    let (id, digest) = (pushed["id"].as_str().unwrap(), pushed["manifest_digest"].as_str().unwrap());
    let other = create(&node);
    assert_eq!(upload(&node, &other, "index.html", b"<h1>Hello</h1>").status, 201);

    let path = format!("/packages/{id}");
    let reader = format!("Bearer {READ_TOKEN}");
    assert_eq!(node.send("DELETE", &path, &[("authorization", &reader)], b"").problem(), "forbidden");
    let (hold, reason) = (format!("{path}/retention/hold"), json!({"reason": "an audit"}).to_string());
    assert_eq!(node.send("PUT", &hold, &[JSON], reason.as_bytes()).status, 200);
    assert_eq!(node.send("DELETE", &path, &[], b"").problem(), "package-held");
    assert_eq!(node.send("DELETE", &hold, &[], b"").status, 200);
    assert_eq!(cli::run(&node.url, &["packages", "delete", digest]).json(), json!({"id": id, "deleted": true}));
    assert_eq!(node.send("DELETE", &path, &[], b"").status, 204, "twice is once");

    let blobs = folder.path().join("data/blobs");
    until("the secret is gone", || on_disk(&blobs, b"TOKEN=secret") == 0);
    assert_eq!(on_disk(&blobs, b"<h1>Hello</h1>"), 1, "another package has it");
    for name in [id, digest] {
        let refused = cli::run(&node.url, &["packages", "pull", name, text(&folder.path().join("copy"))]);
        assert!(refused.code != 0 && refused.remarks.contains("was deleted"), "{refused:?}");
    }
    // Push the folder again without the secret.
    fs::remove_file(site.join(".env")).unwrap();
    assert_eq!(cli::run(&node.url, &push).json()["file_count"], json!(1));
    fs::write(site.join(".env"), "TOKEN=secret").unwrap();
    assert_ne!(cli::run(&node.url, &push).json()["id"], json!(id), "the same folder is another package now");
    assert!(node.stop().success());
}

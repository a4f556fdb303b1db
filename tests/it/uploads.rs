//! Bytes that come in parts, at a node alone.

use std::fs;

use plimsoll_domain::digest::Digest;
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Node};
use serde_json::{Value, json};

use crate::packages::{JSON, create, node, on_disk};

fn begin(node: &Node, body: &Value) -> String {
    let begun = node.send("POST", "/uploads", &[JSON], body.to_string().as_bytes());
    assert_eq!((begun.status, begun.header("upload-offset")), (201, "0"), "{begun:?}");
    assert_eq!(begun.header("location"), begun.json()["upload_url"].as_str().unwrap());
    begun.header("location").to_owned()
}

fn send(node: &Node, url: &str, range: &str, bytes: &[u8]) -> Answer {
    node.send("PATCH", url, &[("content-range", range)], bytes)
}

fn complete(node: &Node, url: &str, body: &Value) -> Answer {
    node.send("POST", &format!("{url}/complete"), &[JSON], body.to_string().as_bytes())
}

#[test]
fn an_upload_becomes_a_file_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let package = create(&node);
    let url = begin(&node, &json!({"length": 10}));
    assert_eq!(send(&node, &url, "bytes 0-3/10", b"0123").json()["offset"], 4);
    // Where the answer is lost, the same bytes come again.
    let again = send(&node, &url, "bytes 0-3/10", b"0123");
    assert_eq!((again.status, again.problem(), again.header("upload-offset")), (409, "other-offset".into(), "4"));
    let told = node.send("HEAD", &url, &[], b"");
    assert_eq!((told.status, told.header("upload-offset"), told.header("upload-length")), (200, "4", "10"));
    let file = json!({"package_id": package, "relative_path": "digits", "media_type": "text/plain"});
    assert_eq!(complete(&node, &url, &file).problem(), "other-offset", "six bytes are missing");
    for range in ["", "bytes 4-9", "bytes 4-8/10", "bytes 4-9/11"] {
        let refused = send(&node, &url, range, b"456789");
        assert_eq!((refused.status, &refused.json()["field"]), (422, &json!("content-range")), "{range:?}");
    }
    assert_eq!(send(&node, &url, "bytes 4-9/*", b"456789").json()["offset"], 10);
    let mut wrong = file.clone();
    wrong["content_address"] = json!(format!("blake3:{}", "0".repeat(64)));
    assert_eq!(complete(&node, &url, &wrong).json()["field"], "content_address");
    let made = complete(&node, &url, &file);
    assert_eq!((made.status, &made.json()["size"]), (201, &json!(10)), "{made:?}");
    assert_eq!(complete(&node, &url, &file).json(), made.json(), "the same again");
    let other = json!({"package_id": package, "relative_path": "other", "media_type": "text/plain"});
    assert_eq!(complete(&node, &url, &other).problem(), "upload-ended");
    assert_eq!(send(&node, &url, "bytes 10-10/*", b"x").problem(), "upload-ended");
    let download = format!("/files/{}/download", made.json()["id"].as_str().unwrap());
    assert_eq!(node.get(&download).text, "0123456789");
    for part in [b"0123".as_slice(), b"456789"] {
        until("its parts are gone", || on_disk(folder.path(), part) == 0);
    }

    // One part is the file, and so stays.
    let url = begin(&node, &json!({}));
    send(&node, &url, "bytes 0-6/*", b"as one.");
    assert_eq!(complete(&node, &url, &other).status, 201);
    let nothing = begin(&node, &json!({}));
    let empty = json!({"package_id": package, "relative_path": "empty", "media_type": "text/plain"});
    assert_eq!(complete(&node, &nothing, &empty).json()["size"], 0);
    let begin_named = || node.send("POST", "/uploads", &[JSON, ("idempotency-key", "given-up")], b"{}");
    let given_up = begin_named().header("location").to_owned();
    send(&node, &given_up, "bytes 0-2/*", b"not");
    send(&node, &given_up, "bytes 3-6/*", b" yet");
    wrong["relative_path"] = json!("later");
    assert_eq!(complete(&node, &given_up, &wrong).json()["field"], "content_address");
    assert_eq!(on_disk(folder.path(), b"not yet"), 1, "its parts were joined");
    assert_eq!(node.send("DELETE", &given_up, &[], b"").status, 204);
    assert_eq!(node.get(&given_up).status, 404);
    assert_eq!(begin_named().problem(), "upload-ended");
    for bytes in [b"not".as_slice(), b" yet"] {
        until("the abandoned bytes are removed", || on_disk(folder.path(), bytes) == 0);
    }
    assert_eq!(on_disk(folder.path(), b"as one."), 1);
    assert_eq!(complete(&node, &given_up, &empty).problem(), "upload-ended");
    assert_eq!(node.get("/uploads/0000000000000000").status, 404);
    assert!(node.stop().success());
}

#[test]
fn an_upload_is_joined_again_where_its_joined_bytes_were_removed() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let url = begin(&node, &json!({}));
    send(&node, &url, "bytes 0-2/*", b"in ");
    send(&node, &url, "bytes 3-7/*", b"parts");
    let mut file = json!({"package_id": create(&node), "relative_path": "joined", "media_type": "text/plain",
        "content_address": format!("blake3:{}", "0".repeat(64))});
    assert_eq!(complete(&node, &url, &file).json()["field"], "content_address");
    // As the hourly search for unnamed files does after some time.
    let digest = Digest::of(b"in parts").to_string();
    let digits = digest.trim_start_matches("blake3:");
    fs::remove_file(folder.path().join("data/blobs/tenant-acme").join(&digits[..2]).join(digits)).unwrap();
    file["content_address"] = json!(digest);
    let made = complete(&node, &url, &file);
    assert_eq!(made.status, 201, "{made:?}");
    assert_eq!(node.get(&format!("/files/{}/download", made.json()["id"].as_str().unwrap())).text, "in parts");
    assert!(node.stop().success());
}

/// Of a large file nothing is sent twice, however often the push is interrupted.
#[test]
fn a_push_goes_on_within_a_large_file() {
    let folder = tempfile::tempdir().unwrap();
    let images = folder.path().join("images");
    fs::create_dir(&images).unwrap();
    let bytes: Vec<u8> = (0..20_u32 << 20).flat_map(u32::to_le_bytes).collect();
    fs::write(images.join("disk.img"), &bytes).unwrap();
    let node = node(folder.path());
    let parts = || -> Vec<u64> {
        let json = [("accept", "application/json"), ("prefer", "wait=0")];
        let told = node.send("GET", "/events?since=0", &json, b"").json();
        let parts = told["events"].as_array().unwrap().iter();
        let parts = parts.filter(|event| event["event_type"] == "v1.upload.continued");
        parts.map(|event| event["payload"]["size"].as_u64().unwrap()).collect()
    };
    let arguments = ["packages", "push", text(&images), "--producer", "ci", "--subject", "commit-1"];
    for wanted in 1..=2 {
        let mut push = cli::Background::start(cli::command(&node.url, &arguments));
        until("some of the file has come", || parts().len() >= wanted);
        push.signal("INT");
        push.wait();
    }
    let pushed = cli::run(&node.url, &arguments).json();
    assert_eq!(parts().iter().sum::<u64>(), bytes.len() as u64);
    let copy = folder.path().join("copy");
    assert_eq!(cli::run(&node.url, &["packages", "pull", pushed["id"].as_str().unwrap(), text(&copy)]).code, 0);
    assert!(fs::read(copy.join("disk.img")).unwrap() == bytes);
    assert!(node.stop().success());
}

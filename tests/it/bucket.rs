//! Files of packages in an S3-compatible storage that all members share.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use plimsoll_tests::bucket::{Bucket, KEY};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start};

use crate::deploy::port;
use crate::packages::{create, upload};

fn start(data: &Path, bucket: &Bucket, arguments: &[&str]) -> Node {
    let url = bucket.url("team/a");
    let arguments = [&["--bucket", &url], arguments].concat();
    let node = Start::on(data).arguments(&arguments).variable("PLIMSOLL_BUCKET_KEY", KEY).start().unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    node
}

/// Starts a node that looks for another one.
fn start_member(folder: &Path, bucket: &Bucket, (peer, seed): (&str, &str)) -> Node {
    let members = ["--peer-listen", peer, "--advertise", peer, "--seed", seed, "--bucket", &bucket.url("")];
    Start::on(folder).arguments(&members).variable("PLIMSOLL_BUCKET_KEY", KEY).start().unwrap()
}

/// What the node holds of the files of tenants is lost.
fn lose_files(data: &Path) {
    for folder in fs::read_dir(data.join("blobs")).unwrap().flatten() {
        if folder.file_name().to_string_lossy().starts_with("tenant-") {
            fs::remove_dir_all(folder.path()).unwrap();
        }
    }
}

#[test]
fn files_are_in_the_bucket_and_come_back_from_there() {
    let folder = tempfile::tempdir().unwrap();
    let (data, bucket) = (folder.path().join("data"), Bucket::start(&folder.path().join("s3")));
    let node = start(&data, &bucket, &[]);
    let package = create(&node);
    // The second one goes in parts.
    let long = "0123456789abc".repeat(2_000_000);
    let files = ["short", &long].map(|bytes| {
        let added = upload(&node, &package, &format!("of-{}", bytes.len()), bytes.as_bytes());
        assert_eq!(added.status, 201, "{added:?}");
        (added.json()["id"].as_str().unwrap().to_owned(), bytes)
    });
    assert_eq!(bucket.lengths(), [5, 26_000_000]);
    // The same bytes are there once.
    assert_eq!(upload(&node, &create(&node), "again", b"short").status, 201);
    assert_eq!(bucket.lengths(), [5, 26_000_000]);
    lose_files(&data);
    for (id, bytes) in &files {
        let read = node.get(&format!("/files/{id}/download"));
        assert_eq!(read.status, 200, "{read:?}");
        assert!(read.text == *bytes, "{} bytes", read.text.len());
    }
}

#[test]
fn uploads_fail_while_the_bucket_is_down_and_succeed_once_it_is_back() {
    let folder = tempfile::tempdir().unwrap();
    let (data, s3) = (folder.path().join("data"), folder.path().join("s3"));
    let bucket = Bucket::start(&s3);
    let (node, address) = (start(&data, &bucket, &[]), bucket.address());
    let package = create(&node);
    drop(bucket);
    let refused = upload(&node, &package, "a", b"one");
    assert_eq!((refused.status, refused.problem().as_str()), (503, "storage-failed"), "{refused:?}");
    assert_eq!(node.get("/packages").status, 200);
    let bucket = Bucket::start_at(&s3, address);
    assert_eq!(upload(&node, &package, "a", b"one").status, 201);
    assert_eq!(bucket.lengths(), [3]);
}

#[test]
fn existing_files_are_copied_to_a_new_bucket_and_expired_ones_are_removed() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let node = crate::packages::node(folder.path());
    let package = create(&node);
    assert_eq!(upload(&node, &package, "a", b"one").status, 201);
    node.stop();
    let bucket = Bucket::start(&folder.path().join("s3"));
    let times = ["--retention-classes", "transient:1s", "--expired-files-s", "0"];
    let node = start(&data, &bucket, &times);
    until("it is there", || bucket.lengths() == [3]);
    let package = create(&node);
    assert_eq!(upload(&node, &package, "b", b"four").status, 201);
    until("it is gone again", || bucket.lengths() == [3]);
}

#[test]
fn a_member_reads_the_files_of_a_dead_peer_from_the_bucket() {
    let folder = tempfile::tempdir().unwrap();
    let bucket = Bucket::start(&folder.path().join("s3"));
    let host = Ipv4Addr::new(127, 0, 31, 1);
    let [here, there] = [(); 2].map(|()| format!("{host}:{}", port(host)));
    let first = start_member(&folder.path().join("first"), &bucket, (&here, &there));
    let second = start_member(&folder.path().join("second"), &bucket, (&there, &here));
    until("they have a ledger", || {
        let formed = plimsoll_tests::cli::run(&first.url, &["cluster", "ledger", "init"]);
        formed.code == 0 && second.get("/packages").status == 200
    });
    let added = upload(&first, &create(&first), "a", b"one");
    assert_eq!(added.status, 201, "{added:?}");
    let file = format!("/files/{}", added.json()["id"].as_str().unwrap());
    until("the other one has heard of it", || second.get(&file).status == 200);
    first.kill();
    assert_eq!(fs::read_dir(folder.path().join("second/blobs")).unwrap().count(), 1, "it holds none");
    assert_eq!(second.get(&format!("{file}/download")).text, "one");
    assert_eq!(bucket.lengths(), [3]);
}

#[test]
fn another_cluster_removes_nothing_from_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    let (data, bucket) = (folder.path().join("first"), Bucket::start(&folder.path().join("s3")));
    let first = start(&data, &bucket, &[]);
    let added = upload(&first, &create(&first), "a", b"one");
    until("the folder is its own", || bucket.is_taken("team/a"));
    first.stop();
    let times = ["--retention-classes", "transient:1s", "--expired-files-s", "0"];
    let log = folder.path().join("log");
    let other = Start::on(&folder.path().join("other")).log_to(&log).variable("PLIMSOLL_BUCKET_KEY", KEY);
    let other = other.arguments(&[&["--bucket", &bucket.url("team/a")], times.as_slice()].concat()).start().unwrap();
    until("it has a ledger", || other.get("/packages").status == 200);
    // It drops bytes that the first one has too.
    assert_eq!(upload(&other, &create(&other), "b", b"one").status, 201);
    until("it says whose files these are", || fs::read_to_string(&log).unwrap().contains("the files of the ledger"));
    other.stop();
    lose_files(&data);
    let first = start(&data, &bucket, &[]);
    let file = format!("/files/{}/download", added.json()["id"].as_str().unwrap());
    assert_eq!(first.get(&file).text, "one");
}

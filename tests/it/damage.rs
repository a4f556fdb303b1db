//! Disks that change the bytes of files without a word.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start};

use crate::deploy::port;
use crate::packages::{create, finalize, node, on_disk, upload};

/// The files of a node's packages.
fn files_of(data: &Path) -> Vec<PathBuf> {
    fn find(folder: &Path, found: &mut Vec<PathBuf>) {
        for entry in fs::read_dir(folder).unwrap().flatten() {
            let path = entry.path();
            if path.is_dir() {
                find(&path, found);
            } else if path.extension().is_none() && path.file_name().unwrap().len() > 60 {
                found.push(path);
            }
        }
    }
    let mut found = Vec::new();
    find(&data.join("blobs"), &mut found);
    found
}

/// Changes a bit of each file, at a place if it is so long. A file that was read while it was fetched gets its name a moment later.
fn damage(data: &Path, place: usize) {
    until("the files are stored", || !files_of(data).is_empty());
    for file in files_of(data) {
        let mut bytes = fs::read(&file).unwrap();
        let place = place.min(bytes.len() - 1);
        bytes[place] ^= 1;
        fs::write(file, bytes).unwrap();
    }
}

fn damaged_files(node: &Node) -> String {
    let metrics = node.get("/metrics").text;
    metrics.lines().find_map(|line| line.strip_prefix("plimsoll_damaged_files_total ")).unwrap().to_owned()
}

fn start_member(folder: &Path, (peer, seed): (&str, &str)) -> Node {
    Start::on(folder).arguments(&["--peer-listen", peer, "--advertise", peer, "--seed", seed]).start().unwrap()
}

#[test]
fn damaged_bytes_are_repaired_from_a_peer_and_never_served() {
    let folder = tempfile::tempdir().unwrap();
    let host = Ipv4Addr::new(127, 0, 32, 1);
    let [here, there] = [(); 2].map(|()| format!("{host}:{}", port(host)));
    let data = folder.path().join("second");
    let first = start_member(&folder.path().join("first"), (&here, &there));
    let second = start_member(&data, (&there, &here));
    until("they have a ledger", || {
        cli::run(&first.url, &["cluster", "ledger", "init"]).code == 0 && second.get("/packages").status == 200
    });
    // Three pieces.
    let bytes: String = (0..80_000).map(|number| format!("{number:07}\n")).collect();
    let package = create(&first);
    let added = upload(&first, &package, "numbers", bytes.as_bytes());
    assert_eq!(added.status, 201, "{added:?}");
    let file = format!("/files/{}/download", added.json()["id"].as_str().unwrap());
    until("the other one has them", || second.get(&file).status == 200);
    let last = bytes.len() - 10;
    damage(&data, last);
    // The requested range is still intact on this disk.
    let part = second.send("GET", &file, &[("range", "bytes=5-20")], b"");
    assert!(part.status == 206 && part.text == bytes[5..=20]);
    assert_eq!(damaged_files(&second), "0");
    assert!(second.get(&file).text == bytes);
    assert_eq!(damaged_files(&second), "1");
    until("its copy is right again", || files_of(&data).len() == 1 && on_disk(&data, bytes.as_bytes()) == 1);
    damage(&data, last);
    let part = second.send("GET", &file, &[("range", &format!("bytes={last}-"))], b"");
    assert!(part.status == 206 && part.text == bytes[last..]);
    assert_eq!(finalize(&first, &package, &[]).status, 200);
    let archive = format!("/packages/{package}/archive.tar");
    until("the other one knows that it is closed", || second.get(&archive).status == 200);
    damage(&data, 0);
    assert!(second.get(&archive).text.contains(&bytes));
    // Neither does a node get damaged bytes from another one.
    damage(&data, 0);
    files_of(&folder.path().join("first")).iter().for_each(|file| fs::remove_file(file).unwrap());
    assert_eq!(first.get(&file).problem(), "storage-failed");
}

#[test]
fn files_that_are_damaged_or_missing_everywhere_are_pushed_again() {
    let folder = tempfile::tempdir().unwrap();
    let (site, data) = (folder.path().join("site"), folder.path().join("data"));
    fs::create_dir(&site).unwrap();
    fs::write(site.join("short"), "0123456789").unwrap();
    fs::write(site.join("long"), vec![7; 700 << 10]).unwrap();
    let node = node(folder.path());
    let push =
        || cli::run(&node.url, &["packages", "push", text(&site), "--producer", "ci", "--subject", "commit-1"]).json();
    let pull = |package: &serde_json::Value, copy: &str| {
        let copy = folder.path().join(copy);
        let pulled = cli::run(&node.url, &["packages", "pull", package["id"].as_str().unwrap(), text(&copy)]);
        pulled.code == 0 && fs::read(copy.join("long")).unwrap() == vec![7; 700 << 10]
    };
    let first = push();
    damage(&data, 5);
    let second = push();
    assert!(pull(&first, "first") && pull(&second, "second"), "it was found while they were pushed");
    damage(&data, 5);
    assert!(!pull(&first, "damaged"), "no node has the right bytes");
    push();
    assert!(pull(&first, "again"));
    files_of(&data).iter().for_each(|file| fs::remove_file(file).unwrap());
    push();
    assert!(pull(&first, "restored"));
    assert!(node.stop().success());
}

/// Those of earlier versions have no hashes of their pieces beside them.
#[test]
fn a_file_without_hashes_is_checked_too() {
    let folder = tempfile::tempdir().unwrap();
    let (node, data) = (node(folder.path()), folder.path().join("data"));
    let bytes = "0123456789".repeat(70_000);
    let added = upload(&node, &create(&node), "digits", bytes.as_bytes());
    let file = format!("/files/{}/download", added.json()["id"].as_str().unwrap());
    let hashes = files_of(&data)[0].with_extension("pieces");
    fs::remove_file(&hashes).unwrap();
    assert!(node.get(&file).text == bytes && hashes.exists());
    fs::remove_file(&hashes).unwrap();
    damage(&data, 600_000);
    assert_eq!(node.send("GET", &file, &[("range", "bytes=0-9")], b"").problem(), "storage-failed");
    assert_eq!(damaged_files(&node), "1");
}

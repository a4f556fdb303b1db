//! Packages, on nodes that die and lose their disks.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use plimsoll_tests::cli::{self, Run, text};
use plimsoll_tests::cluster::until;

use super::cluster;
use super::ledger::form;

#[test]
fn a_package_outlives_the_node_that_took_it() {
    let Some(cluster) = cluster("a package whose node dies", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let folder = tempfile::tempdir().unwrap();
    let (site, copy) = (folder.path().join("site"), folder.path().join("copy"));
    fs::create_dir(&site).unwrap();
    let contents = |number: u32| format!("file {number}\n").repeat(1_000 * number as usize);
    (0..12).for_each(|number| fs::write(site.join(format!("{number}.txt")), contents(number)).unwrap());
    let run = |number: u8, arguments: &[&str]| -> Run {
        cluster.network.as_client(|| cli::run(&cluster.url(number), arguments))
    };
    let pushed = run(1, &["packages", "push", text(&site), "--producer", "ci", "--subject", "commit-1"]).json();
    let digest = pushed["manifest_digest"].as_str().unwrap();
    cluster.kill(1);
    let pulled_at = |number: u8| {
        let pulled = run(number, &["packages", "pull", digest, text(&copy)]).json();
        assert_eq!(pulled["fetched"], 12, "at {number}");
        (0..12).for_each(|number| {
            assert_eq!(fs::read_to_string(copy.join(format!("{number}.txt"))).unwrap(), contents(number));
        });
        fs::remove_dir_all(&copy).unwrap();
    };
    pulled_at(2);
    pulled_at(3);
    // A node fetches lost files from a peer, both on demand and in the background.
    cluster.start(1);
    cluster.met();
    cluster.kill(2);
    let blobs = cluster.data(2).join("blobs");
    fs::remove_dir_all(&blobs).unwrap();
    cluster.start(2);
    cluster.met();
    until("it has its copies again", || files(&blobs).len() == 12);
    cluster.kill(2);
    fs::remove_dir_all(&blobs).unwrap();
    cluster.start(2);
    cluster.met();
    pulled_at(2);
    // Its disk has changed one file a month ago, and lost the end of another one.
    cluster.kill(3);
    let copies = files(&cluster.data(3).join("blobs")).into_iter().filter(|file| file.metadata().unwrap().len() > 1);
    let [changed, cut, ..] = &copies.collect::<Vec<_>>()[..] else { panic!("it has copies") };
    let right = fs::read(changed).unwrap();
    fs::write(changed, vec![b'x'; right.len()]).unwrap();
    let month = Duration::from_secs(31 * 86_400);
    File::options().write(true).open(changed).unwrap().set_modified(SystemTime::now() - month).unwrap();
    File::options().write(true).open(cut).unwrap().set_len(1).unwrap();
    cluster.start(3);
    cluster.met();
    until("the changed bytes are mended", || fs::read(changed).is_ok_and(|found| found == right));
    pulled_at(3);
}

/// A leaving node may hold the only copies.
#[test]
fn a_package_outlives_the_nodes_that_leave() {
    let Some(cluster) = cluster("a package whose nodes leave", &["eu", "us", "ap"], &[]) else { return };
    (1..=2).for_each(|number| cluster.start(number));
    until("a ledger is formed", || {
        let formed = cluster.network.as_client(|| cli::run(&cluster.url(1), &["cluster", "ledger", "init"]));
        formed.code == 0 || formed.remarks.contains("ledger-formed")
    });
    let folder = tempfile::tempdir().unwrap();
    let (site, copy) = (folder.path().join("site"), folder.path().join("copy"));
    fs::create_dir(&site).unwrap();
    (0..40).for_each(|number| fs::write(site.join(number.to_string()), format!("{number}")).unwrap());
    let run = |number, arguments: &[&str]| cluster.network.as_client(|| cli::run(&cluster.url(number), arguments));
    let push = ["packages", "push", text(&site), "--producer", "ci", "--subject", "commit-1"];
    until("it is pushed", || run(1, &push).code == 0);
    let digest = run(2, &push).json()["manifest_digest"].as_str().unwrap().to_owned();
    cluster.start(3);
    cluster.met();
    until("it follows the ledger", || cluster.status(3)["ledger"]["state"] == "ready");
    for leaving in [1, 2] {
        until("a node leaves", || run(leaving, &["cluster", "leave"]).code == 0);
        cluster.kill(leaving);
    }
    let pulled = run(3, &["packages", "pull", &digest, text(&copy)]).json();
    assert_eq!(pulled["fetched"], 40);
}

/// The bytes of files below a folder, each as a file.
pub(super) fn files(blobs: &Path) -> Vec<PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let folders = entries(&blobs.join("tenant-acme")).filter(|folder| folder.is_dir());
    folders.flat_map(|folder| entries(&folder).collect::<Vec<_>>()).filter(|file| file.extension().is_none()).collect()
}

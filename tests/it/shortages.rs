//! What a node lacks for a while: room, inodes, a disk below its own that has some. It says what, goes on by itself once there is some
//! again, and has everything that it acknowledged.

use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{fs, thread};

use plimsoll_tests::cluster::until;
use plimsoll_tests::disk::Disk;
use plimsoll_tests::machine::{not_run, rounds};
use plimsoll_tests::node::{Answer, Node, Start};
use plimsoll_tests::trace::transition;

use crate::crash::{Acknowledged, check, load};

/// Long enough on a slow machine; it takes seconds.
const WAIT_MAX: Duration = Duration::from_secs(120);

fn disk(test: &str, made: Result<Disk, String>) -> Option<Disk> {
    made.map_err(|why| not_run(test, &why)).ok()
}

/// Posts until an answer is as wanted. Each post is one of its own.
fn post_until(node: &Node, name: &str, is_wanted: impl Fn(&Answer) -> bool) -> Answer {
    let begun = Instant::now();
    for number in 0.. {
        let answer = node.post(&transition("shortage", &format!("{name}-{number}"), "x", &[]));
        if is_wanted(&answer) {
            return answer;
        }
        assert!(begun.elapsed() < WAIT_MAX, "{name}: {answer:?}");
        thread::sleep(Duration::from_millis(50));
    }
    unreachable!("numbers go on")
}

fn is_refused(answer: &Answer) -> bool {
    matches!(answer.status, 503 | 507)
}

fn is_accepted(answer: &Answer) -> bool {
    answer.status == 201
}

/// Under load the shortage begins; it ends, and the node goes on under load; then the power goes.
fn comes_over(engine: &str, disk: &Disk, begin: impl Fn(), end: impl Fn()) {
    let known = Mutex::new(Acknowledged::new());
    let data = disk.mount_point().join("data");
    let start = || Start::on(&data).arguments(&["--engine", engine]).start().unwrap();
    let mut node = start();
    for round in 0..rounds() {
        let mut running = None;
        load(node, &known, |node| {
            begin();
            let refused = post_until(&node, &format!("lacking-{round}"), is_refused);
            assert!(!refused.header("retry-after").is_empty() || refused.status == 507, "{refused:?}");
            running = Some(node);
        });
        node = running.unwrap();
        end();
        post_until(&node, &format!("again-{round}"), is_accepted);
        let mut before = Acknowledged::new();
        load(node, &known, |node| {
            before = known.lock().unwrap().clone();
            disk.cut();
            node.kill();
        });
        disk.remount();
        node = start();
        check(&node, &before, &mut known.lock().unwrap());
    }
    assert!(node.stop().success());
}

fn comes_over_a_full_disk(engine: &str) {
    let Some(disk) = disk(&format!("a disk that fills up under {engine}"), Disk::new(700)) else { return };
    comes_over(engine, &disk, || disk.take_all(), || disk.make_room());
}

/// Without a reserve the engine itself meets the full disk, and without the ballast it cannot be reopened.
#[test]
fn a_node_whose_sled_has_failed_on_a_full_disk_asks_for_no_requests_until_it_can_read_again() {
    let Some(disk) = disk("sled that cannot be read", Disk::new(700)) else { return };
    let data = disk.mount_point().join("data");
    let node = Start::on(&data).arguments(&["--engine", "sled", "--reserve-mib", "0"]).start().unwrap();
    post_until(&node, "before", is_accepted);
    fs::remove_file(data.join("BALLAST")).unwrap();
    disk.take_all();
    post_until(&node, "lacking", is_refused);
    assert_eq!(node.get("/readyz").status, 503);
    disk.make_room();
    until("the node asks for requests", || node.get("/readyz").status == 200);
    assert_eq!(node.get("/cluster").status, 200);
    post_until(&node, "again", is_accepted);
}

#[test]
fn fjall_recovers_from_a_full_disk() {
    comes_over_a_full_disk("fjall");
}

#[test]
fn redb_recovers_from_a_full_disk() {
    comes_over_a_full_disk("redb");
}

#[test]
fn sled_recovers_from_a_full_disk() {
    comes_over_a_full_disk("sled");
}

/// The kernel takes writes, and can bring them nowhere: syncs fail, and the pages count as written.
fn comes_over_failed_syncs(engine: &str) {
    let test = format!("a disk below that fills up under {engine}");
    let Some(below) = disk(&test, Disk::new(900)) else { return };
    let Some(disk) = disk(&test, below.thin_on(700)) else { return };
    comes_over(engine, &disk, || below.take_all(), || below.make_room());
}

#[test]
fn fjall_recovers_from_failed_syncs() {
    comes_over_failed_syncs("fjall");
}

#[test]
fn redb_recovers_from_failed_syncs() {
    comes_over_failed_syncs("redb");
}

#[test]
fn sled_recovers_from_failed_syncs() {
    comes_over_failed_syncs("sled");
}

#[test]
fn a_node_reports_inode_exhaustion_and_recovers() {
    let Some(disk) = disk("a disk without inodes", Disk::with_inodes(600, 512)) else { return };
    let node = Start::on(&disk.mount_point().join("data")).start().unwrap();
    disk.take_all_inodes();
    // Writes in flight when the shortage is detected may be kept, and their responses say so.
    let refused = post_until(&node, "lacking", |answer| answer.status == 507);
    assert_eq!(refused.problem(), "disk-full");
    assert!(refused.json()["detail"].as_str().unwrap().contains("inodes"), "{refused:?}");
    assert_eq!(node.get("/readyz").json()["ready"], false);
    disk.give_back_inodes();
    post_until(&node, "again", is_accepted);
    assert!(node.stop().success());
}

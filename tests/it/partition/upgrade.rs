//! A rolling upgrade under load, from the program in `PLIMSOLL_TEST_OLD_BINARY`: 0.1.3 or later.
//!
//! Without that variable both versions are today's, so it only tests a rolling restart.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::history::History;
use plimsoll_tests::node::{Answer, Start, binary, old_binary};
use plimsoll_tests::trunk::QUEUE;
use serde_json::{Value, json};

use super::builds::Builds;
use super::ledger::{Written, all_vote, form, leader};
use super::load::{Load, PAUSE, under_load};
use super::pushes::{self, Pushes};
use super::{cluster, comes_to_rest};
use crate::order::on_day;

/// Each of the two others wins about half of them.
const ELECTIONS_MAX: usize = 30;

/// The releases before 0.1.5 all report 0.1.0.
const WITHOUT_TIMES: &[&str] = &["0.1.0"];
const WITHOUT_ATTRIBUTES: &[&str] = &["0.1.0", "0.1.5", "0.1.6", "0.1.7"];
const WITHOUT_REPAIRS: &[&str] = &["0.1.0", "0.1.5", "0.1.6", "0.1.7", "0.1.8"];

fn is_among(program: &Path, releases: &[&str]) -> bool {
    let version = Command::new(program).arg("--version").output().unwrap().stdout;
    String::from_utf8_lossy(&version).split_whitespace().any(|word| releases.contains(&word))
}

/// A post for each of the fields that came with attributes.
fn posts_with_new_fields() -> [Value; 3] {
    let fields = [
        ("attributes", json!({"owner": "ann"})),
        ("removed_refs", json!([{"target_repo": "acme/web", "idempotency_key": "k"}])),
        ("since", json!("2026-01-01T00:00:00Z")),
    ];
    fields.map(|(field, value)| {
        json!({"artifact_id": "owned", "transition_id": field, "status": "draft", "produced_refs": [], field: value})
    })
}

fn check_attributes_are_refused(cluster: &Cluster, old: &Path, upgraded: &BTreeSet<u8>) {
    if !is_among(old, WITHOUT_ATTRIBUTES) {
        return;
    }
    for &number in upgraded {
        for post in posts_with_new_fields() {
            assert_eq!(cluster.post(number, &post).problem(), "upgrade-needed", "node {number}: {post}");
        }
    }
}

fn check_attributes_work(cluster: &Cluster) {
    for (number, post) in cluster.numbers().zip(posts_with_new_fields()) {
        assert_eq!(cluster.post(number, &post).status, 201, "node {number}: {post}");
    }
    let has_owner = |number| cluster.get(number, "/projections/owned")["attributes"]["owner"] == "ann";
    until("all members have the attribute", || cluster.numbers().all(has_owner));
}

fn undo(cluster: &Cluster, number: u8) -> Answer {
    let body = json!({"selection": {"transition_id": "attributes"}}).to_string();
    let client = cluster.client(number, BOUND);
    let send = || client.send("POST", "/writes/undo", &[("content-type", "application/json")], body.as_bytes());
    cluster.network.as_client(send).unwrap()
}

fn check_repairs_are_refused(cluster: &Cluster, old: &Path, upgraded: &BTreeSet<u8>) {
    for &number in upgraded.iter().filter(|_| is_among(old, WITHOUT_REPAIRS)) {
        assert_eq!(undo(cluster, number).problem(), "upgrade-needed", "node {number}");
    }
}

/// The log and the past leave the way back open. The first undo closes it.
fn check_the_way_back_to_0_1_8(cluster: &Cluster, old: &Path) {
    assert_ne!(cluster.get(1, "/writes")["items"], json!([]));
    assert_ne!(cluster.get(1, "/projections?as_of=2100-01-01T00:00:00Z")["items"], json!([]));
    let before = cluster.list(1, "/projections");
    cluster.stop(1);
    cluster.start_program(old, 1, cluster.certificates(1));
    cluster.met();
    assert_eq!(cluster.list(1, "/projections"), before);
    check_repairs_are_refused(cluster, old, &[2, 3].into());
    cluster.stop(1);
    cluster.start(1);
    cluster.met();

    check_repairs_work(cluster);
    cluster.stop(1);
    let refusal = Start::of_program(old, &cluster.data(1)).start().expect_err("the format is newer");
    assert!(refusal.contains("format 8"), "{refusal}");
}

fn check_repairs_work(cluster: &Cluster) {
    assert_eq!(undo(cluster, 2).json()["changed"], 1);
    let is_undone = |number| cluster.get(number, "/projections/owned")["attributes"].is_null();
    until("all members have the undo", || cluster.numbers().all(is_undone));
}

/// Restarts one leader after another, until one is wanted.
fn elect(cluster: &Cluster, is_wanted: impl Fn(u8) -> bool, start: impl Fn(u8)) {
    for _ in 0..ELECTIONS_MAX {
        all_vote(cluster);
        let former = leader(cluster);
        if is_wanted(former) {
            return;
        }
        cluster.stop(former);
        leader(cluster);
        start(former);
    }
    panic!("the wanted node was not elected");
}

#[test]
fn replacing_the_program_node_by_node_loses_nothing() {
    let old = old_binary().unwrap_or_else(|| binary().to_owned());
    let builds = Builds::new(|_| String::new());
    let settings = [&pushes::SETTINGS[..], &builds.settings()].concat();
    let Some(cluster) = cluster("a rolling upgrade", &["eu", "us", "ap"], &settings) else { return };
    let start_old = |number| cluster.start_program(&old, number, cluster.certificates(number));
    cluster.numbers().for_each(start_old);
    cluster.met();
    form(&cluster);
    let (written, pushes, history) = (Written::at_intervals(PAUSE), Pushes::default(), History::default());
    // Each step is a node, and whether it goes back to the old program. Without an old program there is nothing to roll back to, and no old data.
    let (steps, writes): (&[_], _) = if old == binary() {
        (&[(1, false), (2, false), (3, false)], 5)
    } else {
        (&[(1, false), (2, false), (1, true), (3, false), (1, false)], 50)
    };
    let serves = |load: &Load<'_>| {
        written.more(writes);
        load.more(cluster.running().collect::<Vec<_>>(), 2 * writes);
    };
    let timed = on_day(1, "draft");
    let upgrade = |load: &Load<'_>| {
        let mut upgraded = BTreeSet::new();
        for &(number, is_rollback) in steps {
            all_vote(&cluster);
            serves(load);
            if number == 3 && is_among(&old, WITHOUT_TIMES) {
                assert_eq!(cluster.post(2, &timed).problem(), "upgrade-needed");
            }
            check_attributes_are_refused(&cluster, &old, &upgraded);
            cluster.stop(number);
            upgraded.remove(&number);
            serves(load);
            check_attributes_are_refused(&cluster, &old, &upgraded);
            check_repairs_are_refused(&cluster, &old, &upgraded);
            // 0.1.3 can lose its vote while it stops, and gets it back at its next start. Later releases need no exception.
            let has_stopped_todays = is_rollback || old == binary();
            if has_stopped_todays {
                all_vote(&cluster);
            }
            if is_rollback {
                start_old(number);
            } else {
                cluster.start(number);
                upgraded.insert(number);
            }
            // Now only node 2 has today's program. The lead goes from the old one to it, and back.
            if is_rollback {
                let start_again = |number| if number == 2 { cluster.start(number) } else { start_old(number) };
                for wants_todays in [false, true, false] {
                    elect(&cluster, |leader| (leader == 2) == wants_todays, start_again);
                    serves(load);
                }
            }
        }
        all_vote(&cluster);
        serves(load);
    };
    let with_posts = || under_load(&cluster, &history, "load", upgrade);
    builds.meanwhile(&cluster, || written.meanwhile(&cluster, || pushes.meanwhile(&cluster, with_posts)));
    comes_to_rest(&cluster, &history);
    written.check(&cluster);
    pushes.check(&cluster);
    builds.check(&cluster);
    assert!(cluster.get(1, &format!("{QUEUE}?project=cart"))["warning"].is_null(), "results count after the upgrade");
    assert_eq!(cluster.post(2, &timed).status, 201, "times count after the upgrade");
    check_attributes_work(&cluster);
    if is_among(&old, &["0.1.8"]) {
        check_the_way_back_to_0_1_8(&cluster, &old);
    } else {
        check_repairs_work(&cluster);
    }
}

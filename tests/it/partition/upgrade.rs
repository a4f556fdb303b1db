//! A rolling upgrade under load, from the program in `PLIMSOLL_TEST_OLD_BINARY`, which is the previous release.
//!
//! Without that variable both versions are today's, so it only tests a rolling restart.

use std::path::Path;

use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::history::History;
use plimsoll_tests::node::{binary, old_binary};
use plimsoll_tests::trunk::QUEUE;
use serde_json::{Value, json};

use super::builds::Builds;
use super::ledger::{Written, all_vote, form, leader};
use super::load::{Load, PAUSE, under_load};
use super::pushes::{self, Pushes};
use super::repairs::{run, succeed};
use super::{cluster, comes_to_rest};

/// Each of the two others wins about half of them.
const ELECTIONS_MAX: usize = 30;

/// Posts with attributes and a time at a node, and undoes that at the next one. All members have to follow, whichever program they run.
fn check_posts_and_repairs(cluster: &Cluster, number: u8, id: &str) {
    let post = json!({
        "artifact_id": "owned", "transition_id": id, "status": "draft", "produced_refs": [],
        "occurred_at": "2026-01-01T00:00:00Z", "attributes": {"owner": id},
    });
    until("it accepts the post", || cluster.post(number, &post).status < 300);
    let owner = |number| {
        let answer = cluster.network.as_client(|| cluster.client(number, BOUND).get("/projections/owned")).unwrap();
        answer.json()["attributes"]["owner"].clone()
    };
    until("all members have the attribute", || cluster.numbers().all(|number| owner(number) == id));

    let body = json!({"selection": {"transition_id": id}}).to_string();
    let client = cluster.client(number % 3 + 1, BOUND);
    let undo = || client.send("POST", "/writes/undo", &[("content-type", "application/json")], body.as_bytes());
    assert_eq!(cluster.network.as_client(undo).unwrap().json()["changed"], 1);
    until("all members have the undo", || cluster.numbers().all(|number| owner(number) != id));
}

/// Repeats a status, links a pull request, deletes and repairs at one node. The names of the artifacts begin with the round.
fn write_round(cluster: &Cluster, number: u8, round: usize) {
    cluster.ready();
    until("it accepts a post", || run(cluster, number, &["set", &format!("{round}/linked"), "draft"]).code == 0);
    for line in [
        "set {}/linked --pull-request https://github.com/acme/web/pull/7",
        "set {}/repeated up --at 2024-03-03",
        "set {}/repeated up --at 2024-03-01",
        "set {}/deleted draft",
        "set {}/restored draft",
        "set {}/undone draft",
        "artifacts delete {}/deleted {}/restored",
        "artifacts undo --artifact {}/restored --deletions --yes",
        "artifacts undo --artifact {}/undone --yes",
    ] {
        let line = line.replace("{}", &round.to_string());
        succeed(cluster, number, &Vec::from_iter(line.split(' ')));
    }
}

/// The list of artifacts, which is the same at all members.
fn agreed_list(cluster: &Cluster) -> Vec<Value> {
    let list = |number| cluster.list(number, "/projections");
    until("all members show the same", || cluster.numbers().all(|number| list(number) == list(1)));
    list(1)
}

/// Two members go to today's program and back, and then all three are upgraded. No step changes a version.
#[test]
fn replacing_the_program_keeps_repeats_deletions_and_repairs() {
    let old = old_binary().unwrap_or_else(|| binary().to_owned());
    let Some(cluster) = cluster("repairs during an upgrade", &["eu", "us", "ap"], &["--only", "projections"]) else {
        return;
    };
    cluster.numbers().for_each(|number| cluster.start_program(&old, number, cluster.certificates(number)));
    cluster.met();
    let replace = |number, program: &Path| {
        cluster.stop(number);
        cluster.start_program(program, number, cluster.certificates(number));
        cluster.met();
    };
    write_round(&cluster, 3, 0);
    let steps = [(1, binary()), (2, binary()), (1, &old), (2, &old), (1, binary()), (2, binary())];
    for (round, (number, program)) in (1..).zip(steps) {
        let before = agreed_list(&cluster);
        replace(number, program);
        assert_eq!(agreed_list(&cluster), before, "round {round}");
        write_round(&cluster, number, round);
    }
    let oldest_release = |number| cluster.get(number, "/cluster")["oldest_release"]["version"].take();
    if old != binary() {
        assert!(cluster.numbers().all(|number| oldest_release(number) != env!("CARGO_PKG_VERSION")));
    }

    let before = agreed_list(&cluster);
    replace(3, binary());
    until("all have the new format", || {
        cluster.numbers().all(|number| oldest_release(number) == env!("CARGO_PKG_VERSION"))
    });
    assert_eq!(agreed_list(&cluster), before);
    write_round(&cluster, 3, steps.len() + 1);
    for round in 0..=steps.len() + 1 {
        succeed(&cluster, 2, &["artifacts", "undelete", &format!("{round}/deleted")]);
        let read = |number, name: &str| cluster.get(number, &format!("/projections/{round}%2F{name}"));
        let has_age = |number| read(number, "repeated")["since"] == "2024-03-01T00:00:00.000000000+00:00";
        until("all members have the age", || cluster.numbers().all(has_age));
        assert_eq!(read(2, "linked")["produced_refs"].as_array().unwrap().len(), 1);
    }
    let listed = agreed_list(&cluster);
    let names = Vec::from_iter(listed.iter().map(|item| &item["artifact_id"].as_str().unwrap()[2..]));
    assert_eq!(names, ["deleted", "linked", "repeated", "restored"].repeat(steps.len() + 2));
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
    let upgrade = |load: &Load<'_>| {
        for &(number, is_rollback) in steps {
            all_vote(&cluster);
            serves(load);
            cluster.stop(number);
            serves(load);
            all_vote(&cluster);
            if is_rollback {
                start_old(number);
            } else {
                cluster.start(number);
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
    check_posts_and_repairs(&cluster, 2, "upgraded");
}

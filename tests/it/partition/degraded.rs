//! Links and disks that fail in part: the cluster works around them.

use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::disk::Disk;
use plimsoll_tests::history::History;
use plimsoll_tests::machine::not_run;
use plimsoll_tests::node::Answer;
use serde_json::{Value, json};

use super::ledger::{all_vote, ask, form, leader};
use super::load::under_load;
use super::{cluster, comes_to_rest};

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

/// Writes a new directive with so many bytes.
fn write(cluster: &Cluster, number: u8, bytes: usize) -> Answer {
    static WRITTEN: AtomicU32 = AtomicU32::new(0);
    let path = format!("/directives/spec-{}", WRITTEN.fetch_add(1, Ordering::SeqCst));
    ask(cluster, number, ("PUT", &path), &[], &json!({"goal": "x".repeat(bytes)}))
}

/// The leader, and the two others.
fn roles(cluster: &Cluster) -> (u8, [u8; 2]) {
    let leader = leader(cluster);
    (leader, [leader % 3 + 1, (leader + 1) % 3 + 1])
}

#[test]
fn posts_and_ledger_writes_go_around_a_link_that_is_down() {
    let Some(cluster) = cluster("one link down", &REGIONS, &[]) else { return };
    let history = History::default();
    cluster.start_all();
    form(&cluster);
    let (leader, [beyond, _]) = roles(&cluster);
    let [one, other] = [leader, beyond].map(|number| cluster.network.host(number));
    under_load(&cluster, &history, "load", |load| {
        one.refuse(other);
        other.refuse(one);
        until("the link is seen to be down", || !cluster.sees(leader, beyond) && !cluster.sees(beyond, leader));
        // Each round needs a comparison. Without the detour, a busy node makes one a minute, and would run out of time.
        until_each(4, "the posts of the leader have come around", || {
            load.more([leader], 5);
            let facts = cluster.facts(leader);
            let cluster = &cluster;
            move || cluster.facts(beyond) >= facts
        });
        until("the node beyond writes to the ledger", || write(&cluster, beyond, 10).status == 201);
        assert!(!cluster.sees(beyond, leader));
    });
    cluster.network.mend();
    comes_to_rest(&cluster, &history);
}

/// Waits for several conditions in turn, within the time for one.
fn until_each<IsSo: FnMut() -> bool>(mut rounds: u32, what: &str, mut next: impl FnMut() -> IsSo) {
    let mut is_so = next();
    until(what, || {
        if is_so() {
            (rounds, is_so) = (rounds - 1, next());
        }
        rounds == 0
    });
}

#[test]
fn a_leader_whose_large_packets_are_dropped_is_replaced() {
    let test = "a leader behind a small MTU";
    let Some(cluster) = cluster(test, &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    assert_replaced_behind_a_small_mtu(test, &cluster);
}

#[test]
fn a_leader_whose_large_packets_are_dropped_is_replaced_also_if_the_ledger_has_no_connections_of_its_own() {
    let test = "a leader behind a small MTU that cannot call the others";
    let Some(cluster) = cluster(test, &REGIONS, &[]) else { return };
    cluster.start_all();
    // Node 1 will form the ledger and lead it, over the connections that it has by now.
    [2, 3].into_iter().for_each(|number| cluster.network.host(number).refuse_calls(cluster.network.host(1)));
    form(&cluster);
    assert_replaced_behind_a_small_mtu(test, &cluster);
}

fn assert_replaced_behind_a_small_mtu(test: &str, cluster: &Cluster) {
    let (deposed, sound) = roles(cluster);
    for [one, other] in sound.into_iter().flat_map(|number| [[deposed, number], [number, deposed]]) {
        if let Err(why) = cluster.network.host(one).refuse_large(cluster.network.host(other)) {
            return not_run(test, &why);
        }
    }
    until("a large write succeeds", || write(cluster, sound[0], 4_000).status == 201);
    assert_ne!(cluster.status(sound[0])["ledger"]["leader"], cluster.status(deposed)["node_id"]);
}

#[test]
fn with_one_voter_down_and_syncs_of_three_seconds_the_ledger_commits() {
    let Some(cluster) = cluster("slow syncs", &REGIONS, &[]) else { return };
    cluster.numbers().for_each(|number| cluster.clock(number).set(0));
    cluster.start_all();
    form(&cluster);
    let (dead, others) = roles(&cluster);
    others.iter().for_each(|number| cluster.clock(*number).delay_syncs(3_000));
    cluster.kill(dead);
    let term = || {
        let metrics = ask(&cluster, others[0], ("GET", "/metrics"), &[], &Value::Null).text;
        metrics.lines().find(|line| line.starts_with("plimsoll_ledger_term ")).unwrap().to_owned()
    };
    let commit_at = |number| until("a write commits", || write(&cluster, number, 10).status == 201);
    commit_at(others[0]);
    let after_failover = term();
    others.into_iter().for_each(commit_at);
    assert_eq!(term(), after_failover, "slow disks are no reason for an election");
    others.iter().for_each(|number| cluster.clock(*number).delay_syncs(0));
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced_although_the_other_disks_are_slow() {
    let Some(cluster) = cluster("a leader whose disk hangs", &REGIONS, &[]) else { return };
    cluster.numbers().for_each(|number| cluster.clock(number).set(0));
    cluster.start_all();
    form(&cluster);
    let (hung, others) = roles(&cluster);
    others.iter().for_each(|number| cluster.clock(*number).delay_syncs(1_000));
    until("a write commits", || write(&cluster, hung, 10).status == 201);
    cluster.clock(hung).delay_syncs(600_000);
    // The sync of the applied event hangs by then, and the next entry waits behind it.
    thread::sleep(Duration::from_secs(2));
    until("a write commits again", || write(&cluster, others[0], 10).status == 201);
    cluster.kill(hung);
}

#[test]
fn a_node_whose_disk_is_full_hands_its_ledger_writes_on() {
    let test = "ledger writes at a full disk";
    let Ok(disk) = Disk::new(512).map_err(|why| not_run(test, &why)) else { return };
    let Some(cluster) = cluster(test, &REGIONS, &[]) else { return };
    let disk = cluster.put_on(1, disk);
    cluster.start_all();
    form(&cluster);
    disk.fill_but(8);
    disk.fill();
    let put =
        |headers: &[(&str, &str)]| ask(&cluster, 1, ("PUT", "/directives/login"), headers, &json!({"goal": "Log in."}));
    let key = [("idempotency-key", "first")];
    until("the write succeeds", || put(&key).status == 201);
    let repeated = put(&key);
    assert_eq!((repeated.status, repeated.header("etag")), (201, "\"1\""), "{repeated:?}");
    let read = ask(&cluster, 2, ("GET", "/directives/login"), &[("plimsoll-consistency", "latest")], &Value::Null);
    assert_eq!(read.json()["goal"], "Log in.");
    assert_eq!(repeated.header("plimsoll-node"), cluster.status(1)["node_id"].as_str().unwrap());
    assert_eq!(put(&[("if-match", "\"7\"")]).status, 412);
    let deployed = json!({"commit": format!("acme/web@{}", "a".repeat(40))});
    let deployed = ask(&cluster, 1, ("PUT", "/environments/production"), &[], &deployed);
    assert!(deployed.status < 300, "{deployed:?}");
    let read = || ask(&cluster, 1, ("GET", "/directives/login"), &[], &Value::Null);
    for told in [read().text, cluster.status(1)["trouble"].to_string()] {
        assert!(told.contains("disk") && told.contains("full"), "{told}");
    }

    // It must not forget that it lacks the write, although it has room again.
    cluster.kill(1);
    disk.make_room();
    cluster.network.cut_off(&[1]);
    cluster.start(1);
    assert_eq!(read().problem(), "no-majority");
    cluster.network.mend();
    all_vote(&cluster);
    until("the node has caught up", || read().status == 200);
    until("it has removed its mark", || !cluster.data(1).join("ledger-is-behind").exists());
}

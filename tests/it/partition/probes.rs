//! The probes that tell people of a cut before the failure detector does.

use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{Cluster, until};
use serde_json::Value;

use super::cluster;
use super::ledger::ask;

/// The regions of the silent members.
fn silent(answer: &Value) -> Vec<&str> {
    let members = answer["members"].as_array().unwrap().iter();
    members.filter(|member| member["silent_ms"].is_u64()).map(|member| member["region"].as_str().unwrap()).collect()
}

fn probes_sent(cluster: &Cluster) -> u64 {
    let metrics = ask(cluster, 1, ("GET", "/metrics"), &[], &Value::Null).text;
    metrics.lines().find_map(|line| line.strip_prefix("plimsoll_peer_probes_total ")).unwrap().parse().unwrap()
}

#[test]
fn the_first_look_after_a_cut_finds_the_region_silent() {
    let Some(cluster) = cluster("a look after a cut", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    cluster.network.cut_off(&[3]);
    let status = cluster.network.as_client(|| cli::run(&cluster.url(1), &["status"])).json();
    assert!(silent(&status).contains(&"ap"), "{status}");
    until("only ap is silent", || silent(&cluster.get(1, "/nodes?probe=wait")) == ["ap"]);
    cluster.network.mend();
    until("ap answers again", || silent(&cluster.get(1, "/nodes?probe=wait")).is_empty());
}

#[test]
fn probes_are_shared_and_run_only_while_somebody_looks() {
    let Some(cluster) = cluster("shared probes", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    until("the node is ready", || cluster.status(1)["state"] == "ready");
    assert_eq!(probes_sent(&cluster), 0);
    let begun = Instant::now();
    for _ in 0..50 {
        assert_eq!(cluster.get(1, "/nodes?probe=wait")["region"], "eu");
    }
    let sent = probes_sent(&cluster);
    let rounds = u64::try_from(begun.elapsed().as_millis() / 500).unwrap() + 1;
    assert!((2..=2 * rounds).contains(&sent), "{sent} probes in {rounds} rounds");
    until("the probes end", || {
        let before = probes_sent(&cluster);
        thread::sleep(Duration::from_secs(2));
        probes_sent(&cluster) == before
    });
}

//! Flipped bits in the ledger's files at one node, while the cluster is under load.

use std::fs;

use plimsoll_tests::bit_flips;
use plimsoll_tests::cli;
use plimsoll_tests::cluster::{Cluster, until};
use serde_json::Value;

use super::ledger::ask;

/// Damages the tables of a running node, and has it read them. If it answers from its cache, or has no tables yet, its journal is
/// damaged too, which it reads at a start.
pub(super) fn strike(cluster: &Cluster, number: u8) {
    let ledger = cluster.data(number).join("ledger");
    bit_flips::in_tables(&ledger);
    cluster.network.as_client(|| cli::run(&cluster.url(number), &["cluster", "ledger", "verify"]));
    if !reports_damage(cluster, number) {
        cluster.kill(number);
        bit_flips::in_journals(&ledger);
        cluster.start(number);
    }
    until("the node reports its damage", || reports_damage(cluster, number));
}

/// Follows the node's advice.
pub(super) fn repair(cluster: &Cluster, number: u8) {
    assert_eq!(reporting_nodes(cluster), [number]);
    cluster.stop(number);
    fs::remove_dir_all(cluster.data(number).join("ledger")).unwrap();
    cluster.start(number);
    until("the node votes again", || ask(cluster, number, ("GET", "/startupz"), &[], &Value::Null).status == 200);
}

pub(super) fn reporting_nodes(cluster: &Cluster) -> Vec<u8> {
    cluster.running().filter(|number| reports_damage(cluster, *number)).collect()
}

fn reports_damage(cluster: &Cluster, number: u8) -> bool {
    ask(cluster, number, ("GET", "/readyz"), &[], &Value::Null).text.contains("is damaged")
}

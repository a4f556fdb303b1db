//! Nodes on separate hosts with mutual TLS, under faults of networks, processes, disks and clocks, and with
//! copied data directories.
//!
//! Every scenario ends with the same checks: all nodes hold the same data, every acknowledged write is everywhere, no unposted
//! data exists, no status has replaced a later one, and no known ref was reported as unknown.

mod answers;
mod backups;
mod builds;
mod clock_ahead;
mod clocks;
mod contention;
mod cuts;
mod degraded;
mod disks;
mod engine_damage;
mod identities;
mod job;
mod ledger;
mod legion;
mod lists;
mod load;
mod mistakes;
mod only_projections;
mod order;
mod packages;
mod phases;
mod planes;
mod probes;
mod processes;
mod purging;
mod pushes;
mod regions;
mod repairs;
mod reports;
mod second_copy;
mod sizes;
mod slips;
mod strangers;
mod tickets;
mod upgrade;
mod uploads;

use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::history::{History, Outcome};
use plimsoll_tests::machine::not_run;
use serde_json::Value;

/// The longest time between two signs of life: short, so that a cut is seen soon.
const PULSE: [&str; 2] = ["--pulse-ms", "400"];

/// A cluster on hosts of its own; says so where this machine cannot have one.
fn cluster(test: &str, regions: &[&'static str], arguments: &[&'static str]) -> Option<Cluster> {
    Cluster::new(regions, &[PULSE.as_slice(), arguments].concat()).map_err(|why| not_run(test, &why)).ok()
}

/// Posts a transition to a node, for the history.
fn post(cluster: &Cluster, history: &History, number: u8, transition: &Value) -> Outcome {
    let client = cluster.client(number, BOUND);
    cluster.network.as_client(|| history.post(&client, transition))
}

/// Retires an artifact at a node.
#[track_caller]
fn retire(cluster: &Cluster, number: u8, artifact: &str) {
    let client = cluster.client(number, BOUND);
    let path = format!("/projections/{artifact}");
    let answer = cluster.network.as_client(|| client.send("DELETE", &path, &[], &[])).unwrap();
    assert_eq!(answer.status, 204, "{answer:?}");
}

/// Waits until every node that runs holds the transitions of the artifacts that are there, and a tombstone of each that was retired.
#[track_caller]
fn all_retired_is_purged(cluster: &Cluster, retired: usize) {
    until("all that was retired is purged", || {
        let live: usize = cluster.copies()[0].artifacts.values().map(|artifact| artifact.transitions.len()).sum();
        cluster.running().all(|number| cluster.facts(number) == (live + retired) as u64)
    });
}

fn refused(status: u16, problem: &str) -> Outcome {
    Outcome::Refused { status, problem: problem.to_owned() }
}

/// What every scenario ends with.
#[track_caller]
fn comes_to_rest(cluster: &Cluster, history: &History) {
    cluster.converged();
    let violations = history.violations(&cluster.copies());
    let first: Vec<_> = violations.iter().take(20).map(String::as_str).collect();
    assert!(violations.is_empty(), "{} violations, the first:\n{}", violations.len(), first.join("\n"));
}

//! What each job costs in round trips between three regions, beside etcd over equal links. Each client is next to its node.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::BOUND;
use plimsoll_tests::distant_nodes::DistantNodes;
use plimsoll_tests::node::{Client, binary};
use plimsoll_tests::slow_network::SlowNetwork;
use plimsoll_tests::trace::{noise, transition};

use crate::ledger::etcd::{Etcd, NO_TOKEN};
use crate::median;
use crate::table::{Table, digits};

const ROUND_TRIP: Duration = Duration::from_millis(200);

const REQUESTS_OF_CLIENT: usize = 15;

const SLOW_LINK_MBIT: u64 = 20;

const LARGE_FILE_BYTES: usize = 64 << 20;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let nodes = DistantNodes::in_three_regions(binary(), ROUND_TRIP / 2);
    statuses(&nodes, table);
    ledger(&nodes, table)?;
    let [_, follower, _] = nodes.leader_first();
    table.at_most("push of 300 files of 4 KiB", 30.0, push(&nodes, follower, 300, 4 << 10), "");
    table.cost("push of one file of 64 MiB", push(&nodes, follower, 1, LARGE_FILE_BYTES), "");
    slow_link(&nodes, table);
    Ok(())
}

fn statuses(nodes: &DistantNodes, table: &mut Table) {
    let [here, there] = [1, 2].map(|number| nodes.client(number));
    table.at_most("a post", 0.1, typical(1, || drop(post(&here, &[]))), "");
    table.at_most("until another region shows it", 0.7, typical(8, || post_and_see(&here, &there)), "");
    let in_two_regions = || drop(post(&here, &[("plimsoll-ack", "regions=2")]));
    table.at_most("a post with regions=2", 1.2, typical(8, in_two_regions), "");
}

fn ledger(nodes: &DistantNodes, table: &mut Table) -> Result<(), String> {
    let mut network = SlowNetwork::new(ROUND_TRIP / 2);
    let etcd = Etcd::start_apart(nodes.folder(), &mut network)?;
    let ours = nodes.leader_first().map(|number| nodes.client(number));
    let theirs: Vec<Client> = etcd.leader_first().iter().map(|url| Client::new(url, BOUND)).collect();
    for (member, clients, bar) in [(0, 1, 1.2), (0, 8, 1.7), (1, 1, 2.3), (1, 8, 2.8)] {
        let write = || send(&ours[member], ("PUT", &format!("/directives/d{}", fresh())), &[], r#"{"goal":"text"}"#);
        let put = || send(&theirs[member], ("POST", "/v3/kv/put"), &[NO_TOKEN], r#"{"key":"YQ==","value":"dGV4dA=="}"#);
        let what = format!("a write to the ledger at {}, {clients} at a time", ["the leader", "a follower"][member]);
        table.at_most(&what, bar, typical(clients, write), "");
        table.row("the same in etcd", digits(typical(clients, put)));
    }
    let read = || send(&ours[1], ("GET", "/directives?limit=1"), &[("plimsoll-consistency", "latest")], "");
    table.at_most("a read with latest at a follower, 8 at a time", 2.8, typical(8, read), "");
    let range = || send(&theirs[1], ("POST", "/v3/kv/range"), &[NO_TOKEN], r#"{"key":"YQ=="}"#);
    table.row("the same in etcd", digits(typical(8, range)));
    Ok(())
}

/// Pushes a large file at the leader, over links whose queues have no limit. Heartbeats and statuses wait in the same queues.
fn slow_link(nodes: &DistantNodes, table: &mut Table) {
    let [leader, follower, _] = nodes.leader_first();
    let [here, there] = [leader, follower].map(|number| nodes.client(number));
    let term_before = term(&there);
    nodes.network().limit_bandwidth(SLOW_LINK_MBIT);
    let mut delays = Vec::new();
    let pushed = thread::scope(|scope| {
        let pushing = scope.spawn(|| push(nodes, leader, 1, LARGE_FILE_BYTES));
        while !pushing.is_finished() {
            delays.push(round_trips(|| post_and_see(&here, &there)));
        }
        pushing.join().expect("the push succeeds")
    });
    table.cost(&format!("push of 64 MiB at {SLOW_LINK_MBIT} Mbit/s"), pushed, "");
    let longest = delays.iter().copied().fold(0.0, f64::max);
    table.row(
        "until another region shows a post meanwhile: median, longest",
        [median(delays), longest].map(digits).join(", "),
    );
    table.at_most("elections meanwhile", 0.0, term(&there) - term_before, "");
}

fn term(node: &Client) -> f64 {
    let metrics = node.get("/metrics").expect("the node answers").text;
    metrics.lines().find_map(|line| line.strip_prefix("plimsoll_ledger_term ")?.parse().ok()).expect("it has a term")
}

fn push(nodes: &DistantNodes, number: u8, files: usize, bytes: usize) -> f64 {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for file in 0..files {
        fs::write(folder.path().join(format!("{file}.bin")), noise(fresh(), bytes)).expect("the disk has room");
    }
    round_trips(|| {
        let arguments = ["packages", "push", text(folder.path()), "--producer", "ci", "--subject", "s"];
        let pushed = cli::run(&nodes.url(number), &arguments);
        assert_eq!(pushed.code, 0, "{pushed:?}");
    })
}

/// Returns the id of the transition.
fn post(node: &Client, headers: &[(&str, &str)]) -> String {
    let id = format!("t-{}", fresh());
    send(node, ("POST", "/projections/transitions"), headers, &transition("spec", &id, "open", &[]).to_string());
    id
}

fn post_and_see(here: &Client, there: &Client) {
    let path = format!("/projections/spec/cursor?contains={}", post(here, &[]));
    send(there, ("GET", &path), &[("prefer", "wait=20")], "");
}

fn send(node: &Client, (method, path): (&str, &str), headers: &[(&str, &str)], body: &str) {
    let headers = [&[("content-type", "application/json")], headers].concat();
    let answer = node.send(method, path, &headers, body.as_bytes()).expect("the node answers");
    assert!(matches!(answer.status, 200 | 201), "{path}: {answer:?}");
}

/// The median of a job, in round trips. Clients pause for a random time between requests, so that they do not fall into step.
fn typical(clients: usize, job: impl Fn() + Sync) -> f64 {
    let random = SplitMix64::new(fresh());
    let request = |_| {
        thread::sleep(ROUND_TRIP.mul_f64(random.draw() as f64 / u64::MAX as f64));
        round_trips(&job)
    };
    let client = || Vec::from_iter((0..REQUESTS_OF_CLIENT).map(request));
    thread::scope(|scope| {
        let clients = Vec::from_iter((0..clients).map(|_| scope.spawn(client)));
        median(clients.into_iter().flat_map(|client| client.join().expect("all requests succeed")).collect())
    })
}

fn round_trips(job: impl FnOnce()) -> f64 {
    let began = Instant::now();
    job();
    began.elapsed().div_duration_f64(ROUND_TRIP)
}

fn fresh() -> u64 {
    static NUMBER: AtomicU64 = AtomicU64::new(1);
    NUMBER.fetch_add(1, Ordering::Relaxed)
}

//! The ledger of three nodes, beside three members of etcd; and a ledger of a million events.

pub(crate) mod etcd;
pub(crate) mod load;
pub(crate) mod nodes;

use std::net::TcpListener;
use std::thread::sleep;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{until, until_every};
use plimsoll_tests::trace::transition;

use crate::table::{Table, digits};
use crate::{median, process};
use etcd::{Etcd, PUTS};
use load::run;
use nodes::{CURSOR_READS, DIRECTIVE_READS, DIRECTIVES, Nodes};

/// What is written at once.
const PAYLOAD_BYTES: usize = 300;

/// As many as there are nodes.
const ROUNDS: usize = 3;

const TIME: Duration = Duration::from_secs(4);

const EVENTS: u64 = 1_000_000;

/// How often it is looked whether a node can be used.
const LOOK: Duration = Duration::from_millis(20);

pub(crate) fn free_ports(count: usize) -> Vec<u16> {
    let listeners: Vec<_> = (0..count).map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port")).collect();
    listeners.iter().map(|listener| listener.local_addr().expect("it has one").port()).collect()
}

/// Measures writes, alternating between the kinds so that all get the same conditions.
pub(crate) fn commands(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let etcd = Etcd::start(folder.path())?;
    let mut nodes = Nodes::start(folder.path(), 3);
    let urls = nodes.urls();
    for clients in [64, 1] {
        let (mut rates, mut times) = (Vec::new(), [0.0, 0.0]);
        for round in 0..ROUNDS {
            // One client is at another node in each round: the one that leads answers first.
            let at = if clients == 1 { round..round + 1 } else { 0..ROUNDS };
            let ours = run(&DIRECTIVES, &urls[at.clone()], clients, TIME);
            let theirs = run(&PUTS, &etcd.urls[at], clients, TIME);
            for (name, found) in [("ledger", &ours), ("etcd", &theirs)] {
                let [per_second, p50, p99] = [found.per_second, found.p50_ms, found.p99_ms].map(digits);
                table.row(
                    &format!("{name}, {clients} clients: writes/s, p50, p99 in ms"),
                    format!("{per_second}, {p50}, {p99}"),
                );
            }
            rates.push(ours.per_second / theirs.per_second);
            times = [times[0] + ours.p50_ms, times[1] + theirs.p50_ms];
        }
        if clients == 1 {
            table.cost("p50 of one client, over all nodes, against etcd", times[0] / times[1], "");
        } else {
            table.rate("writes of 64 clients, against etcd", median(rates), "");
        }
    }
    drop(etcd);
    reads(&nodes, table);
    table.cost(
        "writes go on after the leader was killed",
        median((0..ROUNDS).map(|_| fail_over(&mut nodes)).collect()),
        "s",
    );
    Ok(())
}

/// Reads at one node.
fn reads(nodes: &Nodes, table: &mut Table) {
    let (node, url) = (nodes.get(0), &nodes.urls()[..1]);
    let headers = [("content-type", "application/json")];
    assert_eq!(node.send("PUT", "/directives/read", &headers, br#"{"goal":"a short one"}"#).status, 201);
    assert_eq!(node.post(&transition("read", "read-1", "s", &[])).status, 201);
    let ratio = || run(&DIRECTIVE_READS, url, 64, TIME).per_second / run(&CURSOR_READS, url, 64, TIME).per_second;
    table.row("directives that are read, against cursors", digits(median((0..ROUNDS).map(|_| ratio()).collect())));
}

/// Kills the node that leads. Returns the seconds until another one has written something.
fn fail_over(nodes: &mut Nodes) -> f64 {
    let leader = nodes.leader();
    let other = nodes.get((leader + 1) % 3).url.clone();
    nodes.kill(leader);
    let begun = Instant::now();
    run(&DIRECTIVES, &[other], 1, Duration::from_nanos(1));
    let taken = begun.elapsed().as_secs_f64();
    nodes.start_one(leader);
    nodes.all_vote();
    taken
}

/// The cost of a million events for startup, for verification and for a joining node.
pub(crate) fn events(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let mut nodes = Nodes::start(folder.path(), 2);
    let applied = |nodes: &Nodes, number| Nodes::ledger(nodes.get(number))["applied"].as_u64().unwrap_or_default();
    let begun = Instant::now();
    while applied(&nodes, 0) < EVENTS {
        run(&DIRECTIVES, &nodes.urls()[..1], 256, Duration::from_secs(5));
    }
    let headers = [("content-type", "application/json")];
    assert_eq!(nodes.get(0).send("PUT", "/directives/last", &headers, br#"{"goal":"a short one"}"#).status, 201);
    let events = applied(&nodes, 0);
    table.row("a million events are written, events/s", digits(events as f64 / begun.elapsed().as_secs_f64()));
    until("the other node has them", || applied(&nodes, 1) >= events);
    sleep(Duration::from_secs(10));

    let begun = Instant::now();
    let run = cli::run(&nodes.get(1).url, &["--timeout", "600", "cluster", "ledger", "verify"]);
    assert_eq!(run.code, 0, "{run:?}");
    table.cost("they are verified", begun.elapsed().as_secs_f64(), "s");

    nodes.kill(1);
    let begun = Instant::now();
    nodes.start_one(1);
    until_every(LOOK, "it reads the ledger", || nodes.get(1).get("/directives/last").status == 200);
    table.cost("a node that was killed has started", begun.elapsed().as_secs_f64(), "s");

    let begun = Instant::now();
    nodes.start_one(2);
    until_every(LOOK, "it has all events", || applied(&nodes, 2) >= events);
    table.cost("a new node has them", begun.elapsed().as_secs_f64(), "s");
    table.row("most memory of it, MiB", digits(process::resident_max_mib(nodes.get(2).process_id())));
    Ok(())
}

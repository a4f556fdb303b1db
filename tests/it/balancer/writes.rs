//! The pages of the log and the steps of a repair, which are valid at one node only.

use std::collections::BTreeSet;
use std::thread;

use plimsoll_tests::cli::{Background, command, run, run_with};
use plimsoll_tests::cluster::until;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::balanced;

/// Three pages, and far more than a pipe holds.
const WRITES: usize = 2_500;

fn next_write(reader: &mut Background) -> Option<Value> {
    reader.line().map(|line| serde_json::from_str(&line).unwrap())
}

#[test]
fn the_log_and_an_undo_work_through_a_load_balancer_and_the_log_outlasts_its_node() {
    let Some((nodes, balancer)) = balanced("the log behind a load balancer", &[]) else { return };
    let ids = BTreeSet::from_iter((0..WRITES).map(|number| format!("job-{number}")));
    let lines = String::from_iter(ids.iter().map(|id| format!("{}\n", transition(id, id, "wrong", &[]))));
    assert_eq!(run_with(&nodes.url(1), &["artifacts", "import", "-"], &lines).code, 0);
    let undone = run(&balancer.url, &["artifacts", "undo", "--prefix", "job-", "--yes"]).json();
    assert_eq!((&undone["changed"], &undone["unchanged"]), (&json!(WRITES), &json!(0)));
    assert!(!balancer.requests().iter().any(|line| line.contains(" 410 ")), "it has stayed with one node");
    nodes.converged();

    let mut log = Background::start(command(&balancer.url, &["artifacts", "log"]));
    let mut writes = vec![next_write(&mut log).unwrap()];
    let first_page = || balancer.requests().into_iter().find(|line| line.starts_with("GET /writes"));
    until("nginx has logged the first page", || first_page().is_some());
    let address = first_page().unwrap().rsplit(' ').next().unwrap().to_owned();
    nodes.kill(nodes.numbers().find(|number| nodes.url(*number).ends_with(&address)).unwrap());
    writes.extend(std::iter::from_fn(|| next_write(&mut log)));
    assert!(log.wait().success());
    assert_eq!(writes.len(), WRITES);
    assert!(BTreeSet::from_iter(writes.iter().map(|write| write["transition_id"].as_str().unwrap().to_owned())) == ids);
}

#[test]
fn a_follower_of_the_log_misses_no_status_while_its_requests_change_nodes() {
    let Some((nodes, balancer)) = balanced("log --follow behind a load balancer", &[]) else { return };
    let mut follower = Background::start(command(&balancer.url, &["artifacts", "log", "--follow", "--since", "1h"]));
    let mut missing = BTreeSet::from_iter((0..12_u8).map(|number| format!("status-{number}")));
    thread::scope(|scope| {
        let (statuses, nodes) = (missing.clone(), &nodes);
        scope.spawn(move || {
            for (status, number) in statuses.iter().zip([1, 2].into_iter().cycle()) {
                assert_eq!(nodes.client(number).post(&transition("spec", status, status, &[])).unwrap().status, 201);
            }
        });
        missing.remove(next_write(&mut follower).unwrap()["status"].as_str().unwrap());
        nodes.kill(3);
        while !missing.is_empty() {
            missing.remove(next_write(&mut follower).expect("it goes on")["status"].as_str().unwrap());
        }
    });
}

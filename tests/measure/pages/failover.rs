//! Ten thousand feeds move to another member, long after a third one has died. Their positions then cover nothing since that death.

use std::path::Path;
use std::time::Instant;

use plimsoll_tests::cluster::until;
use plimsoll_tests::machine::free_address;
use plimsoll_tests::node::{Node, Start};
use plimsoll_tests::trace::transition;

use super::MANY;
use super::readers::{MARKER, Readers};
use crate::process::processor_of_threads;
use crate::table::{Table, digits};

const ARTIFACTS: u32 = 1_000;
const WRITES: u32 = 30_000;

pub(super) fn measure(table: &mut Table, folder: &Path) -> Result<(), String> {
    fail_over(table, &folder.join("quiet-failover"), "quiet/", "a prefix that had no change")?;
    fail_over(table, &folder.join("busy-failover"), "", "all 1,000 artifacts that had changed")
}

fn fail_over(table: &mut Table, folder: &Path, prefix: &str, what: &str) -> Result<(), String> {
    let peers = [(); 3].map(|()| free_address());
    let start = |number: usize| {
        let arguments = ["--peer-listen", &peers[number], "--seed", &peers.join(",")];
        Start::on(&folder.join(number.to_string())).arguments(&arguments).start()
    };
    let [first, second, third] = [start(0)?, start(1)?, start(2)?];
    let is_current = |node: &Node| node.get("/projections").header("plimsoll-freshness") == "current";
    let has_all = |node: &Node| node.get("/cluster").json()["members"].as_array().is_some_and(|all| all.len() >= 2);
    until("the members have met", || {
        [&first, &second, &third].into_iter().all(|node| has_all(node) && is_current(node))
    });
    let readers = Readers::with_spare(&first, &second, prefix, MANY);
    third.kill();
    for start in (0..WRITES).step_by(ARTIFACTS as usize) {
        let line = |number| transition(&format!("busy/{}", number % ARTIFACTS), &format!("t-{number}"), "open", &[]);
        let lines = String::from_iter((start..start + ARTIFACTS).map(|number| format!("{}\n", line(number))));
        assert_eq!(second.post_batch(&lines).status, 200);
    }
    let post_marker = |id| assert_eq!(second.post(&transition(MARKER, id, id, &[])).status, 201);
    post_marker("before");
    until("all feeds are up to date", || readers.markers() >= MANY);

    let processor = processor_of_threads(second.process_id());
    let began = Instant::now();
    first.kill();
    post_marker("after");
    until("all feeds have moved, and have the latest change", || readers.markers() >= 2 * MANY);
    let row = format!("after a failover with 30,000 writes since a death, until all are up to date with {what}");
    table.at_most(&row, 30.0, began.elapsed().as_secs_f64(), "s");
    let used = processor_of_threads(second.process_id()).saturating_sub(processor);
    table.row("the node's processor time for each feed, ms", digits(used.as_secs_f64() * 1e3 / MANY as f64));
    Ok(())
}

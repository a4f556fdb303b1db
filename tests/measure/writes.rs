//! The write path, beside that of the program in `PLIMSOLL_TEST_OLD_BINARY`, or else of this one.
//!
//! The two take turns in many short rounds, so this finds smaller regressions than [`crate::regressions`] does.

use std::path::Path;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::until_every;
use plimsoll_tests::machine::free_address;
use plimsoll_tests::node::{Node, Start, binary, old_binary};

use crate::load::{self, Found};
use crate::table::{Table, digits};
use crate::{median, process, rotating_rounds};

const ROUNDS: usize = 9;

/// So few that the writer's cache holds them all. With more, reads of the engine would hide the cost of the writes.
const ARTIFACTS: u32 = 20_000;

/// The number of artifacts that a new node fetches, and the number of transitions of each.
const JOIN_ARTIFACTS: u32 = 100_000;
const JOIN_TRANSITIONS: u32 = 3;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The columns of a round.
const PREVIOUS: usize = 0;
const CONTROL: usize = 1;
const CURRENT: usize = 2;

pub(crate) const RATE_RATIO_MIN: f64 = 0.9;
pub(crate) const TIME_RATIO_MAX: f64 = 1.1;

/// Takes one figure from a run.
type Reading = fn(&Run) -> f64;

struct Run {
    posts: Load,
    batches: Load,
    joined_per_second: f64,
}

struct Load {
    writes_per_second: f64,
    /// The processor time of the writer's thread, for each write.
    writer_us: f64,
    /// The same for all threads.
    node_us: f64,
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let previous = old_binary().unwrap_or_else(|| binary().to_owned());
    let rounds = rotating_rounds(ROUNDS, &[&previous, &previous, binary()], |program| run(program))?;
    let rates: [(_, Reading); 3] = [
        ("posts/s", |run| run.posts.writes_per_second),
        ("lines/s in batches", |run| run.batches.writes_per_second),
        ("writes/s that a new node fetches", |run| run.joined_per_second),
    ];
    for (what, of) in rates {
        let ratio = compare(table, &rounds, what, of);
        table.at_least(&format!("{what}: the ratio"), RATE_RATIO_MIN, ratio, "");
    }
    let times: [(_, Reading); 4] = [
        ("µs of the writer for a post", |run| run.posts.writer_us),
        ("µs of the writer for a line", |run| run.batches.writer_us),
        ("µs of the node for a post", |run| run.posts.node_us),
        ("µs of the node for a line", |run| run.batches.node_us),
    ];
    for (what, of) in times {
        let ratio = compare(table, &rounds, what, of);
        table.at_most(&format!("{what}: the ratio"), TIME_RATIO_MAX, ratio, "");
    }
    Ok(())
}

/// Prints one figure of the baseline, the control and this build. Returns the median ratio of this build to the baseline.
pub(crate) fn compare<Run>(table: &mut Table, rounds: &[Vec<Run>], what: &str, of: fn(&Run) -> f64) -> f64 {
    let median_of = |column: usize| median(rounds.iter().map(|runs| of(&runs[column])).collect());
    let ratio = |column: usize| median(rounds.iter().map(|runs| of(&runs[column]) / of(&runs[PREVIOUS])).collect());
    let medians = [median_of(PREVIOUS), median_of(CURRENT)].map(digits).join(", ");
    table.row(&format!("{what}: the baseline, this build"), medians);
    table.row("control: the baseline against itself", digits(ratio(CONTROL)));
    ratio(CURRENT)
}

fn run(program: &Path) -> Result<Run, String> {
    Ok(Run {
        posts: bench(program, "post", "--connections 64")?,
        batches: bench(program, "batch", "--connections 6")?,
        joined_per_second: join(program)?,
    })
}

fn bench(program: &Path, operation: &str, options: &str) -> Result<Load, String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let node = Start::of_program(program, folder.path()).start()?;
    load::prepare(&node, ARTIFACTS, 2);
    let writer_time = || process::processor_of_thread(node.process_id(), "plimsoll-writer");
    let node_time = || process::processor(node.process_id());
    let (writer_before, node_before) = (writer_time(), node_time());
    let command = format!("cluster bench {operation} {options} --max --seconds 2 --warmup 0 --artifacts {ARTIFACTS}");
    let found = Found::in_report(&cli::run(&node.url, &Vec::from_iter(command.split(' '))).json(), operation);
    let for_each_write = |now: Duration, before| 1e6 * now.saturating_sub(before).as_secs_f64() / found.items;
    Ok(Load {
        writes_per_second: found.per_second,
        writer_us: for_each_write(writer_time(), writer_before),
        node_us: for_each_write(node_time(), node_before),
    })
}

/// Returns the rate at which a new node fetches all writes, from its start until it is ready.
fn join(program: &Path) -> Result<f64, String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let peers = [free_address(), free_address()];
    let start = |name: &str, arguments: &[&str]| {
        let start = Start::of_program(program, &folder.path().join(name));
        start.arguments(&["--only", "projections", "--region", name]).arguments(arguments).start()
    };
    let until_ready = |node: &Node| until_every(POLL_INTERVAL, "it is ready", || node.get("/readyz").status == 200);
    let first = start("eu", &["--peer-listen", &peers[0]])?;
    until_ready(&first);
    load::prepare(&first, JOIN_ARTIFACTS, JOIN_TRANSITIONS);

    let begun = Instant::now();
    let second = start("us", &["--peer-listen", &peers[1], "--seed", &peers[0]])?;
    until_ready(&second);
    let seconds = begun.elapsed().as_secs_f64();
    assert_eq!(second.get("/cluster").json()["facts"], JOIN_ARTIFACTS * JOIN_TRANSITIONS);
    Ok(f64::from(JOIN_ARTIFACTS * JOIN_TRANSITIONS) / seconds)
}

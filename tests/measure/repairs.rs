//! What finding and undoing writes costs in a large store.

use std::ops::Range;
use std::path::Path;
use std::time::Instant;

use plimsoll_tests::cli;
use plimsoll_tests::node::{Node, Start};

use crate::median;
use crate::table::{Table, digits};

const ROUNDS: usize = 15;
const SLOW_ROUNDS: u32 = 3;
const ARTIFACTS: u32 = 100_000;
const LATEST_WRITES: u32 = 1_000;
const UNDONE_WRITES: u32 = 5_000;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let small = Store::with(&folder.path().join("small"), 100_000)?;
    let large = Store::with(&folder.path().join("large"), 1_000_000)?;
    log(table, &small, &large);
    drop(small);
    let listing_seconds = time_list_of_past(&large);
    undo(table, &large);
    assert!(large.node.stop().success());
    export(table, folder.path(), listing_seconds);
    Ok(())
}

struct Store {
    node: Node,
    transitions: u32,
    /// A time after nine tenths of the transitions. Each artifact has a later one.
    late: String,
    /// The time of the first of the latest writes.
    latest_since: String,
}

impl Store {
    fn with(data: &Path, transitions: u32) -> Result<Self, String> {
        let node = Start::on(data).start()?;
        let first_latest = transitions - LATEST_WRITES;
        let last_tenth = transitions - transitions / 10;
        for start in (0..last_tenth).step_by(ARTIFACTS as usize) {
            import(&node, start..last_tenth.min(start + ARTIFACTS));
        }
        let late = post(&node, last_tenth);
        import(&node, last_tenth + 1..first_latest);
        let latest_since = post(&node, first_latest);
        import(&node, first_latest + 1..transitions);
        Ok(Self { node, transitions, late, latest_since })
    }
}

fn transition(number: u32) -> String {
    let (artifact, status, owner) = (number % ARTIFACTS, number / ARTIFACTS, number % 997);
    format!(
        r#"{{"artifact_id":"specs/{artifact}","transition_id":"t-{number}","status":"stage-{status}","produced_refs":[],"attributes":{{"owner":"user-{owner}"}}}}"#
    )
}

/// Returns the time of its acceptance.
fn post(node: &Node, number: u32) -> String {
    let accepted = node.post_batch(&transition(number)).json();
    accepted["body"]["updated_at"].as_str().expect("the post is accepted").to_owned()
}

fn import(node: &Node, numbers: Range<u32>) -> f64 {
    let lines = Vec::from_iter(numbers.map(transition)).join("\n");
    timed(node, &["artifacts", "import", "-"], &lines).0
}

/// Runs a command. Returns its seconds, and its output.
fn timed(node: &Node, arguments: &[&str], input: &str) -> (f64, String) {
    let began = Instant::now();
    let run = cli::run_with(&node.url, arguments, input);
    assert_eq!(run.code, 0, "{arguments:?}: {}", run.remarks);
    (began.elapsed().as_secs_f64(), run.answers)
}

/// The median of the ratios of one column to the first.
fn ratio<const COLUMNS: usize>(rounds: &[[f64; COLUMNS]], column: usize) -> f64 {
    median(rounds.iter().map(|round| round[column] / round[0]).collect())
}

fn first<const COLUMNS: usize>(rounds: &[[f64; COLUMNS]]) -> f64 {
    median(rounds.iter().map(|round| round[0]).collect())
}

fn log(table: &mut Table, small: &Store, large: &Store) {
    let time = |store: &Store| {
        let (seconds, output) = timed(&store.node, &["artifacts", "log", "--since", &store.latest_since], "");
        assert_eq!(output.lines().count(), LATEST_WRITES as usize);
        seconds
    };
    let rounds = Vec::from_iter((0..ROUNDS).map(|_| [small, small, large].map(time)));
    table.row("the log of the last 1,000 of 100,000 writes, ms", digits(1e3 * first(&rounds)));
    table.row("control: the same again, against that", digits(ratio(&rounds, 1)));
    table.at_most("the last 1,000 of a million, against that", 2.0, ratio(&rounds, 2), "");
}

fn time_list_of_past(store: &Store) -> f64 {
    let list = |round: u32| {
        // A write keeps the node from sharing its last scan.
        post(&store.node, store.transitions + round);
        let (seconds, output) = timed(&store.node, &["list", "--all", "--as-of", &store.late], "");
        assert_eq!(output.matches(r#""status":"stage-8""#).count(), ARTIFACTS as usize - 1);
        seconds
    };
    median((0..SLOW_ROUNDS).map(list).collect())
}

/// An export reads the data directory of a stopped node, so it cannot take turns with the list.
fn export(table: &mut Table, folder: &Path, listing_seconds: f64) {
    let export = || {
        let (files, data) = (tempfile::tempdir_in(folder).expect("the folder exists"), folder.join("large"));
        let began = Instant::now();
        let run = cli::run("", &["artifacts", "export", cli::text(files.path()), "--data-dir", cli::text(&data)]);
        assert_eq!(run.code, 0, "{}", run.remarks);
        began.elapsed().as_secs_f64()
    };
    let rounds = Vec::from_iter((0..SLOW_ROUNDS).map(|_| [export(), export()]));
    table.row("an export of a million transitions, s", digits(first(&rounds)));
    table.row("control: the same again, against that", digits(ratio(&rounds, 1)));
    let name = "a list of the past, where all artifacts have changed since, against that";
    table.at_most(name, 1.0, listing_seconds / first(&rounds), "");
}

fn undo(table: &mut Table, store: &Store) {
    let mut next = store.transitions + SLOW_ROUNDS;
    let mut import_more = || {
        let since = post(&store.node, next);
        let seconds = import(&store.node, next + 1..next + UNDONE_WRITES);
        next += UNDONE_WRITES;
        (seconds, since)
    };
    let rounds = Vec::from_iter((0..ROUNDS).map(|_| {
        let (control, _) = import_more();
        let (imported, since) = import_more();
        let (undone, output) = timed(&store.node, &["artifacts", "undo", "--since", &since, "--yes"], "");
        assert!(output.contains(&format!(r#""changed":{UNDONE_WRITES}"#)), "{output}");
        [imported, control, undone]
    }));
    table.row("an import of 5,000 more writes, ms", digits(1e3 * first(&rounds)));
    table.row("control: the same again, against that", digits(ratio(&rounds, 1)));
    table.at_most("undoing them, against that", 5.0, ratio(&rounds, 2), "");
}

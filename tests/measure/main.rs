//! Measures everything in `docs/internals/benchmarks.md`, with real nodes on this machine. That page lists the programs it needs.
//!
//! Each measure prints a Markdown table as it goes. The program fails if a figure is [worse than in the previous release](regressions),
//! if one of the few fixed limits is missed, or if a measure could not run.

#![expect(clippy::cast_precision_loss, reason = "what is measured is told in a few digits")]

mod attributes;
mod backups;
mod bytes;
mod calibration;
mod console;
mod copies;
mod cursors;
mod decisions;
mod deleting;
mod distance;
mod fleet;
mod floor;
mod footprint;
mod healing;
mod interfaces;
mod joining;
mod ledger;
mod lists;
mod load;
mod packages;
mod pages;
mod postgres;
mod process;
mod projects;
mod purging;
mod regressions;
mod repair_growth;
mod repairs;
mod repositories;
mod same_job;
mod setting;
mod table;
mod tokens;
mod validation;
mod visible;
mod whereabouts;
mod writes;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use plimsoll_tests::cluster::Cluster;
use plimsoll_tests::node::old_binary;

use crate::table::Table;

/// A name, what it measures, and the measure.
type Measure = (&'static str, &'static str, fn(&mut Table) -> Result<(), String>);

/// The default comes first.
const ENGINES: [&str; 3] = ["fjall", "redb", "sled"];

const ALL: &str = "all";

const HOW_TO_COMPARE: &str =
    "To check for regressions, set PLIMSOLL_TEST_OLD_BINARY to the program of the previous release.";

const MEASURES: [Measure; 38] = [
    ("writes", "posts, batches and a join, beside the previous release", writes::measure),
    ("decisions", "posts, imports and the disk of three nodes, beside the previous release", decisions::measure),
    ("copies", "posts that wait for a second copy, beside those that do not", copies::measure),
    ("distance", "round trips of each job with 200 ms between regions, beside etcd", distance::measure),
    ("same-job", "durable posts and batches, beside the same job in Redis and PostgreSQL", same_job::measure),
    ("floor", "cursors and posts, beside a server that does the least possible work", floor::measure),
    ("cursors", "cursors with If-None-Match or an Origin, beside those without", cursors::measure),
    ("tokens", "cursors with a JWT, beside those with an API token", tokens::measure),
    ("deliveries", "500 open change feeds, beside Redis publishing to as many subscribers", pages::deliveries),
    ("pages", "ten thousand open change feeds through a restart and a failover, and posts beside them", pages::measure),
    (
        "teams",
        "cursors and feeds with tokens that are limited to prefixes, beside unlimited ones",
        pages::teams::measure,
    ),
    ("attributes", "posts with attributes, beside posts without them", attributes::measure),
    ("lists", "ten lists and counts beside PostgreSQL, the memory of their index, and whole lists", lists::measure),
    ("list-posts", "posts when nobody lists, and beside a hundred lists a second", lists::posts::measure),
    ("repairs", "the log, an undo and the past with a million transitions", repairs::measure),
    ("repair-growth", "an undo, a redo and an erasure of ten times the writes, at two members", repair_growth::measure),
    ("deleting", "deleting 5,000 artifacts by filter, beside importing them", deleting::measure),
    ("footprint", "the memory and disk of each engine", footprint::measure),
    ("visible", "how long a write takes to be read elsewhere", visible::measure),
    ("posts", "posts at one node of three, and at one alone", visible::posts),
    ("bytes", "what crosses the boundary of a region", bytes::measure),
    ("healing", "20,000 facts after a cut, and a peer that stands still", healing::measure),
    ("joining", "a new node with a million facts to fetch, and idle nodes that have them", joining::measure),
    ("fleet", "sixty nodes in twenty regions: forming, idling, restarts and replacements under load", fleet::sixty),
    ("fleet-100", "the same with a hundred nodes", fleet::hundred),
    (
        "turns",
        "the hundredth and the thousandth write of an artifact that sixty nodes write in turn",
        fleet::turns::measure,
    ),
    ("purging", "purging what was retired, in a store of a million facts", purging::measure),
    ("commands", "writes of the ledger beside etcd's, reads, and a leader that is killed", ledger::commands),
    ("events", "a ledger of a million events", ledger::events),
    ("packages", "pushes beside cp, downloads beside nginx, and packages of many files", packages::measure),
    ("validation", "from an ingest to its build, and a thousand idle branches", validation::measure),
    ("projects", "green for one of 10,000 projects, on a line of 10,000 red commits", projects::measure),
    ("where", "where a change is, among 100,000 artifacts and 10,000 pull requests", whereabouts::measure),
    ("repositories", "histories of 25,000 and of a million commits, beside git tag --contains", repositories::measure),
    ("backups", "a crash, backups and a restore, with a million transitions", backups::measure),
    ("console", "first paint and live updates in Chromium", console::measure),
    ("interfaces", "every route, command and page, and both clients, with ten times the data", interfaces::measure),
    ("calibration", "the figures of the simulator, beside those of real nodes", calibration::measure),
];

fn main() -> ExitCode {
    let wanted: Vec<String> = std::env::args().skip(1).collect();
    let named = |name: &String| MEASURES.iter().find(|(known, ..)| known == name);
    if let [flag, name] = wanted.as_slice()
        && flag == regressions::CHILD_FLAG
        && let Some(measure) = named(name)
    {
        regressions::print_for_parent(&run(measure).0.figures);
        return ExitCode::SUCCESS;
    }
    if wanted.is_empty() || !wanted.iter().all(|name| name == ALL || named(name).is_some()) {
        println!("Usage: measure <MEASURE>...\n\n  {ALL:<14}everything below");
        MEASURES.iter().for_each(|(name, what, _)| println!("  {name:<14}{what}"));
        println!("\n{HOW_TO_COMPARE}");
        return ExitCode::from(2);
    }
    let wants_all = wanted.iter().any(|name| name == ALL);
    match old_binary() {
        None if wants_all => return refuse("`all` needs the previous release."),
        Some(program) if !program.is_file() => return refuse(&format!("{} is not a file.", program.display())),
        None => println!("{HOW_TO_COMPARE}\n"),
        Some(_) => {}
    }
    println!("{}", setting::describe());
    let chosen = MEASURES.iter().filter(|(name, ..)| wants_all || wanted.iter().any(|wanted| wanted == name));
    let failed = Vec::from_iter(chosen.filter(|measure| !passes(measure)).map(|(name, ..)| *name));
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("\nFailed: {}", failed.join(", "));
    ExitCode::FAILURE
}

fn refuse(reason: &str) -> ExitCode {
    println!("{reason} {HOW_TO_COMPARE}");
    ExitCode::from(2)
}

/// Runs a measure, and compares its figures with those of the previous release, if that is given.
fn passes(measure @ (name, ..): &Measure) -> bool {
    let (table, outcome) = run(measure);
    if let Err(why) = outcome {
        println!("\n{name} cannot be measured here: {why}");
        return false;
    }
    let is_met = table.is_met();
    match old_binary() {
        Some(previous) if !table.figures.is_empty() => regressions::check(name, table.figures, &previous) && is_met,
        _ => is_met,
    }
}

/// A panic ends only this measure. The table then has the rows that came before it.
fn run((name, what, measure): &Measure) -> (Table, Result<(), String>) {
    println!("\n## {name}: {what}\n");
    let mut table = Table::default();
    let outcome = catch_unwind(AssertUnwindSafe(|| measure(&mut table)));
    (table, outcome.unwrap_or_else(|_| Err("it has panicked".to_owned())))
}

/// Measures each variant once in each round. Each round begins with another variant, so that none always has the same place.
fn rotating_rounds<Variant, Found>(
    rounds: usize,
    variants: &[Variant],
    measure: impl Fn(&Variant) -> Result<Found, String>,
) -> Result<Vec<Vec<Found>>, String> {
    let one_round = |round: usize| {
        let first = round % variants.len();
        let in_turn = variants[first..].iter().chain(&variants[..first]);
        let mut found = in_turn.map(&measure).collect::<Result<Vec<_>, _>>()?;
        found.rotate_right(first);
        Ok(found)
    };
    (0..rounds).map(one_round).collect()
}

/// Nodes in these regions, all started, with the settings a node has by itself.
fn started(regions: &[&'static str]) -> Result<Cluster, String> {
    let cluster = Cluster::new(regions, &[])?;
    cluster.start_all();
    cluster.ready();
    Ok(cluster)
}

/// The one in the middle, of an odd number.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

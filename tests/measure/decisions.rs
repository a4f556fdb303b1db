//! What it costs three nodes to record what each decision knew, beside the program in `PLIMSOLL_TEST_OLD_BINARY`, or else this one.

use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::Cluster;
use plimsoll_tests::node::{binary, old_binary};
use serde_json::json;

use crate::footprint::disk_bytes;
use crate::load;
use crate::table::Table;
use crate::writes::{RATE_RATIO_MIN, TIME_RATIO_MAX, compare};
use crate::{process, rotating_rounds};

const ROUNDS: usize = 5;

const ARTIFACTS: u32 = 20_000;

/// Each artifact is written this often at each node.
const TURNS: u32 = 2;

const POSTING_TIME: Duration = Duration::from_secs(3);

struct Run {
    lines_per_second: f64,
    bytes_per_line: f64,
    posts_per_second: f64,
    /// The processor time of all three nodes.
    post_us: f64,
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let previous = old_binary().unwrap_or_else(|| binary().to_owned());
    let rounds = rotating_rounds(ROUNDS, &[&previous, &previous, binary()], |program| run(program))?;
    let ratio = compare(table, &rounds, "imported lines/s", |run| run.lines_per_second);
    table.at_least("imported lines/s: the ratio", RATE_RATIO_MIN, ratio, "");
    let ratio = compare(table, &rounds, "posts/s", |run| run.posts_per_second);
    table.at_least("posts/s: the ratio", RATE_RATIO_MIN, ratio, "");
    let ratio = compare(table, &rounds, "µs of all nodes for a post", |run| run.post_us);
    table.at_most("µs of all nodes for a post: the ratio", TIME_RATIO_MAX, ratio, "");
    let ratio = compare(table, &rounds, "bytes on disk for a line", |run| run.bytes_per_line);
    table.at_most("bytes on disk for a line: the ratio", TIME_RATIO_MAX, ratio, "");
    Ok(())
}

/// All nodes write the same artifacts, which gives the longest vectors.
fn run(program: &Path) -> Result<Run, String> {
    let cluster = Cluster::new(&["eu", "us", "ap"], &["--only", "projections"])?;
    cluster.numbers().for_each(|number| cluster.start_program(program, number, cluster.certificates(number)));
    cluster.met();
    cluster.ready();
    let turns = (0..TURNS).flat_map(|_| cluster.numbers()).enumerate();
    let importing: Duration = turns.map(|(turn, number)| import(&cluster, number, turn)).sum();
    let lines = f64::from(ARTIFACTS * TURNS * 3);
    succeed(&cluster, 1, &["cluster", "compact"], "");
    let bytes_per_line = disk_bytes(&cluster.data(1))? / lines;

    let processor = || cluster.numbers().map(|number| process::processor(cluster.process_id(number))).sum::<Duration>();
    succeed(&cluster, 1, &["cluster", "bench", "post", "--prepare-only", "--artifacts", &ARTIFACTS.to_string()], "");
    cluster.converged();
    let before = processor();
    let posts = cluster.at_each(|number| load::posts(&cluster, number, None, POSTING_TIME));
    cluster.converged();
    let posted: f64 = posts.iter().map(|found| found.items).sum();
    Ok(Run {
        lines_per_second: lines / importing.as_secs_f64(),
        bytes_per_line,
        posts_per_second: posts.iter().map(|found| found.per_second).sum(),
        post_us: 1e6 * processor().saturating_sub(before).as_secs_f64() / posted,
    })
}

/// Gives each artifact a new status at one node. Returns the time until all nodes have it.
fn import(cluster: &Cluster, number: u8, turn: usize) -> Duration {
    let mut lines = String::new();
    for artifact in 0..ARTIFACTS {
        let (id, status) = (format!("{turn}-{artifact}"), format!("step-{turn}"));
        let line = json!({"artifact_id": format!("specs/{artifact}"), "transition_id": id, "status": status});
        writeln!(lines, "{line}").expect("a text takes all");
    }
    let begun = Instant::now();
    succeed(cluster, number, &["artifacts", "import", "-"], &lines);
    cluster.converged();
    begun.elapsed()
}

fn succeed(cluster: &Cluster, number: u8, arguments: &[&str], input: &str) {
    let run = cluster.network.as_client(|| cli::run_with(&cluster.url(number), arguments, input));
    assert_eq!(run.code, 0, "{run:?}");
}

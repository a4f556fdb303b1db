//! What the default wait for a second copy costs, in a region of three nodes.

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{BOUND, Cluster};

use crate::load::Found;
use crate::table::{Table, digits};
use crate::{median, rotating_rounds, started};

const ROUNDS: usize = 9;

/// The options of the baseline, of its control, and of the default.
const VARIANTS: [&str; 3] = ["--ack 1", "--ack 1", ""];

const RATE_RATIO_MIN: f64 = 0.8;
const TIME_RATIO_MAX: f64 = 2.5;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let cluster = started(&["eu", "eu", "eu"])?;
    let compare = |table: &mut Table, what: &str, load: &str, of: fn(&Found) -> f64| {
        let rounds = rotating_rounds(ROUNDS, &VARIANTS, |ack| Ok(of(&bench(&cluster, load, ack))))?;
        let median_of = |column: usize| median(rounds.iter().map(|round| round[column]).collect());
        let ratio = |column: usize| median(rounds.iter().map(|round| round[column] / round[0]).collect());
        table.row(&format!("{what}: with `Plimsoll-Ack: 1`, by default"), [0, 2].map(median_of).map(digits).join(", "));
        table.row("control: `Plimsoll-Ack: 1` against itself", digits(ratio(1)));
        Ok::<_, String>(ratio(2))
    };
    let ratio = compare(table, "milliseconds for one post", "post --connections 1", |found| found.p50_ms)?;
    table.at_most("one post: the ratio", TIME_RATIO_MAX, ratio, "");
    let ratio = compare(table, "posts/s on 64 connections", "post --connections 64", |found| found.per_second)?;
    table.at_least("posts/s: the ratio", RATE_RATIO_MIN, ratio, "");
    // A node that stopped waiting under load would meet both limits.
    table.at_most("posts that were acknowledged with one copy by default", 0.0, answered_alone(&cluster)?, "");
    let ratio = compare(table, "lines/s in batches", "batch --connections 6", |found| found.per_second)?;
    table.row("lines/s: the ratio", digits(ratio));
    table.row("the same count after the batches", digits(answered_alone(&cluster)?));
    Ok(())
}

fn bench(cluster: &Cluster, load: &str, ack: &str) -> Found {
    let command = format!("cluster bench {load} {ack} --max --seconds 1 --warmup 0 --artifacts 20000");
    let arguments = Vec::from_iter(command.split_whitespace());
    let run = cluster.network.as_client(|| cli::run(&cluster.url(1), &arguments));
    // The next run must not pay for the replication of this one.
    cluster.converged();
    Found::in_report(&run.json(), arguments[2])
}

fn answered_alone(cluster: &Cluster) -> Result<f64, String> {
    let client = cluster.client(1, BOUND);
    let metrics = cluster.network.as_client(|| client.get("/metrics")).map_err(|error| error.to_string())?.text;
    let count = metrics.lines().find_map(|line| line.strip_prefix("plimsoll_writes_answered_alone_total "));
    count.and_then(|count| count.parse().ok()).ok_or_else(|| "the node does not count them".to_owned())
}

//! Load from outside: the product's own generator and importer, at the network's hub.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::Cluster;
use plimsoll_tests::node::Node;
use serde_json::Value;

/// What the generator found.
pub(crate) struct Found {
    /// Transitions that were accepted.
    pub(crate) items: f64,
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) p999_ms: f64,
}

impl Found {
    /// The figures of one operation in a report of `plimsoll cluster bench`.
    pub(crate) fn in_report(report: &Value, operation: &str) -> Self {
        let operations = report["operations"].as_array().expect("a report has operations");
        let of = operations.iter().find(|found| found["operation"] == operation).expect("the operation is reported");
        let figure = |value: &Value| value.as_f64().expect("a number");
        let [p50_ms, p99_ms, p999_ms] = ["p50", "p99", "p999"].map(|name| figure(&of["latency_us"][name]) / 1_000.0);
        Self { items: figure(&of["items"]), per_second: figure(&of["items_per_second"]), p50_ms, p99_ms, p999_ms }
    }
}

/// Fills a node with the artifacts that `plimsoll cluster bench` uses.
pub(crate) fn prepare(node: &Node, artifacts: u32, transitions_each: u32) {
    let bench = format!("cluster bench post --prepare-only --artifacts {artifacts} --transitions {transitions_each}");
    let prepared = cli::run(&node.url, &Vec::from_iter(bench.split(' ')));
    assert_eq!(prepared.code, 0, "{prepared:?}");
}

/// Offers `rate` posts a second to a node, or as many as it accepts.
pub(crate) fn posts(cluster: &Cluster, number: u8, rate: Option<u32>, time: Duration) -> Found {
    bench(cluster, number, "post", rate, time)
}

/// Reads `rate` cursors a second.
pub(crate) fn cursors(cluster: &Cluster, number: u8, rate: u32, time: Duration) -> Found {
    bench(cluster, number, "cursor", Some(rate), time)
}

fn bench(cluster: &Cluster, number: u8, operation: &str, rate: Option<u32>, time: Duration) -> Found {
    let rate = rate.map_or_else(|| vec!["--max".to_owned()], |rate| vec!["--rate".to_owned(), rate.to_string()]);
    let seconds = time.as_secs_f64().to_string();
    let mut arguments =
        vec!["cluster", "bench", operation, "--seconds", &seconds, "--warmup", "0", "--artifacts", "20000"];
    arguments.extend(rate.iter().map(String::as_str));
    let run = cluster.network.as_client(|| cli::run(&cluster.url(number), &arguments));
    Found::in_report(&run.json(), operation)
}

/// Imports `count` new transitions at a node, ten per artifact, each with a ref. Returns the elapsed time.
pub(crate) fn import(cluster: &Cluster, number: u8, name: &str, count: u32) -> Duration {
    let mut lines = String::new();
    for transition in 0..count {
        let artifact = transition / 10;
        writeln!(
            lines,
            r#"{{"artifact_id":"{name}/{artifact}","transition_id":"{name}-{transition}","status":"in_review","produced_refs":[{{"kind":"pending","target_repo":"acme/web","idempotency_key":"{name}-{transition}"}}]}}"#
        )
        .expect("a text takes all");
    }
    let begun = Instant::now();
    let run = cluster.network.as_client(|| cli::run_with(&cluster.url(number), &["artifacts", "import", "-"], &lines));
    assert_eq!(run.code, 0, "{}", run.remarks);
    begun.elapsed()
}

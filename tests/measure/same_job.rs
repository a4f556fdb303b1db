//! Durable posts and batches at one node, beside the same job in Redis and in PostgreSQL, on the same disk.
//!
//! The job is to refuse a repeated transition id, to keep a history and a feed, to add the ref, and to give the artifact a new version.
//! Each system is loaded by its own generator, and only the node has HTTP and JSON to parse.

mod postgres;
mod redis;

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::node::{Node, Start};

use self::postgres::Postgres;
use self::redis::Redis;
use crate::load::{Found, prepare};
use crate::table::{Table, digits};
use crate::{ENGINES, median, process};

const ROUNDS: usize = 5;
const TIME: Duration = Duration::from_secs(3);
const CONNECTIONS: u32 = 64;
const ARTIFACTS: u32 = 100_000;

/// The connections that send batches, and the lines of each batch. Redis gets as many commands in one pipeline.
const BATCH_CONNECTIONS: u32 = 6;
const BATCH_LINES: u32 = 1_000;

/// About the size of a post.
const BODY_BYTES: usize = 300;

/// All systems in turn. Ratios are taken within a round, as the machine's speed drifts.
struct Round {
    engines: Vec<Found>,
    redis: f64,
    postgres: f64,
    sets: f64,
    lines: f64,
    redis_pipelined: f64,
    p999_ms_of_disk: f64,
    /// With one connection: the p50 of the default engine against that of Redis.
    latency_ratio: f64,
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let (redis, postgres) = (Redis::start(folder.path())?, Postgres::start()?);
    let nodes = ENGINES.iter().map(|engine| prepared_node(folder.path(), engine)).collect::<Result<Vec<_>, _>>()?;
    let memory = |node: &Node| process::resident_max_mib(node.process_id());
    table.cost("fjall: peak memory with 100,000 artifacts", memory(&nodes[0]), "MiB");

    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        rounds.push(Round {
            redis: redis.posts(CONNECTIONS, 50_000)?.per_second,
            engines: nodes.iter().map(|node| posts(node, CONNECTIONS)).collect(),
            postgres: postgres.posts_per_second()?,
            sets: redis.sets(CONNECTIONS, 100_000)?.per_second,
            lines: batches(&nodes[0]).per_second,
            redis_pipelined: redis.pipelined_posts(BATCH_CONNECTIONS, BATCH_LINES, 180_000)?.per_second,
            p999_ms_of_disk: p999_of_syncs(folder.path()).map_err(|error| error.to_string())?,
            latency_ratio: posts(&nodes[0], 1).p50_ms / redis.posts(1, 5_000)?.p50_ms,
        });
    }
    let of = |figure: &dyn Fn(&Round) -> f64| median(rounds.iter().map(figure).collect());
    table.row("Redis, a Lua script: posts/s", digits(of(&|round| round.redis)));
    table.row("PostgreSQL, one function: posts/s", digits(of(&|round| round.postgres)));
    table.row("Redis, only a SET: sets/s", digits(of(&|round| round.sets)));
    let against =
        |engine: usize, other: fn(&Round) -> f64| of(&|round| round.engines[engine].per_second / other(round));
    for (engine, name) in ENGINES.iter().enumerate() {
        let figures = [
            of(&|round| round.engines[engine].per_second),
            against(engine, |round| round.redis),
            against(engine, |round| round.postgres),
            of(&|round| round.engines[engine].p999_ms),
            memory(&nodes[engine]),
        ];
        let what = format!("{name}: posts/s, against Redis, against PostgreSQL, p99.9 in ms, peak memory in MiB");
        table.row(&what, figures.map(digits).join(", "));
    }
    table.rate("fjall against Redis", against(0, |round| round.redis), "");
    table.rate("fjall against PostgreSQL", against(0, |round| round.postgres), "");
    table.row("fjall: lines/s in batches", digits(of(&|round| round.lines)));
    table.row("Redis, the Lua script in a pipeline: posts/s", digits(of(&|round| round.redis_pipelined)));
    table.rate("fjall: batches against Redis with a pipeline", of(&|round| round.lines / round.redis_pipelined), "");
    let of_disk = of(&|round| round.p999_ms_of_disk);
    table.row("p99.9 of the disk alone, ms", digits(of_disk));
    table.cost("fjall: p99.9", of(&|round| round.engines[0].p999_ms), "ms");
    table.row("fjall: p50 of one connection, against Redis", digits(of(&|round| round.latency_ratio)));
    Ok(())
}

/// Each artifact has two transitions, here and in the other systems.
fn prepared_node(folder: &Path, engine: &str) -> Result<Node, String> {
    let node = Start::on(&folder.join(engine)).arguments(&["--engine", engine]).start()?;
    prepare(&node, ARTIFACTS, 2);
    Ok(node)
}

fn posts(node: &Node, connections: u32) -> Found {
    bench(node, "post", &format!("--connections {connections}"))
}

fn batches(node: &Node) -> Found {
    bench(node, "batch", &format!("--connections {BATCH_CONNECTIONS} --lines {BATCH_LINES}"))
}

fn bench(node: &Node, operation: &str, options: &str) -> Found {
    let seconds = TIME.as_secs();
    let bench =
        format!("cluster bench {operation} {options} --max --seconds {seconds} --warmup 0 --artifacts {ARTIFACTS}");
    Found::in_report(&cli::run(&node.url, &Vec::from_iter(bench.split(' '))).json(), operation)
}

/// Appends and syncs as much as a group of posts has, for a while. Returns milliseconds.
fn p999_of_syncs(folder: &Path) -> io::Result<f64> {
    let (mut file, group) = (File::create(folder.join("syncs"))?, vec![1; 32 * BODY_BYTES]);
    let (begun, mut times) = (Instant::now(), Vec::new());
    while begun.elapsed() < TIME {
        let written = Instant::now();
        file.write_all(&group)?;
        file.sync_data()?;
        times.push(written.elapsed());
    }
    times.sort_unstable();
    Ok(times[times.len() * 999 / 1_000].as_secs_f64() * 1_000.0)
}

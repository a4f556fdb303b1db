//! Durable posts at one node, beside Redis with `appendfsync always` on the same disk. Each is loaded by its own generator.

use std::fs::File;
use std::io::{self, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start};

use crate::ledger::free_ports;
use crate::load::Found;
use crate::table::{Table, digits};
use crate::{median, process};

const ROUNDS: usize = 7;
const TIME: Duration = Duration::from_secs(3);

const ARTIFACTS: &str = "100000";

/// About the size of a post.
const VALUE_BYTES: usize = 300;

/// `redis-benchmark` runs for a number of requests. These take about as long as [`TIME`].
const REQUESTS_OF_MANY: u32 = 100_000;
const REQUESTS_OF_ONE: u32 = 10_000;

const P999_MS_MAX: f64 = 20.0;

/// The two take turns, and the ratio of each round counts, as the machine's speed drifts.
pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let redis = Redis::start(folder.path())?;
    let node = Start::on(&folder.path().join("node")).start()?;
    let prepared = cli::run(&node.url, &["bench", "post", "--prepare-only", "--artifacts", ARTIFACTS]);
    assert_eq!(prepared.code, 0, "{prepared:?}");
    table.at_most("most memory with 100,000 artifacts", 150.0, process::resident_max_mib(node.process_id()), "MiB");

    let (mut ratios, mut p999s, mut p999s_of_disk, mut ratios_of_one) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let before = process::processor(node.process_id());
        let ours = posts(&node, 64);
        let micros = process::processor(node.process_id()).saturating_sub(before).as_secs_f64() * 1e6 / ours.items;
        let theirs = redis.sets(64, REQUESTS_OF_MANY)?;
        table.row(
            "64 connections: posts/s, µs of the node's processor for each, sets/s of Redis",
            [ours.per_second, micros, theirs.per_second].map(digits).join(", "),
        );
        ratios.push(ours.per_second / theirs.per_second);
        p999s.push(ours.p999_ms);
        p999s_of_disk.push(p999_of_syncs(folder.path()).map_err(|error| error.to_string())?);
        ratios_of_one.push(posts(&node, 1).p50_ms / redis.sets(1, REQUESTS_OF_ONE)?.p50_ms);
    }
    table.row("most memory after these posts, MiB", digits(process::resident_max_mib(node.process_id())));
    table.at_least("posts of 64 connections, against Redis", 0.7, median(ratios), "");
    let of_disk = median(p999s_of_disk);
    table.row("p99.9 of the disk alone, ms", digits(of_disk));
    table.at_most("p99.9 of these posts", P999_MS_MAX.max(of_disk.ceil()), median(p999s), "ms");
    table.at_most("p50 of one connection, against Redis", 1.3, median(ratios_of_one), "");
    Ok(())
}

fn posts(node: &Node, connections: u32) -> Found {
    let (connections, seconds) = (connections.to_string(), TIME.as_secs().to_string());
    let load =
        ["--max", "--connections", &connections, "--seconds", &seconds, "--warmup", "0", "--artifacts", ARTIFACTS];
    Found::in_report(&cli::run(&node.url, &[&["bench", "post"], &load[..]].concat()).json(), "post")
}

/// Appends and syncs as much as a group of posts has, for a while. Returns milliseconds.
fn p999_of_syncs(folder: &Path) -> io::Result<f64> {
    let (mut file, group) = (File::create(folder.join("syncs"))?, vec![1; 32 * VALUE_BYTES]);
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

struct Redis {
    server: Child,
    port: String,
}

struct Sets {
    per_second: f64,
    p50_ms: f64,
}

impl Redis {
    fn start(folder: &Path) -> Result<Self, String> {
        let port = free_ports(1)[0].to_string();
        let server = Command::new("redis-server")
            .args([
                "--bind",
                "127.0.0.1",
                "--port",
                &port,
                "--appendonly",
                "yes",
                "--appendfsync",
                "always",
                "--save",
                "",
            ])
            .current_dir(folder)
            .stdout(Stdio::null())
            .spawn()
            .map_err(|error| format!("redis-server cannot be started: {error}"))?;
        let redis = Self { server, port };
        until("Redis listens", || TcpStream::connect(format!("127.0.0.1:{}", redis.port)).is_ok());
        Ok(redis)
    }

    fn sets(&self, connections: u32, requests: u32) -> Result<Sets, String> {
        let output = Command::new("redis-benchmark")
            .args(["-h", "127.0.0.1", "-p", &self.port, "-t", "set", "-r", ARTIFACTS, "--csv"])
            .args(["-d", &VALUE_BYTES.to_string(), "-c", &connections.to_string(), "-n", &requests.to_string()])
            .output()
            .map_err(|error| format!("redis-benchmark cannot be started: {error}"))?;
        let table = String::from_utf8_lossy(&output.stdout).replace('"', "");
        let column = |name: &str| {
            let (names, values) = table.trim().split_once('\n')?;
            names.split(',').zip(values.split(',')).find(|(found, _)| *found == name)?.1.parse().ok()
        };
        let figure =
            |name: &str| column(name).ok_or_else(|| format!("redis-benchmark has not reported {name}: {table}"));
        Ok(Sets { per_second: figure("rps")?, p50_ms: figure("p50_latency_ms")? })
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

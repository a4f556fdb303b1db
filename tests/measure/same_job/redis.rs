//! Redis with `appendfsync always`, under `redis-benchmark`.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use plimsoll_tests::cluster::until;
use plimsoll_tests::machine::command;

use super::{ARTIFACTS, BODY_BYTES, CONNECTIONS};
use crate::ledger::free_ports;

/// `redis-benchmark` replaces this with a random number of twelve digits.
const RANDOM: &str = "__rand_int__";

pub(super) struct Redis {
    server: Child,
    port: String,
}

pub(super) struct Figures {
    pub(super) per_second: f64,
    pub(super) p50_ms: f64,
}

impl Redis {
    pub(super) fn start(folder: &Path) -> Result<Self, String> {
        let port = free_ports(1)[0].to_string();
        let server = Command::new("redis-server")
            .args(["--bind", "127.0.0.1", "--port", &port])
            .args(["--appendonly", "yes", "--appendfsync", "always", "--save", ""])
            // A rewrite of its log would go on during the turn of another system.
            .args(["--auto-aof-rewrite-percentage", "0"])
            .current_dir(folder)
            .stdout(Stdio::null())
            .spawn()
            .map_err(|error| format!("redis-server cannot be started: {error}"))?;
        let redis = Self { server, port };
        until("Redis answers", || redis.run("redis-cli", &["PING"]).is_ok_and(|answer| answer == "PONG"));
        redis.posts(CONNECTIONS, 2 * ARTIFACTS)?;
        Ok(redis)
    }

    pub(super) fn posts(&self, connections: u32, requests: u32) -> Result<Figures, String> {
        self.pipelined_posts(connections, 1, requests)
    }

    /// Each connection sends `at_once` posts before it reads their responses.
    pub(super) fn pipelined_posts(&self, connections: u32, at_once: u32, requests: u32) -> Result<Figures, String> {
        let script = self.run("redis-cli", &["SCRIPT", "LOAD", include_str!("post.lua")])?;
        let before = self.feed_length()?;
        // As long as a UUID. Two runs may draw the same numbers.
        let id = format!("{before:012}{RANDOM}{RANDOM}");
        let arguments = [RANDOM, &ARTIFACTS.to_string(), &id, &format!("acme/web/{id}"), &"x".repeat(BODY_BYTES)];
        let command = ["-P", &at_once.to_string(), "-r", "2000000000", "EVALSHA", &script, "0"];
        let figures = self.benchmark(connections, requests, &[command.as_slice(), &arguments].concat())?;
        assert!(self.feed_length()? >= before + requests, "the script has not stored every transition");
        Ok(figures)
    }

    pub(super) fn sets(&self, connections: u32, requests: u32) -> Result<Figures, String> {
        self.benchmark(
            connections,
            requests,
            &["-t", "set", "-r", &ARTIFACTS.to_string(), "-d", &BODY_BYTES.to_string()],
        )
    }

    fn feed_length(&self) -> Result<u32, String> {
        self.run("redis-cli", &["XLEN", "feed"])?.parse().map_err(|error| format!("the length of the feed: {error}"))
    }

    fn benchmark(&self, connections: u32, requests: u32, load: &[&str]) -> Result<Figures, String> {
        let size = ["--csv", "-c", &connections.to_string(), "-n", &requests.to_string()];
        let table = self.run("redis-benchmark", &[&size, load].concat())?.replace('"', "");
        let column = |name: &str| {
            let (names, values) = table.split_once('\n')?;
            names.split(',').zip(values.split(',')).find(|(found, _)| *found == name)?.1.parse().ok()
        };
        let figure =
            |name: &str| column(name).ok_or_else(|| format!("redis-benchmark has not reported {name}: {table}"));
        Ok(Figures { per_second: figure("rps")?, p50_ms: figure("p50_latency_ms")? })
    }

    fn run(&self, client: &str, arguments: &[&str]) -> Result<String, String> {
        command(client, &[&["-h", "127.0.0.1", "-p", &self.port], arguments].concat())
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

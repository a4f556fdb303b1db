//! Starts, restarts and replaces the nodes of a large cluster, as its operator would.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::Duration;

use plimsoll_tests::cli::{self, Run, text};
use plimsoll_tests::cluster::until_every;
use plimsoll_tests::machine::free_address;
use plimsoll_tests::node::{Node, Start, binary};
use tempfile::TempDir;

/// The interval of polls.
pub(super) const LOOK: Duration = Duration::from_millis(200);

const SEEDS: usize = 3;

/// Nodes with one cluster key and the default settings. Consecutive numbers are in different regions.
pub(super) struct Fleet {
    nodes: Vec<Option<Node>>,
    addresses: Vec<Addresses>,
    regions: usize,
    folder: TempDir,
}

struct Addresses {
    http: String,
    peer: String,
}

impl Fleet {
    pub(super) fn new(regions: usize, nodes_per_region: usize) -> Result<Self, String> {
        let size = regions * nodes_per_region;
        let fleet = Self {
            nodes: (0..size).map(|_| None).collect(),
            addresses: (0..size).map(|_| Addresses { http: free_address(), peer: free_address() }).collect(),
            regions,
            // Otherwise all nodes would wait for one disk.
            folder: tempfile::tempdir_in("/dev/shm").map_err(|error| format!("/dev/shm: {error}"))?,
        };
        let made = cli::run(&fleet.urls()[0], &["cluster", "key", "--out", text(&fleet.key_file())]);
        if made.code == 0 { Ok(fleet) } else { Err(made.remarks) }
    }

    pub(super) const fn size(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn node(&self, number: usize) -> &Node {
        self.nodes[number].as_ref().expect("it runs")
    }

    pub(super) fn urls(&self) -> Vec<String> {
        self.addresses.iter().map(|addresses| format!("http://{}", addresses.http)).collect()
    }

    pub(super) fn is_peer_address(&self, address: &str) -> bool {
        self.addresses.iter().any(|addresses| addresses.peer == address)
    }

    /// Runs a command against a node.
    pub(super) fn run(&self, number: usize, arguments: &[&str]) -> Run {
        let mut command = Command::new(binary());
        command.args(arguments).env("PLIMSOLL_URL", &self.node(number).url);
        command.env("PLIMSOLL_CLUSTER_KEY_FILE", self.key_file()).env_remove("PLIMSOLL_TOKEN");
        cli::finish(command, "")
    }

    pub(super) fn start_all(&mut self) -> Result<(), String> {
        let starts = Vec::from_iter((0..self.size()).map(|number| self.start_of(number)));
        let nodes: Result<Vec<Node>, String> = thread::scope(|scope| {
            let threads = Vec::from_iter(starts.into_iter().map(|start| scope.spawn(|| start.start())));
            threads.into_iter().map(|thread| thread.join().expect("starting does not panic")).collect()
        });
        self.nodes = nodes?.into_iter().map(Some).collect();
        Ok(())
    }

    pub(super) fn restart(&mut self, number: usize) -> Result<(), String> {
        let status = self.nodes[number].take().expect("it runs").stop();
        if !status.success() {
            return Err(format!("node {number} has not stopped cleanly: {status}"));
        }
        self.start(number)?;
        self.until_current(number);
        Ok(())
    }

    /// Kills a node, starts an empty one at its addresses, and has the cluster forget the first.
    pub(super) fn replace(&mut self, number: usize) -> Result<(), String> {
        let dead = self.node_id(number);
        self.nodes[number].take().expect("it runs").kill();
        fs::remove_dir_all(self.data_directory(number)).map_err(|error| error.to_string())?;
        self.start(number)?;
        let last = self.size() - 1;
        until_every(LOOK, "the dead node is forgotten", || self.run(last, &["cluster", "forget", &dead]).code == 0);
        // Not before, because reads are stale while a member is dead.
        self.until_current(number);
        Ok(())
    }

    pub(super) fn until_all_current(&self) {
        (0..self.size()).for_each(|number| self.until_current(number));
    }

    pub(super) fn leader(&self) -> Result<usize, String> {
        let status = self.node(0).get("/cluster").json();
        let leader = (0..self.size()).find(|number| status["ledger"]["leader"] == self.node_id(*number).as_str());
        leader.ok_or_else(|| format!("the ledger has no leader: {}", status["ledger"]))
    }

    pub(super) fn staleness_ms(&self, number: usize) -> Option<u64> {
        self.read_header(number, "plimsoll-staleness-ms").parse().ok()
    }

    fn start(&mut self, number: usize) -> Result<(), String> {
        self.nodes[number] = Some(self.start_of(number).start()?);
        Ok(())
    }

    fn until_current(&self, number: usize) {
        until_every(LOOK, "the node is ready and current", || {
            self.node(number).get("/readyz").status == 200
                && self.read_header(number, "plimsoll-freshness") == "current"
        });
    }

    fn read_header(&self, number: usize, name: &str) -> String {
        self.node(number).get("/projections/nothing/cursor").header(name).to_owned()
    }

    fn node_id(&self, number: usize) -> String {
        self.node(number).get("/healthz").json()["node_id"].as_str().unwrap_or_default().to_owned()
    }

    fn start_of(&self, number: usize) -> Start {
        let Addresses { http, peer } = &self.addresses[number];
        let seeds = Vec::from_iter(self.addresses[..SEEDS].iter().map(|seed| seed.peer.as_str()));
        Start::on(&self.data_directory(number))
            .at(http)
            .arguments(&["--region", &format!("region-{:02}", number % self.regions)])
            .arguments(&["--peer-listen", peer, "--seed", &seeds.join(",")])
            .arguments(&["--cluster-key-file", text(&self.key_file())])
    }

    fn key_file(&self) -> PathBuf {
        self.folder.path().join("cluster.key")
    }

    fn data_directory(&self, number: usize) -> PathBuf {
        self.folder.path().join(format!("node-{number}"))
    }
}

//! A cluster on loopback whose nodes are far from each other, and near to their clients. It needs no root.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::Value;

use crate::cli;
use crate::cluster::{BOUND, until};
use crate::machine::free_address;
use crate::node::{Client, Node, Start, binary};
use crate::slow_network::SlowNetwork;

/// How long bytes take from one node to another.
pub const DELAY: Duration = Duration::from_millis(200);

/// See the module. Nodes are numbered from 1, and keep their addresses over restarts. Everything is gone when it is dropped.
#[derive(Debug)]
pub struct DistantNodes {
    program: PathBuf,
    sites: Vec<Site>,
    arguments: Vec<String>,
    network: SlowNetwork,
    folder: tempfile::TempDir,
}

#[derive(Debug)]
struct Site {
    region: Option<&'static str>,
    listen: String,
    peer_listen: String,
    advertise: String,
    node: Mutex<Option<Node>>,
}

impl DistantNodes {
    /// Starts the nodes, each with the extra arguments, and waits until all are connected and ready.
    ///
    /// # Panics
    /// If that does not come about.
    #[must_use]
    pub fn start_all(count: u8, arguments: &[&str]) -> Self {
        Self::start_at(binary(), DELAY, &vec![None; count.into()], arguments)
    }

    /// Starts a node in each of three regions, with this delay in each direction, and waits until all vote in their ledger.
    ///
    /// # Panics
    /// If that does not come about.
    #[must_use]
    pub fn in_three_regions(program: &Path, delay: Duration) -> Self {
        let nodes = Self::start_at(program, delay, &["eu", "us", "ap"].map(Some), &[]);
        nodes.form_ledger();
        until("three vote", || nodes.numbers().all(|number| nodes.status(number)["ledger"]["state"] == "ready"));
        nodes
    }

    fn start_at(program: &Path, delay: Duration, regions: &[Option<&'static str>], arguments: &[&str]) -> Self {
        let mut network = SlowNetwork::new(delay);
        let site = |(number, region)| {
            let peer_listen = free_address();
            let advertise = network.add_site(number, &peer_listen);
            Site { region, listen: free_address(), peer_listen, advertise, node: Mutex::new(None) }
        };
        let sites = (1..).zip(regions.iter().copied()).map(site).collect();
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let nodes = Self {
            program: program.to_owned(),
            sites,
            arguments,
            network,
            folder: tempfile::tempdir().expect("a temporary folder"),
        };
        nodes.numbers().for_each(|number| nodes.start(number));
        nodes.ready();
        nodes
    }

    fn site(&self, number: u8) -> &Site {
        &self.sites[usize::from(number) - 1]
    }

    fn node(&self, number: u8) -> MutexGuard<'_, Option<Node>> {
        self.site(number).node.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The numbers of its nodes.
    pub fn numbers(&self) -> impl Iterator<Item = u8> + use<> {
        (1..).take(self.sites.len())
    }

    /// The numbers of those that were started, and not stopped or killed since.
    pub fn running(&self) -> impl Iterator<Item = u8> + '_ {
        self.numbers().filter(|number| self.node(*number).is_some())
    }

    /// A folder for what a test keeps.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The data directory of a node.
    #[must_use]
    pub fn data(&self, number: u8) -> PathBuf {
        self.folder().join(format!("data-{number}"))
    }

    /// What a node has logged.
    #[must_use]
    pub fn log(&self, number: u8) -> String {
        fs::read_to_string(self.data(number).with_extension("log")).unwrap_or_default()
    }

    /// The network between the nodes. Its sites have their numbers.
    #[must_use]
    pub const fn network(&self) -> &SlowNetwork {
        &self.network
    }

    /// The numbers of three nodes, beginning with the leader of the ledger.
    ///
    /// # Panics
    /// If none leads.
    #[must_use]
    pub fn leader_first(&self) -> [u8; 3] {
        let mut numbers = [1, 2, 3];
        until("a node leads", || {
            numbers.rotate_left(1);
            let status = self.status(numbers[0]);
            status["node_id"].is_string() && status["ledger"]["leader"] == status["node_id"]
        });
        numbers
    }

    /// The URL of a node.
    #[must_use]
    pub fn url(&self, number: u8) -> String {
        format!("http://{}", self.site(number).listen)
    }

    /// The URLs of all nodes.
    #[must_use]
    pub fn urls(&self) -> Vec<String> {
        self.numbers().map(|number| self.url(number)).collect()
    }

    /// A client of a node.
    #[must_use]
    pub fn client(&self, number: u8) -> Client {
        Client::new(&self.url(number), BOUND)
    }

    /// Starts a node, and waits until it listens.
    ///
    /// # Panics
    /// If it does not come up.
    pub fn start(&self, number: u8) {
        let Site { region, listen, peer_listen, advertise, .. } = self.site(number);
        let seeds: Vec<&str> = self.sites.iter().map(|site| site.advertise.as_str()).collect();
        let start = Start::of_program(&self.program, &self.data(number))
            .log_to(&self.data(number).with_extension("log"))
            .arguments(&region.map_or_else(Vec::new, |region| vec!["--region", region]))
            .at(listen)
            .arguments(&["--peer-listen", peer_listen, "--advertise", advertise, "--seed", &seeds.join(",")])
            .arguments(&self.arguments.iter().map(String::as_str).collect::<Vec<_>>());
        let node = start.start().expect("the node comes up");
        *self.node(number) = Some(node);
    }

    /// Kills a node, as `kill -9` does.
    ///
    /// # Panics
    /// If it does not run.
    pub fn kill(&self, number: u8) {
        self.node(number).take().expect("the node runs").kill();
    }

    /// Stops a node as an operator does.
    ///
    /// # Panics
    /// If it does not run, or does not stop well.
    pub fn stop(&self, number: u8) {
        let status = self.node(number).take().expect("the node runs").stop();
        assert!(status.success(), "{status}");
    }

    /// Cuts a node off from the others. Clients still reach it.
    pub fn cut_off(&self, number: u8) {
        self.network.cut_off(number);
    }

    /// Ends all cuts.
    pub fn heal(&self) {
        self.network.heal();
    }

    /// What a node says of its cluster.
    ///
    /// # Panics
    /// If it does not answer.
    #[must_use]
    pub fn status(&self, number: u8) -> Value {
        self.client(number).get("/cluster").expect("the node answers").json()
    }

    /// Waits until every node that runs is ready, and connected to every other.
    ///
    /// # Panics
    /// If that does not come about.
    #[track_caller]
    pub fn ready(&self) {
        let is_ready = |number| {
            let status = self.status(number);
            let members = status["members"].as_array().into_iter().flatten();
            let connected = members.filter(|member| member["connected"] == true && member["last_seen"].is_string());
            connected.count() + 1 == self.running().count() && status["state"] == "ready"
        };
        until("all are connected and ready", || self.running().all(is_ready));
    }

    /// Waits until all nodes that run hold the same facts.
    ///
    /// # Panics
    /// If that does not come about.
    #[track_caller]
    pub fn converged(&self) {
        until("all hold the same", || {
            let digests: Vec<Value> = self.running().map(|number| self.status(number)["digest"].clone()).collect();
            digests.windows(2).all(|pair| pair[0] == pair[1])
        });
    }

    /// Forms the ledger, and waits until every node reads it.
    ///
    /// # Panics
    /// If that does not come about.
    #[track_caller]
    pub fn form_ledger(&self) {
        until("the ledger is formed", || cli::run(&self.url(1), &["cluster", "ledger", "init"]).code == 0);
        let reads = |number| self.client(number).get("/packages").is_ok_and(|answer| answer.status == 200);
        until("all read the ledger", || self.running().all(reads));
    }
}

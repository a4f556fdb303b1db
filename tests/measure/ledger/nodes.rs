//! Three nodes with a ledger on this machine, and what is asked of them.

use std::path::{Path, PathBuf};

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::{Request, StatusCode};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start, TOKEN};
use serde_json::Value;

use super::load::Kind;
use super::{PAYLOAD_BYTES, free_ports};

pub(crate) struct Nodes {
    folder: PathBuf,
    listen: Vec<u16>,
    peers: Vec<u16>,
    running: Vec<Option<Node>>,
}

pub(crate) const DIRECTIVES: Kind = Kind {
    is_http2: false,
    request: |node, number| {
        let body = format!(r#"{{"goal":"{}"}}"#, "x".repeat(PAYLOAD_BYTES));
        request("PUT", &format!("{node}/directives/key-{number}"), body)
    },
    is_done: |status, _| status == StatusCode::CREATED,
};

/// A directive that is read, always the same.
pub(crate) const DIRECTIVE_READS: Kind = Kind {
    is_http2: false,
    request: |node, _| request("GET", &format!("{node}/directives/read"), String::new()),
    is_done: |status, _| status == StatusCode::OK,
};

/// A cursor that is read, always the same.
pub(crate) const CURSOR_READS: Kind = Kind {
    request: |node, _| request("GET", &format!("{node}/projections/read/cursor"), String::new()),
    ..DIRECTIVE_READS
};

fn request(method: &str, url: &str, body: String) -> Request<Full<Bytes>> {
    Request::builder()
        .method(method)
        .uri(url)
        .header("authorization", format!("Bearer {TOKEN}"))
        .header("content-type", "application/json")
        .body(Full::from(body))
        .expect("a request")
}

impl Nodes {
    /// Starts `count` of the three nodes, and forms their ledger.
    pub(crate) fn start(folder: &Path, count: usize) -> Self {
        let ports = free_ports(6);
        let (listen, peers) = (ports[..3].to_vec(), ports[3..].to_vec());
        let mut nodes = Self { folder: folder.to_owned(), listen, peers, running: vec![None, None, None] };
        (0..count).for_each(|number| nodes.start_one(number));
        let formed = || nodes.get(0).send("POST", "/cluster/ledger", &[], &[]).status;
        until("the ledger is formed", || matches!(formed(), 201 | 409));
        nodes.all_vote();
        nodes
    }

    pub(crate) fn start_one(&mut self, number: usize) {
        let address = |port: &u16| format!("127.0.0.1:{port}");
        let seeds: Vec<String> = self.peers.iter().map(address).collect();
        let node = Start::on(&self.folder.join(format!("node-{number}")))
            .at(&address(&self.listen[number]))
            .log_to(&self.folder.join(format!("node-{number}.log")))
            .arguments(&["--peer-listen", &seeds[number], "--seed", &seeds.join(",")])
            .arguments(&["--region", ["eu", "us", "ap"][number]])
            .start();
        self.running[number] = Some(node.expect("the node comes up"));
    }

    pub(crate) fn kill(&mut self, number: usize) {
        self.running[number].take().into_iter().for_each(Node::kill);
    }

    pub(crate) fn get(&self, number: usize) -> &Node {
        self.running[number].as_ref().expect("the node runs")
    }

    fn all(&self) -> impl Iterator<Item = &Node> {
        self.running.iter().flatten()
    }

    pub(crate) fn urls(&self) -> Vec<String> {
        self.all().map(|node| node.url.clone()).collect()
    }

    pub(crate) fn ledger(node: &Node) -> Value {
        node.get("/cluster").json()["ledger"].take()
    }

    /// Waits until all that run take part. Three vote where there are three, otherwise one.
    pub(crate) fn all_vote(&self) {
        let voters = if self.all().count() == 3 { 3 } else { 1 };
        let votes = |node: &Node| {
            let ledger = Self::ledger(node);
            ledger["state"] == "ready" && ledger["voters"].as_array().is_some_and(|all| all.len() >= voters)
        };
        until("all take part in the ledger", || self.all().all(votes));
    }

    /// The number of the node that leads.
    pub(crate) fn leader(&self) -> usize {
        let leader = Self::ledger(self.all().next().expect("a node runs"))["leader"].clone();
        let leads = |node: &Node| node.get("/cluster").json()["node_id"] == leader;
        self.running.iter().position(|node| node.as_ref().is_some_and(leads)).expect("a node leads")
    }
}

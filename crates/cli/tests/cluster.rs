//! The two endpoints, on a cluster of three processes over loopback. `cargo verify` has the tests with real partitions and disks.

#![cfg(test)]

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

const TOKEN: &str = "token-of-the-cluster-test";

/// Far longer than anything takes, also beside a build.
const PATIENCE: Duration = Duration::from_secs(120);

/// A node, which is killed when it is dropped.
struct Node {
    process: Child,
    address: String,
}

impl Node {
    fn start(data: &Path, region: &str, engine: &str, seed: Option<&Self>) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        command
            .env_clear()
            .env("PLIMSOLL_TOKENS", format!("acme:{TOKEN}:read+write+admin"))
            .env("PLIMSOLL_LOG", "error");
        command.args(["serve", "--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0"]);
        command.args(["--region", region, "--engine", engine, "--data-dir"]).arg(data.join(region));
        if let Some(seed) = seed {
            command.args(["--seed", seed.request("GET /cluster", "").1["peer"].as_str().unwrap()]);
        }
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(process.stdout.as_mut().unwrap()).lines().next().expect("it starts").unwrap();
        Self { process, address: line.strip_prefix("serving at http://").unwrap().to_owned() }
    }

    /// Retries while the node is starting or waiting for replication. Returns status and body.
    fn request(&self, line: &str, body: &str) -> (u16, Value) {
        let begun = Instant::now();
        loop {
            let mut stream = TcpStream::connect(&self.address).unwrap();
            let head = format!("{line} HTTP/1.1\r\nhost: node\r\nauthorization: Bearer {TOKEN}\r\nconnection: close");
            let content = format!("content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            write!(stream, "{head}\r\n{content}").unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).unwrap();
            let status = response.split(' ').nth(1).unwrap().parse().unwrap();
            if ![503, 504].contains(&status) {
                return (status, serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap());
            }
            assert!(begun.elapsed() < PATIENCE, "{line}: {response}");
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Returns the status of the response, and the artifact's `committed_version`.
    fn post(&self, transition: &str, status: &str) -> (u16, Value) {
        let body = json!({"artifact_id": "spec", "transition_id": transition, "status": status, "produced_refs": []});
        let (status, mut body) = self.request("POST /projections/transitions", &body.to_string());
        (status, body["committed_version"].take())
    }

    /// The `committed_version` once this node has a transition.
    fn cursor_with(&self, transition: &str) -> Value {
        let (status, mut body) = self.request(&format!("GET /projections/spec/cursor?contains={transition}"), "");
        assert_eq!(status, 200, "{body}");
        body["committed_version"].take()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn any_node_takes_a_transition_and_all_nodes_get_the_same_cursor() {
    let data = tempfile::tempdir().unwrap();
    let eu = Node::start(data.path(), "eu", "fjall", None);
    let us = Node::start(data.path(), "us", "redb", Some(&eu));
    let ap = Node::start(data.path(), "ap", "sled", Some(&eu));

    let (status, first) = eu.post("T-1", "in_review");
    assert_eq!(status, 201);
    assert_eq!([us.cursor_with("T-1"), ap.cursor_with("T-1")], [first.clone(), first.clone()]);
    assert_eq!(ap.post("T-1", "in_review"), (200, first.clone()), "a retry at another node changes nothing");

    // The one node that is left still takes writes, and one that comes back gets them.
    drop((eu, us));
    let (status, second) = ap.post("T-2", "approved");
    assert_eq!(status, 201);
    assert!(second.as_str() > first.as_str(), "{second} is not after {first}");
    let eu = Node::start(data.path(), "eu", "fjall", Some(&ap));
    assert_eq!(eu.cursor_with("T-2"), second);
    assert_eq!(eu.request("GET /projections/spec", "").1["status"], "approved");
}

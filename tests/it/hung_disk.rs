//! A disk that hangs: each request that needs it ends with a problem, and the node goes on by itself when the disk does.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cluster::until;
use plimsoll_tests::disk::Disk;
use plimsoll_tests::machine::not_run;
use plimsoll_tests::node::{Answer, Client, Node, Start, TOKEN};
use plimsoll_tests::trace::transition;
use serde_json::json;

use crate::packages::JSON;

/// Several times what the longest request takes.
const PATIENCE: Duration = Duration::from_secs(120);

const EVENT_STREAM: (&str, &str) = ("accept", "text/event-stream");

/// Opens a stream of events. The result waits for its end.
fn follow(node: &Node, path: &str) -> impl FnOnce() + use<> {
    let mut socket = TcpStream::connect(node.url.trim_start_matches("http://")).unwrap();
    write!(socket, "GET {path} HTTP/1.0\r\nAccept: text/event-stream\r\nAuthorization: Bearer {TOKEN}\r\n\r\n")
        .unwrap();
    let mut lines = BufReader::new(socket).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "HTTP/1.0 200 OK");
    let path = path.to_owned();
    let opened_at = Instant::now();
    move || {
        for _line in lines {
            assert!(opened_at.elapsed() < PATIENCE, "{path} goes on with heartbeats");
        }
    }
}

fn assert_storage_failed(answer: &Answer, detail: &str) {
    assert_eq!((answer.status, answer.problem().as_str()), (503, "storage-failed"), "{answer:?}");
    assert!(answer.text.contains(detail) && !answer.header("retry-after").is_empty(), "{answer:?}");
}

fn comes_over_a_disk_that_hangs(engine: &str) {
    let made = Disk::new(700).map_err(|why| not_run(&format!("a disk that hangs under {engine}"), &why));
    let Ok(disk) = made else { return };
    let node = Start::on(&disk.mount_point().join("data")).arguments(&["--engine", engine]).start().unwrap();
    let client = Client::new(&node.url, PATIENCE);
    let send = |method, path: &str, headers: &[_], body: &[u8]| client.send(method, path, headers, body).unwrap();
    let write_directive = || send("PUT", "/directives/login", &[JSON, ("idempotency-key", "k")], br#"{"goal":"Do."}"#);
    let upload = || node.send("POST", "/uploads", &[JSON], b"{}").header("location").to_owned();
    let send_bytes = |upload: &str| send("PATCH", upload, &[("content-range", "bytes 0-3/4")], b"0123");
    assert_eq!(node.post(&transition("kept", "before", "open", &[])).status, 201);
    until("the ledger takes writes", || !upload().is_empty());
    let (upload, during) = (upload(), transition("new", "during", "open", &[]));
    let streams = [follow(&node, "/projections/changes"), follow(&node, "/events")];

    let frozen = disk.freeze();
    // Alone: behind a write that the ledger cannot apply, it would end before it reaches the disk.
    assert_storage_failed(&send_bytes(&upload), "does not respond");
    thread::scope(|scope| {
        let post = scope.spawn(|| client.post(&during).unwrap());
        let directive = scope.spawn(write_directive);
        let poll = scope.spawn(|| send("GET", "/events?event_type=none", &[("prefer", "wait=50")], b""));
        assert_storage_failed(&post.join().unwrap(), "it is not known whether the write is stored");
        assert_eq!(directive.join().unwrap().problem(), "outcome-unknown");
        assert_storage_failed(&poll.join().unwrap(), "hangs");
    });
    for wait_for_the_end in streams {
        wait_for_the_end();
    }
    assert_storage_failed(&node.send("DELETE", "/projections/kept", &[], b""), "writes are refused");
    assert_storage_failed(&node.send("GET", "/events", &[EVENT_STREAM], b""), "hangs");
    assert_storage_failed(&node.get("/cluster/ledger/verification"), "hangs");
    assert_eq!(node.get("/projections/kept").json()["status"], "open");
    let ready = node.get("/readyz");
    assert_eq!((ready.status, &ready.json()["trouble"]), (503, &json!("the disk of the ledger hangs")));
    assert!(node.get("/metrics").text.contains("\nplimsoll_store_failed 1\n"));

    drop(frozen);
    until("the node is ready", || node.get("/readyz").json()["ready"] == true);
    assert!(matches!(node.post(&during).status, 200 | 201));
    assert_eq!(write_directive().status, 201);
    assert_eq!(send_bytes(&upload).json()["offset"], 4);
    assert!(node.stop().success());
}

#[test]
fn requests_end_while_the_disk_hangs_under_fjall() {
    comes_over_a_disk_that_hangs("fjall");
}

#[test]
fn requests_end_while_the_disk_hangs_under_redb() {
    comes_over_a_disk_that_hangs("redb");
}

#[test]
fn requests_end_while_the_disk_hangs_under_sled() {
    comes_over_a_disk_that_hangs("sled");
}

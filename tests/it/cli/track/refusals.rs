//! What `track` says if a node does not take the time of a transition.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::thread;
use std::time::{SystemTime, UNIX_EPOCH};

use plimsoll_tests::cli::{Run, finish};
use plimsoll_tests::clock::Clock;
use plimsoll_tests::node::{Start, TOKEN, binary};
use serde_json::{Value, json};

use super::project::Project;

fn track_at(url: &str, project: &Project, options: &[&str]) -> Run {
    let mut command = Command::new(binary());
    command.args(["track", "a.md", "--url", url, "--token", TOKEN]).args(options).current_dir(project.root());
    finish(command, "")
}

fn problem(status: u16, name: &str, field: &str) -> Value {
    json!({"type": format!("urn:plimsoll:problem:{name}"), "title": name, "status": status, "detail": name, "field": field})
}

/// Returns the URL of a server that answers a batch with `refusal`, and reads as a release without `occurred_at` does, unless the
/// refusal is that of an upgraded node.
fn refusing_node(refusal: Value) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let mut reader = BufReader::new(&stream);
            let mut lines = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let request = lines.next().unwrap_or_default();
            let (status, body) = match request.split(' ').nth(1).unwrap_or_default() {
                "/projections/transitions/batch" => (200, json!({"status": refusal["status"], "body": refusal})),
                _ if refusal["status"] == 503 => (404, problem(404, "not-projected", "")),
                path if path.contains("retired=") => (400, problem(400, "bad-request", "retired")),
                _ => (404, problem(404, "no-such-route", "")),
            };
            let length = lines.filter_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).last();
            let _ = reader.read_exact(&mut vec![0; length.unwrap_or_default()]);
            let _ = writeln!(stream, "HTTP/1.1 {status} \r\nconnection: close\r\n\r\n{body}");
        }
    });
    url
}

#[test]
fn a_node_of_an_earlier_release_asks_for_an_upgrade() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    let old = refusing_node(problem(422, "invalid-field", "occurred_at"));
    let mixed = refusing_node(problem(503, "upgrade-needed", "occurred_at"));
    for (url, options, code) in [(&old, &[][..], 5), (&old, &["--dry-run"], 5), (&mixed, &[], 3)] {
        let failed = track_at(url, &project, options);
        assert_eq!(failed.code, code, "{failed:?}");
        assert!(failed.remarks.contains("upgrade all nodes of the cluster first"), "{failed:?}");
    }
}

#[test]
fn a_clock_that_is_far_ahead_of_the_node_is_named() {
    let project = Project::new();
    project.commit_at(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs(), &[("a.md", "draft")]);
    let clock = Clock::new(&project.folder.path().join("clock"));
    clock.set(-3_600_000);
    let data = tempfile::tempdir().unwrap();
    let behind = clock.given_to(Start::on(data.path())).start().unwrap();
    let failed = track_at(&behind.url, &project, &[]);
    assert_eq!(failed.code, 5, "{failed:?}");
    assert!(failed.remarks.contains("The clock of this machine is ahead"), "{failed:?}");
}

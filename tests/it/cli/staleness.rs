//! The commands at a node that is cut off or silent.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Child;

use plimsoll_tests::cli::{command, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::TOKEN;
use rusqlite::Connection;
use serde_json::Value;

use super::dev_run::{DEV_TOKEN, Regions};

/// A long-running command whose output goes to a file.
struct Follower {
    process: Child,
    log: PathBuf,
}

impl Follower {
    /// Starts `watch` and `mirror`.
    fn both(url: &str, token: &str, folder: &Path) -> [Self; 2] {
        let file = folder.join("following.db");
        [vec!["artifacts", "watch"], vec!["artifacts", "mirror", "--sqlite", text(&file)]].map(|arguments| {
            let log = folder.join(arguments[1]);
            let mut command = command(url, &arguments);
            let output = File::create(&log).unwrap();
            command.env("PLIMSOLL_TOKEN", token).stdout(output.try_clone().unwrap()).stderr(output);
            Self { process: command.spawn().unwrap(), log }
        })
    }

    fn states(&self) -> Vec<String> {
        states(&fs::read_to_string(&self.log).unwrap())
    }

    fn wait_for(&self, state: &str) {
        until(state, || self.states().last().is_some_and(|last| last == state));
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn states(remarks: &str) -> Vec<String> {
    let values = remarks.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    values.filter_map(|value| value["freshness"]["state"].as_str().map(str::to_owned)).collect()
}

#[test]
fn readers_at_a_cut_off_node_are_warned_and_the_last_set_wins() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(dev.run(ap, &["set", "spec", "draft"]).code, 0);
    until("ap is current", || dev.run(ap, &["list"]).remarks.is_empty());
    let followers = Follower::both(ap, DEV_TOKEN, folder.path());

    dev.order("cut ap");
    assert_eq!(dev.run(eu, &["set", "spec", "approved"]).code, 0);
    followers.iter().for_each(|follower| follower.wait_for("cut_off"));
    let file = folder.path().join("once.db");
    for (arguments, code) in [
        (vec!["list"], 0),
        (vec!["list", "--count"], 0),
        (vec!["get", "spec"], 0),
        (vec!["history", "spec"], 0),
        (vec!["get", "unknown"], 5),
        (vec!["artifacts", "mirror", "--once", "--sqlite", text(&file)], 3),
        (vec!["artifacts", "undelete", "spec"], 3),
        (vec!["artifacts", "undelete", "--since", "1h"], 3),
        (vec!["set", "spec", "draft"], 0),
    ] {
        let result = dev.run(ap, &arguments);
        assert_eq!(result.code, code, "{result:?}");
        assert_eq!(states(&result.remarks), ["cut_off"], "{arguments:?}");
    }

    let written =
        Connection::open(&file).unwrap().query_row("SELECT status FROM artifact_projections", [], |row| row.get(0));
    assert_eq!(written, Ok("draft".to_owned()));

    dev.order("heal");
    until("the last writer wins", || dev.run(eu, &["get", "spec"]).json()["status"] == "draft");
    for follower in &followers {
        follower.wait_for("current");
        assert_eq!(follower.states().iter().filter(|state| *state == "cut_off").count(), 1);
    }
}

#[test]
fn followers_of_a_silent_node_are_warned_once() {
    let (node, _data) = super::node();
    let folder = tempfile::tempdir().unwrap();
    node.signal("STOP");
    let followers = Follower::both(&node.url, TOKEN, folder.path());
    followers.iter().for_each(|follower| follower.wait_for("disconnected"));
    node.signal("CONT");
    followers.iter().for_each(|follower| follower.wait_for("current"));
    until("the mirror has read the list", || fs::read_to_string(&followers[1].log).unwrap().contains("changed"));
    for (signal, state) in [("STOP", "disconnected"), ("CONT", "current")] {
        node.signal(signal);
        followers.iter().for_each(|follower| follower.wait_for(state));
    }
    for follower in &followers {
        assert_eq!(follower.states(), ["disconnected", "current", "disconnected", "current"]);
    }
}

#[test]
fn a_mirror_whose_reads_hang_is_warned() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let [_watch, mirror] = Follower::both(&format!("http://{}", listener.local_addr().unwrap()), TOKEN, folder.path());
    // The two feeds open, and the list gets no response.
    let mut open = Vec::new();
    for connection in listener.incoming().take(3) {
        let mut connection = connection.unwrap();
        let request = BufReader::new(&connection).lines().next().unwrap().unwrap();
        if request.contains("/projections/changes") {
            let heartbeat = r#"{"time":"2026-04-22T18:04:11Z","heartbeat_ms":60000,"elapsed_ms":0,"staleness_max_ms":60000,"freshness":{"state":"current","staleness_ms":0,"regions_missing":[]}}"#;
            let feed = format!(
                "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\nid: p-1\nevent: position\ndata: {heartbeat}\n\n"
            );
            connection.write_all(feed.as_bytes()).unwrap();
        }
        open.push(connection);
    }
    mirror.wait_for("stale");
}

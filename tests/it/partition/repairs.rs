//! Undoing and erasing while members are cut off or down.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use plimsoll_tests::cli::{self, Run, text};
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::node::{BACKUP_TOKEN, TOKEN};
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::ledger::form;
use super::{cluster, retire};

/// No four characters of it come twice, so compression leaves it whole.
const MARKER: &str = "Kd5Wq8ZxT3nVb7YmH2cJf9RgL4sPu6Ae";

/// Their markers are current, replaced, hidden by a deletion, and undone.
const ARTIFACTS: [&str; 4] = ["current", "replaced", "deleted", "undone"];

pub(super) fn run(cluster: &Cluster, number: u8, arguments: &[&str]) -> Run {
    cluster.network.as_client(|| cli::run(&cluster.url(number), arguments))
}

#[track_caller]
pub(super) fn succeed(cluster: &Cluster, number: u8, arguments: &[&str]) -> String {
    let run = run(cluster, number, arguments);
    assert_eq!(run.code, 0, "{run:?}");
    run.answers
}

#[track_caller]
fn accept(cluster: &Cluster, number: u8, post: &Value) {
    until("the node takes a post", || cluster.post(number, post).status < 300);
}

fn leak(artifact: &str) -> Value {
    let mut post = transition(artifact, &format!("leak-{artifact}"), "draft", &[]);
    post["title"] = format!("Password {MARKER}").into();
    post["url"] = format!("https://docs.example/?key={MARKER}").into();
    post["attributes"] = json!({"keys": ["old", MARKER], "owner": "ann"});
    post
}

fn has_marker(path: &Path) -> bool {
    Command::new("grep").args(["-rqsF", MARKER]).arg(path).status().unwrap().success()
}

/// Every read of the OpenAPI document that needs no other name than that of an artifact, with each parameter that shows more.
fn reads(cluster: &Cluster, number: u8) -> Vec<String> {
    let document = cluster.get(number, "/openapi.json");
    let mut reads = Vec::new();
    for (route, item) in document["paths"].as_object().unwrap() {
        let is_stream = item["get"]["responses"]["200"]["content"].get("text/event-stream").is_some();
        if item["get"].is_null() || is_stream || route == "/client" || route.replace("{artifact_id}", "").contains('{')
        {
            continue;
        }
        let parameters = item["get"]["parameters"].as_array().cloned().unwrap_or_default();
        let queries = parameters.iter().filter_map(|parameter| match parameter["name"].as_str()? {
            name @ ("retired" | "hidden" | "undone") => Some(format!("?{name}=true")),
            "as_of" => Some("?as_of=2100-01-01T00:00:00Z".to_owned()),
            "since" => Some("?since=2001-01-01T00:00:00Z".to_owned()),
            _ => None,
        });
        for query in queries.chain([String::new()]) {
            reads.extend(ARTIFACTS.map(|artifact| route.replace("{artifact_id}", artifact) + &query));
        }
    }
    Vec::from_iter(BTreeSet::from_iter(reads))
}

/// The events of the change feed after a position, up to that of the artifact `current`.
fn changes(cluster: &Cluster, number: u8, position: &str) -> String {
    let address = cluster.url(number).replace("http://", "");
    let mut stream = cluster.network.as_client(|| TcpStream::connect(&address)).unwrap();
    stream.set_read_timeout(Some(BOUND)).unwrap();
    let head = format!("host: {address}\r\nauthorization: Bearer {TOKEN}\r\nlast-event-id: {position}");
    write!(stream, "GET /projections/changes HTTP/1.1\r\n{head}\r\n\r\n").unwrap();
    let mut events = String::new();
    for line in BufReader::new(stream).lines() {
        events += &line.unwrap();
        if events.contains(r#""artifact_id":"current""#) {
            break;
        }
    }
    events
}

/// The places where a node shows or keeps the marker. Its mirror and its folder of backups are those of the previous search.
fn search(cluster: &Cluster, number: u8, position: &str) -> BTreeSet<String> {
    let client = cluster.client(number, BOUND);
    let mut texts = Vec::new();
    for path in reads(cluster, number) {
        texts.push((cluster.network.as_client(|| client.get(&path)).unwrap().text, path));
    }
    texts.push((changes(cluster, number, position), "the change feed".to_owned()));
    texts.push((succeed(cluster, number, &["artifacts", "log"]), "the log of writes".to_owned()));
    texts.push((cluster.log(number), "the node's log".to_owned()));

    let folder = |name: &str| cluster.folder().join(format!("{name}-{number}"));
    let (mirror, backups, restored) = (folder("mirror"), folder("backups"), folder("restored"));
    fs::create_dir_all(&mirror).unwrap();
    succeed(cluster, number, &["artifacts", "mirror", "--once", "--sqlite", text(&mirror.join("statuses.db"))]);
    succeed(cluster, number, &["--token", BACKUP_TOKEN, "backup", text(&backups), "--keep", "1"]);
    drop(fs::remove_dir_all(&restored));
    succeed(cluster, number, &["restore", text(&backups), "--data-dir", text(&restored)]);
    let export = folder("export");
    drop(fs::remove_dir_all(&export));
    succeed(cluster, number, &["artifacts", "export", text(&export), "--data-dir", text(&restored)]);
    let files = [
        (export, "an export"),
        (mirror, "the mirror"),
        (backups, "the backup"),
        (restored, "the restored backup"),
        (cluster.data(number), "the data directory"),
    ];
    let in_files = files.into_iter().filter(|(path, _)| has_marker(path)).map(|(_, name)| name.to_owned());
    texts.into_iter().filter(|(text, _)| text.contains(MARKER)).map(|(_, name)| name).chain(in_files).collect()
}

#[test]
fn an_erased_value_is_nowhere_even_if_a_member_was_down() {
    let Some(cluster) = cluster("an erasure while a member is down", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    cluster.ready();
    // A backup needs the ledger.
    form(&cluster);
    let position_at = |number| cluster.get(number, "/writes/feed")["position"].as_str().unwrap().to_owned();
    let positions = Vec::from_iter(cluster.numbers().map(position_at));
    for artifact in ARTIFACTS {
        accept(&cluster, 1, &leak(artifact));
    }
    let mut replacement = transition("replaced", "replacement", "done", &[]);
    replacement["title"] = "Harmless".into();
    accept(&cluster, 1, &replacement);
    retire(&cluster, 1, "deleted");
    succeed(&cluster, 1, &["artifacts", "undo", "--artifact", "undone", "--yes"]);
    cluster.converged();
    let found = search(&cluster, 3, &positions[2]);
    for place in [
        "/projections",
        "/projections/deleted/transitions?retired=true",
        "/projections/undone/transitions?undone=true",
        "/writes/feed?since=2001-01-01T00:00:00Z",
        "the change feed",
        "an export",
        "the log of writes",
        "the mirror",
        "the restored backup",
        "the data directory",
    ] {
        assert!(found.contains(place), "the search must be able to find the marker in {place}: {found:?}");
    }

    cluster.stop(3);
    let file = cluster.folder().join("marker.txt");
    fs::write(&file, format!("{MARKER}\n")).unwrap();
    let erased = run(&cluster, 2, &["artifacts", "erase", "--containing-file", text(&file), "--yes"]);
    assert!(erased.code == 3 && erased.remarks.contains("ap"), "{erased:?}");
    cluster.start(3);
    for (number, artifact) in [3, 3, 1, 2].into_iter().zip(ARTIFACTS) {
        accept(&cluster, number, &leak(artifact));
    }
    cluster.met();
    cluster.converged();
    succeed(&cluster, 1, &["cluster", "compact"]);
    for (number, position) in cluster.numbers().zip(&positions) {
        assert_eq!(search(&cluster, number, position), BTreeSet::new(), "node {number}");
        assert_eq!(cluster.get(number, "/projections/current")["attributes"], json!({"owner": "ann"}));
    }
}

#[test]
fn an_undo_during_a_partition_keeps_good_writes_of_both_sides_and_is_finished_after_the_heal() {
    let Some(cluster) = cluster("an undo during a partition", &["eu", "eu", "ap"], &[]) else { return };
    cluster.start_all();
    cluster.ready();
    let undo = |number| run(&cluster, number, &["artifacts", "undo", "--transition", "bad", "--yes"]);
    let post = |number, artifact, id, status| accept(&cluster, number, &transition(artifact, id, status, &[]));
    for artifact in ["near", "far"] {
        post(1, artifact, artifact, "draft");
    }
    cluster.converged();
    cluster.network.cut_off(&[3]);
    // The good write is earlier than the bad one, and reaches its node only after the undo. The job uses one id on both sides.
    post(3, "near", "good", "approved");
    post(2, "near", "bad", "rejected");
    post(3, "far", "bad", "rejected");
    let status = |number, artifact: &str| cluster.get(number, &format!("/projections/{artifact}"))["status"].clone();
    let during = undo(1);
    assert!(during.code == 3 && during.remarks.contains("ap"), "{during:?}");
    assert_eq!(status(1, "near"), "draft");

    cluster.network.mend();
    cluster.met();
    cluster.converged();
    for number in cluster.numbers() {
        assert_eq!([status(number, "near"), status(number, "far")], ["approved", "rejected"]);
    }
    let after = undo(2).json();
    assert_eq!([&after["changed"], &after["unchanged"]], [1, 1]);
    cluster.converged();
    for artifact in ["near", "far"] {
        let shown =
            Vec::from_iter(cluster.numbers().map(|number| cluster.get(number, &format!("/projections/{artifact}"))));
        assert!(shown.iter().all(|projection| *projection == shown[0]), "{shown:?}");
    }
    assert_eq!(status(3, "far"), "draft");
}

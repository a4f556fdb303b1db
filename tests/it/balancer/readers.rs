//! The mirror, `watch` and the Rust client follow through the balancer, while nodes are killed, cut off and restarted.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use plimsoll_client::{ChangesQuery, ListQuery, PageQuery, is_older};
use plimsoll_tests::cli::{Background, command, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::distant_nodes::DistantNodes;
use plimsoll_tests::node::Client;
use rusqlite::Connection;
use serde_json::{Value, json};

use super::balanced;

/// Artifacts that are written once, before the readers begin. No reader may be told of them again.
const RESTING: u64 = 50;

/// How many writes are accepted between two faults.
const WRITES_PER_STEP: u64 = 12;

/// How long the library waits for a read. The node of its event may be gone.
const READ_PATIENCE: Duration = Duration::from_millis(200);

/// The version of each artifact that a reader takes for projected.
type Versions = BTreeMap<String, String>;

/// A write for a number. Each artifact gets a few in a row and then rests, so no later write hides a missed change.
fn write(client: &Client, number: u64) -> bool {
    let artifact = format!("busy-{}", number / 3);
    let mut transition = json!({"artifact_id": artifact, "transition_id": format!("t-{number}"), "status": format!("s-{number}"), "produced_refs": []});
    if number % 3 == 1 {
        transition["occurred_at"] = json!("2001-01-01T00:00:00Z");
        transition["produced_refs"] = json!([{"kind": "pending", "target_repo": "acme/web", "idempotency_key": "k"}]);
    }
    let answer = match number % 9 {
        8 => client.send("DELETE", &format!("/projections/busy-{}", (number / 3).saturating_sub(3)), &[], b""),
        _ => client.post(&transition),
    };
    answer.is_ok_and(|answer| answer.status < 300)
}

fn listed(nodes: &DistantNodes) -> Versions {
    let page = nodes.client(1).get("/projections?prefix=busy-&limit=1000").unwrap().json();
    assert_eq!(page["next"], Value::Null);
    let text = |item: &Value, field: &str| item[field].as_str().unwrap().to_owned();
    page["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| (text(item, "artifact_id"), text(item, "committed_version")))
        .collect()
}

fn mirrored(file: &Path) -> Versions {
    let select = "SELECT artifact_id, committed_version FROM artifact_projections WHERE status IS NOT NULL AND artifact_id LIKE 'busy-%'";
    let connection = Connection::open(file).unwrap();
    let mut rows = connection.prepare(select).unwrap();
    rows.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap().map(Result::unwrap).collect()
}

/// Collects the lines of `watch`.
fn watch(url: &str, from: &str) -> (Background, Arc<Mutex<Vec<Value>>>) {
    let (mut watch, lines) = (Background::start(command(url, &["artifacts", "watch", "--from", from])), Arc::default());
    let (output, collected): (_, Arc<Mutex<Vec<Value>>>) = (watch.take_lines(), Arc::clone(&lines));
    thread::spawn(move || output.for_each(|line| collected.lock().unwrap().push(serde_json::from_str(&line).unwrap())));
    (watch, lines)
}

/// The last line of each artifact counts.
fn watched(lines: &[Value]) -> Versions {
    let mut versions = Versions::new();
    for line in lines {
        let artifact = line["artifact_id"].as_str().expect("no line tells of a gap");
        match line["committed_version"].as_str() {
            Some(version) => versions.insert(artifact.to_owned(), version.to_owned()),
            None => versions.remove(artifact),
        };
    }
    versions
}

/// Reads each artifact that the feed names, as a program with the Rust client would.
async fn follow_with_the_library(url: &str, has_begun: &AtomicBool, versions: &Mutex<Versions>) {
    let client = plimsoll_client::Client::builder(url).token(plimsoll_tests::node::TOKEN).build().unwrap();
    let mut changes = client.changes(ChangesQuery { prefix: "busy-".to_owned(), position: None });
    changes.begin().await.unwrap();
    let mut busy = ListQuery::default();
    busy.prefix = Some("busy-".to_owned());
    assert_eq!(changes.reader().list(&busy, &PageQuery::default()).await.unwrap().items, []);
    has_begun.store(true, Ordering::SeqCst);
    loop {
        let event = match changes.next().await {
            Ok(event) => event,
            Err(error) => {
                assert!(error.is_transient(), "{error}");
                continue;
            }
        };
        let (artifact, told) = (event.change.artifact_id, event.change.committed_version);
        let reader = client.at_least(&event.position);
        if let (Ok(read), Some(told)) = (tokio::time::timeout(READ_PATIENCE, reader.projection(&artifact)).await, &told)
        {
            let version =
                read.as_ref().map_or_else(|error| error.retired_version(), |read| Some(&read.committed_version));
            let is_transient = read.as_ref().is_err_and(plimsoll_client::Error::is_transient);
            assert!(is_transient || version.is_some_and(|version| !is_older(version, told)), "{told}: {read:?}");
        }
        match told {
            Some(version) => versions.lock().unwrap().insert(artifact, version),
            None => versions.lock().unwrap().remove(&artifact),
        };
    }
}

/// Each node is killed, cut off and restarted. So each reader loses its node at least twice.
fn break_each_node(nodes: &DistantNodes, written: &AtomicU64) {
    let more_writes = || {
        let goal = written.load(Ordering::SeqCst) + WRITES_PER_STEP;
        until("more is written", || written.load(Ordering::SeqCst) >= goal);
    };
    for number in nodes.numbers() {
        // It dies with writes that no other node has.
        nodes.cut_off(number);
        more_writes();
        nodes.kill(number);
        nodes.heal();
        more_writes();
        nodes.start(number);
        nodes.ready();
    }
    for number in nodes.numbers() {
        more_writes();
        nodes.stop(number);
        nodes.start(number);
        nodes.ready();
    }
}

#[test]
fn readers_end_equal_to_the_list_after_kills_partitions_and_a_rolling_restart_without_listing_again() {
    let Some((nodes, balancer)) = balanced("readers behind a load balancer", &[]) else { return };
    for number in 0..RESTING {
        let id = format!("resting-{number}");
        let transition = json!({"artifact_id": id, "transition_id": id, "status": "open", "produced_refs": []});
        assert_eq!(nodes.client(1).post(&transition).unwrap().status, 201);
    }
    let from = super::positions::closed_position(&nodes, 1);
    nodes.numbers().for_each(|number| drop(super::positions::closed_position(&nodes, number)));
    let file = nodes.folder().join("mirror.db");
    let mut mirror = Background::start(command(&balancer.url, &["artifacts", "mirror", "--sqlite", text(&file)]));
    assert_eq!(serde_json::from_str::<Value>(&mirror.line().unwrap()).unwrap(), json!({"changed": RESTING}));
    let (mut watch, lines) = watch(&balancer.url, &from);
    let (has_begun, read, written) = (Arc::new(AtomicBool::new(false)), Arc::new(Mutex::default()), AtomicU64::new(0));
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (url, begun, versions) = (balancer.url.clone(), Arc::clone(&has_begun), Arc::clone(&read));
    let library = runtime.spawn(async move { follow_with_the_library(&url, &begun, &versions).await });
    until("the library follows", || has_begun.load(Ordering::SeqCst));

    thread::scope(|scope| {
        let faults = scope.spawn(|| break_each_node(&nodes, &written));
        let client = Client::new(&balancer.url, Duration::from_secs(10));
        for number in (0..).take_while(|_| !faults.is_finished()) {
            written.fetch_add(write(&client, number).into(), Ordering::SeqCst);
            thread::sleep(Duration::from_millis(100));
        }
    });

    nodes.converged();
    let expected = listed(&nodes);
    until("the mirror is equal to the list", || mirror.has_ended() || mirrored(&file) == expected);
    until("watch is equal to the list", || watch.has_ended() || watched(&lines.lock().unwrap()) == expected);
    until("the library is equal to the list", || library.is_finished() || *read.lock().unwrap() == expected);
    assert_eq!([mirror.has_ended(), watch.has_ended(), library.is_finished()], [false; 3]);
    let requests = balancer.requests();
    let count = |part: &str| requests.iter().filter(|request| request.contains(part)).count();
    assert_eq!((count("GET /projections?"), count(" 410 ")), (2, 0), "one list each for the mirror and the library");
    assert_eq!(count("/resting-"), 0, "the mirror has them from the list, and never reads them again");
    assert!(count("GET /projections/changes") >= 6, "the readers have changed nodes");
}

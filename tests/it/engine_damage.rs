//! A disk that changes a bit in the files of a storage engine.

use std::fs;
use std::time::Duration;

use data_encoding::HEXLOWER;
use plimsoll_storage::directory::Directory;
use plimsoll_storage::engine::{Batch, Direction, EngineOptions, KeyRange, Table};
use plimsoll_tests::cluster::{BOUND, until};
use plimsoll_tests::distant_nodes::DistantNodes;
use plimsoll_tests::node::{Client, Start, binary};
use plimsoll_tests::trace::{noise, transition};
use plimsoll_tests::{bit_flips, cli};
use serde_json::json;

use crate::packages::{JSON, node};

/// Enough to fill the engine's memory tables.
const DIRECTIVES: u64 = 300;

fn put(node: &Client, number: u64, headers: &[(&str, &str)]) -> u16 {
    let body = json!({"goal": HEXLOWER.encode(&noise(number, 15_000))}).to_string();
    node.send("PUT", &format!("/directives/d{number}"), &[&[JSON], headers].concat(), body.as_bytes()).unwrap().status
}

fn fill(node: &Client) {
    (0..DIRECTIVES).for_each(|number| until("it is written", || put(node, number, &[]) < 500));
}

fn unreadable(node: &Client) -> Option<u64> {
    (0..DIRECTIVES).find(|number| node.get(&format!("/directives/d{number}")).unwrap().status != 200)
}

/// Whether the node reports damage. Its probe, its metric and `plimsoll status` have to agree.
fn reports(url: &str, advice: &str) -> bool {
    let node = Client::new(url, BOUND);
    let readiness = node.get("/readyz").unwrap();
    let is_reported = readiness.text.contains(advice);
    assert!(!is_reported || readiness.json()["ready"] == false, "{readiness:?}");
    assert!(
        node.get("/metrics").unwrap().text.contains(&format!("\nplimsoll_data_damaged {}\n", u8::from(is_reported)))
    );
    let status = format!("{:?}", cli::run(url, &["status"]));
    assert_eq!(status.contains(advice), is_reported, "{status}");
    is_reported
}

const OF_LEDGER: &str = "copy of the ledger is damaged";

#[test]
fn a_damaged_leader_reports_it_and_leaves_the_lead_to_others_until_it_is_repaired() {
    let nodes = DistantNodes::in_three_regions(binary(), Duration::ZERO);
    fill(&nodes.client(1));
    let [damaged, sound, _] = nodes.leader_first();
    let reporting = || Vec::from_iter(nodes.numbers().filter(|number| reports(&nodes.url(*number), OF_LEDGER)));
    assert!(reporting().is_empty());
    let ledger = nodes.data(damaged).join("ledger");
    bit_flips::in_tables(&ledger);
    let directive = unreadable(&nodes.client(damaged)).expect("a read meets the damage");
    until("the others write the damaged directive", || {
        put(&nodes.client(sound), directive, &[("if-match", "*")]) == 200
    });
    assert_ne!(nodes.leader_first()[0], damaged);
    assert_eq!(reporting(), [damaged]);
    assert_eq!(nodes.log(damaged).matches(OF_LEDGER).count(), 1);

    nodes.kill(damaged);
    nodes.start(damaged);
    assert_eq!(reporting(), [damaged], "a restart is no repair");

    nodes.stop(damaged);
    fs::remove_dir_all(ledger).unwrap();
    nodes.start(damaged);
    until("it has fetched the ledger", || unreadable(&nodes.client(damaged)).is_none());
    assert!(reporting().is_empty());
}

#[test]
fn a_damaged_node_that_runs_alone_still_takes_other_writes() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let client = Client::new(&node.url, BOUND);
    fill(&client);
    bit_flips::in_tables(&folder.path().join("data/ledger"));
    assert!(unreadable(&client).is_some() && reports(&node.url, OF_LEDGER));
    assert_eq!(put(&client, DIRECTIVES, &[]), 201);
    assert_eq!(node.post(&transition("spec", "t-1", "open", &[])).status, 201);
}

#[test]
fn damaged_statuses_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let node = node(folder.path());
    for batch in 0..30_u64 {
        let line = |number| {
            let mut line = transition(&format!("spec-{batch}-{number}"), &format!("t-{batch}-{number}"), "open", &[]);
            line["title"] = HEXLOWER.encode(&noise(batch * 1_000 + number, 90)).into();
            line.to_string() + "\n"
        };
        assert_eq!(node.post_batch(&(0..1_000).map(line).collect::<String>()).status, 200);
    }
    assert!(!bit_flips::tables(&data).is_empty());
    let advice = "store of statuses is damaged";
    assert!(!reports(&node.url, advice));
    bit_flips::in_tables(&data);
    let mut paths =
        (0..30_000).step_by(5).map(|number| format!("/projections/spec-{}-{}", number / 1_000, number % 1_000));
    assert!(paths.any(|path| node.get(&format!("{path}/transitions")).status == 503), "a read meets the damage");
    assert!(reports(&node.url, advice));
}

#[test]
fn a_ledger_whose_voters_are_all_damaged_elects_one_and_moves_on_to_the_first_sound_one() {
    let nodes = DistantNodes::in_three_regions(binary(), Duration::ZERO);
    let note = |number| nodes.data(number).join("DAMAGED");
    nodes.numbers().for_each(|number| nodes.kill(number));
    for number in nodes.numbers() {
        fs::write(note(number), "found by an earlier process").unwrap();
        nodes.start(number);
    }
    until("the ledger takes a write", || put(&nodes.client(1), 0, &[]) < 500);
    let [_, sound, _] = nodes.leader_first();
    nodes.kill(sound);
    fs::remove_file(note(sound)).unwrap();
    nodes.start(sound);
    until("the sound node leads", || nodes.leader_first()[0] == sound);
}

/// A row that was damaged before it was written has a valid checksum.
#[test]
fn a_row_that_cannot_be_decoded_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let start = || Start::on(folder.path()).arguments(&["--engine", "redb"]).start().unwrap();
    let node = start();
    let body = br#"{"title":"a needle","goal":"text"}"#;
    until("it is written", || node.send("PUT", "/directives/spec", &[JSON], body).status < 500);
    assert!(node.stop().success());
    let (directory, _) = Directory::open(folder.path(), None, EngineOptions { cache_bytes: 1 << 20 }).unwrap();
    let engine = directory.open_ledger().unwrap();
    let mut batch = Batch::default();
    for (key, mut value) in engine.scan(Table::LedgerState, KeyRange::prefix(&[]), Direction::Forward).flatten() {
        if let Some(offset) = value.windows(8).position(|window| window == b"a needle") {
            value[offset] ^= 0x80;
            batch.put(Table::LedgerState, key, value);
        }
    }
    engine.commit(batch).and_then(|()| engine.sync()).unwrap();
    drop((engine, directory));
    let node = start();
    until("a read meets the row", || node.get("/directives/spec").text.contains("storage-failed"));
    assert!(reports(&node.url, OF_LEDGER));
}

//! Data directories of other versions.
//!
//! `tests/golden/data-directory/format-1-redb` was written by the last version of format 1: the first 100
//! transitions of the real trace, as tenant `acme`. `format-4-<engine>` was written by 0.1.1: the same, an artifact
//! with more refs and more history than its head holds, and one that was retired; `answers.json` is what it answered. Each file
//! stands without the zeroes it ends in; `lengths` tells how long it was, and names empty folders with a dash. `ledger-1-<engine>` is the
//! first format of the ledger, as a node alone wrote it: directives of both lengths, one of them retired, and pull requests in each state.
//! `queues-1-fjall` was written by 0.1.3: a queue with a skipped, a green, a flaky and a red commit. `format-8-redb` was written by 0.1.9:
//! repeated statuses, an undone and an erased transition, a deleted artifact, and one that was deleted twice, with the second deletion undone.
//! `format-9-redb` was written by 0.2.0: a repeated status, an undone transition, a deleted artifact, and one that came back.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};

use plimsoll_domain::projection::Token;
use plimsoll_tests::machine::command;
use plimsoll_tests::node::{Node, Start};
use plimsoll_tests::trunk::Trunk;
use plimsoll_tests::{root, trace};
use serde_json::{Value, json};

fn golden(name: &str) -> PathBuf {
    root().join("tests/golden/data-directory").join(name)
}

fn lay_out(name: &str, data: &Path) {
    let golden = golden(name);
    let lengths = fs::read_to_string(golden.join("lengths")).unwrap();
    for line in lengths.lines() {
        let (length, name) = line.split_once(' ').unwrap();
        let to = data.join(name);
        if length == "-" {
            fs::create_dir_all(to).unwrap();
            continue;
        }
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(golden.join("files").join(name), &to).unwrap();
        OpenOptions::new().write(true).open(&to).unwrap().set_len(length.parse().unwrap()).unwrap();
    }
}

fn readiness(node: &Node) -> (u16, String) {
    let answer = node.get("/readyz");
    let reason = answer.json()["reason"].as_str().unwrap_or_default().replace("urn:plimsoll:problem:", "");
    (answer.status, reason)
}

#[test]
fn format_1_is_refused_with_the_way_out() {
    let data = tempfile::tempdir().unwrap();
    lay_out("format-1-redb", data.path());
    let said = Start::on(data.path()).start().expect_err("the format is too old");
    assert!(said.contains("`plimsoll migrate` of release 0.1.2"), "{said}");
}

/// A projection without the field that came after the golden answers. An old store must give that field too.
fn as_released(mut projection: Value) -> Value {
    let since = projection.as_object_mut().unwrap().remove("since").unwrap();
    assert!(since.as_str() <= projection["updated_at"].as_str() && since.is_string());
    projection
}

/// Checks a projection against the answer of an earlier release. The digest of its version is the same unless its status is repeated.
fn assert_as_released(node: &Node, artifact: &str, answer: &Value) {
    let path = format!("/projections/{}", artifact.replace('/', "%2F"));
    let mut now = as_released(node.get(&path).json());
    let history = node.get(&format!("{path}/transitions?limit=2")).json();
    let is_repeated = history["items"][0]["status"] == history["items"][1]["status"];
    let [version, released] = [&now, answer].map(|of| Token::parse(of["committed_version"].as_str().unwrap()).unwrap());
    assert_eq!((version.stamp, version.digest != released.digest), (released.stamp, is_repeated), "{artifact}");
    now["committed_version"] = answer["committed_version"].clone();
    assert_eq!(now, *answer, "{artifact}");
}

/// `plimsoll migrate` of 0.1.2 has brought `format-1-redb` to format 4, which leaves the old records in place. `answer.json` is from
/// that release too.
#[test]
fn a_directory_migrated_by_a_release_is_intact_and_writable() {
    let (name, data) = ("format-1-migrated-redb", tempfile::tempdir().unwrap());
    lay_out(name, data.path());
    let answer: Value = serde_json::from_slice(&fs::read(golden(name).join("answer.json")).unwrap()).unwrap();
    let node = Start::on(data.path()).start().unwrap();
    assert_as_released(&node, "submitqueue/misc", &answer);
    let trace = trace::real();
    assert_eq!(node.post(&trace[99]).status, 200, "a retry is recognised");
    assert_eq!(node.post(&trace[100]).status, 201);
}

fn format_4_is_whole_and_goes_on(engine: &str) {
    let (name, data) = (format!("format-4-{engine}"), tempfile::tempdir().unwrap());
    lay_out(&name, data.path());
    let answers = fs::read(golden(&name).join("answers.json")).unwrap();
    let answers: BTreeMap<String, Value> = serde_json::from_slice(&answers).unwrap();
    let trace = trace::real();
    for start in 0..2 {
        let node = Start::on(data.path()).start().unwrap();
        assert_eq!(readiness(&node), (200, String::new()));
        for (artifact, answer) in &answers {
            assert_as_released(&node, artifact, answer);
        }
        assert_eq!(node.get("/projections/retired").status, 404);
        assert_eq!(node.post(&trace[99]).status, 200, "it is known");
        assert_eq!(node.post(&trace::transition("new", &format!("new-{start}"), "x", &[])).status, 201);
        assert!(node.stop().success());
    }
}

#[test]
fn format_4_under_fjall_is_intact_and_writable() {
    format_4_is_whole_and_goes_on("fjall");
}

#[test]
fn format_4_under_redb_is_intact_and_writable() {
    format_4_is_whole_and_goes_on("redb");
}

#[test]
fn format_4_under_sled_is_intact_and_writable() {
    format_4_is_whole_and_goes_on("sled");
}

#[test]
fn format_8_changes_only_in_the_ages_of_repeated_statuses_and_keeps_its_repairs() {
    let (name, data) = ("format-8-redb", tempfile::tempdir().unwrap());
    lay_out(name, data.path());
    let answers = fs::read(golden(name).join("answers.json")).unwrap();
    let mut answers: BTreeMap<String, Value> = serde_json::from_slice(&answers).unwrap();
    let mut released = answers.remove("repeated").unwrap();
    let node = Start::on(data.path()).start().unwrap();
    for (artifact, answer) in &answers {
        assert_eq!(node.get(&format!("/projections/{artifact}")).json(), *answer);
    }
    assert_eq!(node.get("/projections/deleted").status, 404);
    let repeated = node.get("/projections/repeated").json();
    assert_ne!(repeated["committed_version"], released["committed_version"]);
    released["committed_version"] = repeated["committed_version"].clone();
    released["since"] = "2026-03-03T00:00:00.000000000+00:00".into();
    assert_eq!(repeated, released);

    let redo = json!({"selection": {"transition_id": "c-3"}}).to_string();
    let redone = node.send("POST", "/writes/redo", &[("content-type", "application/json")], redo.as_bytes());
    assert_eq!(redone.json()["changed"], 1);
    assert_eq!(node.get("/projections/changed").json()["status"], "bad");
}

#[test]
fn format_9_keeps_every_version_and_its_writes_are_never_lost_decisions() {
    let (name, data) = ("format-9-redb", tempfile::tempdir().unwrap());
    lay_out(name, data.path());
    let answers = fs::read(golden(name).join("answers.json")).unwrap();
    let answers: BTreeMap<String, Value> = serde_json::from_slice(&answers).unwrap();
    let node = Start::on(data.path()).start().unwrap();
    assert_eq!(node.get("/projections/deleted").status, 404);
    for (artifact, answer) in &answers {
        assert_eq!(node.get(&format!("/projections/{artifact}")).json(), *answer);
        let next = json!({"artifact_id": artifact, "transition_id": artifact, "status": "next", "by_person": true});
        assert_eq!(node.post(&next).status, 201);
    }
    assert_eq!(node.get("/conflicts").json()["items"], json!([]));

    let undo = json!({"selection": {"transition_id": "changed"}}).to_string();
    let undone = node.send("POST", "/writes/undo", &[("content-type", "application/json")], undo.as_bytes());
    assert_eq!(undone.json()["changed"], 1);
    assert_eq!(node.get("/projections/changed").json()["status"], answers["changed"]["status"]);
}

#[test]
fn only_the_first_start_on_an_earlier_format_logs_that_the_format_has_changed() {
    let [new, earlier] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    lay_out("format-4-fjall", earlier.path());
    let logs_it = |data: &Path| {
        let log = tempfile::NamedTempFile::new().unwrap();
        assert!(Start::on(data).log_to(log.path()).start().unwrap().stop().success());
        fs::read_to_string(log.path()).unwrap().contains("the data directory now has format")
    };
    assert_eq!([new.path(), earlier.path(), earlier.path()].map(logs_it), [false, true, false]);
}

fn the_first_ledger_is_whole_and_goes_on(engine: &str) {
    let (name, data) = (format!("ledger-1-{engine}"), tempfile::tempdir().unwrap());
    lay_out(&name, data.path());
    let answers = fs::read(golden(&name).join("answers.json")).unwrap();
    let answers: BTreeMap<String, Value> = serde_json::from_slice(&answers).unwrap();
    let json = [("accept", "application/json"), ("prefer", "wait=0")];
    let node = Start::on(data.path()).start().unwrap();
    for (path, answer) in &answers {
        assert_eq!(node.send("GET", path, &json, &[]).json(), *answer, "{path}");
    }
    for (start, version) in [(0, 4), (1, 5)] {
        let headers = [("content-type", "application/json"), ("if-match", "*")];
        let body = format!(r#"{{"goal": "start {start}"}}"#);
        let written = node.send("PUT", "/directives/login", &headers, body.as_bytes());
        assert_eq!((written.status, &written.json()["version"]), (200, &Value::from(version)));
    }
    let events = answers["/events?limit=1000"]["next_since"].as_u64().unwrap();
    assert!(node.stop().success());
    let node = Start::on(data.path()).start().unwrap();
    let verified = node.get("/cluster/ledger/verification").json();
    assert_eq!((&verified["is_sound"], verified["events"].as_u64()), (&Value::Bool(true), Some(events + 2)));
}

#[test]
fn the_first_ledger_under_fjall_is_intact_and_writable() {
    the_first_ledger_is_whole_and_goes_on("fjall");
}

#[test]
fn the_first_ledger_under_redb_is_intact_and_writable() {
    the_first_ledger_is_whole_and_goes_on("redb");
}

#[test]
fn the_first_queues_answer_as_they_did_and_know_no_project() {
    let (name, mut trunk) = ("queues-1-fjall", Trunk::empty());
    lay_out(name, &trunk.path("node-0"));
    trunk.serve(1, &trunk.queue_table("main", "runner = 'fake'\npoll_s = 0"));
    let answers = fs::read(golden(name).join("answers.json")).unwrap();
    let answers: BTreeMap<String, Value> = serde_json::from_slice(&answers).unwrap();
    for (path, answer) in &answers {
        assert_eq!(trunk.node().get(path).json(), *answer, "{path}");
    }
    assert_eq!(trunk.get("?project=checkout").json()["last_green"], Value::Null, "no results list it");
    assert_eq!(trunk.node().get("/cluster/ledger/verification").json()["is_sound"], true);
}

/// Damage is told, or read past where the data does not need what is damaged, and never a panic: every file of a
/// directory is cut short in turn.
#[test]
fn a_damaged_directory_is_a_clear_error_or_still_readable() {
    for engine in ["fjall", "redb", "sled"] {
        let whole = tempfile::tempdir().unwrap();
        lay_out(&format!("format-4-{engine}"), whole.path());
        let node = Start::on(whole.path()).start().unwrap();
        let undamaged = node.get("/projections/submitqueue%2Fmisc").json();
        assert!(node.stop().success());
        let files =
            command("find", &[&whole.path().join(engine).to_string_lossy(), "-type", "f", "-size", "+0"]).unwrap();
        for file in files.lines() {
            let data = tempfile::tempdir().unwrap();
            command("cp", &["-a", &format!("{}/.", whole.path().display()), &data.path().to_string_lossy()]).unwrap();
            let name = Path::new(file).strip_prefix(whole.path()).unwrap();
            let path = data.path().join(name);
            let name = name.display();
            let half = fs::metadata(&path).unwrap().len() / 2;
            OpenOptions::new().write(true).open(&path).unwrap().set_len(half).unwrap();
            match Start::on(data.path()).start() {
                Ok(node) => {
                    let whole = node.get("/projections/submitqueue%2Fmisc");
                    let undamaged = whole.status == 200 && whole.json()["produced_refs"] == undamaged["produced_refs"];
                    let told = matches!(whole.status, 500 | 503);
                    assert!(undamaged || told, "{engine} {name}: {whole:?}");
                }
                Err(said) => {
                    assert!(!said.contains("panicked"), "{engine} {name}: {said}");
                    assert!(said.contains(&data.path().display().to_string()), "{engine} {name}: {said}");
                }
            }
        }
    }
}

#[test]
fn a_second_process_cannot_open_a_store_in_use() {
    let data = tempfile::tempdir().unwrap();
    let _node = Start::on(data.path()).start().unwrap();
    let second = Start::on(data.path()).start().expect_err("the directory is in use");
    assert!(second.contains("in use by another process"), "{second}");
}

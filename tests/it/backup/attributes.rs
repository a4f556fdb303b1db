//! Attributes, removed refs and `since` in backups.

use std::path::Path;
use std::{env, fs};

use plimsoll_tests::cli::text;
use plimsoll_tests::clock::Clock;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::Start;
use plimsoll_tests::root;
use plimsoll_tests::trace::{pending, transition};
use serde_json::{Value, json};

use super::{operate, restored, succeeds};

const SINCE: &str = "2026-01-01T00:00:00.000000000+00:00";

fn with(id: &str, field: &str, value: Value) -> Value {
    let mut post = transition("spec", id, "draft", &[pending("kept"), pending("reverted")]);
    post[field] = value;
    post
}

fn ref_names(keys: &[&str]) -> Value {
    keys.iter().map(|key| json!({"target_repo": "acme/web", "idempotency_key": key})).collect()
}

fn values() -> Value {
    json!({"owner": "ann", "priority": 2, "share": 0.1, "urgent": true, "labels": ["search", "api"]})
}

/// Each of them needs format 4.
fn posts() -> [Value; 5] {
    [
        with("1", "attributes", values()),
        with("2", "attributes", json!({"blocked": null})),
        with("3", "removed_refs", ref_names(&["kept", "reverted"])),
        with("4", "restored_refs", ref_names(&["kept"])),
        with("5", "since", SINCE.into()),
    ]
}

pub(super) fn format_of(backups: &Path) -> Value {
    let manifest = fs::read_dir(backups.join("backups")).unwrap().next().unwrap().unwrap().path();
    serde_json::from_slice::<Value>(&fs::read(manifest).unwrap()).unwrap()["format"].take()
}

#[test]
fn a_backup_without_new_records_has_the_format_of_the_previous_release() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    assert_eq!(format_of(&backups), 6);
}

/// `PLIMSOLL_GOLDEN=write` writes the backup, and what its node answered, only if it is missing.
#[test]
fn golden_backup_of_format_4_is_restored() {
    let golden = root().join("tests/golden/backup/format-4");
    let answer = golden.with_extension("json");
    let folder = tempfile::tempdir().unwrap();
    if !golden.exists() && env::var("PLIMSOLL_GOLDEN").is_ok_and(|mode| mode == "write") {
        let node = Start::on(&folder.path().join("data")).start().unwrap();
        posts().iter().for_each(|post| assert_eq!(node.post(post).status, 201));
        succeeds(&operate(&node.url, &["backup", text(&golden)]));
        fs::write(&answer, format!("{:#}\n", node.get("/projections/spec").json())).unwrap();
    }
    assert_eq!(format_of(&golden), 4);
    let copy = restored(&golden, &folder.path().join("copy"), &[]);
    let spec = copy.get("/projections/spec").json();
    assert_eq!(spec, serde_json::from_slice::<Value>(&fs::read(answer).unwrap()).unwrap());
    assert_eq!(spec["attributes"], values());
    assert_eq!(spec["removed_refs"], ref_names(&["reverted"]));
    assert_eq!(spec["since"], SINCE);
    let history = copy.get("/projections/spec/transitions").json();
    assert_eq!(history["items"][3]["attributes"], json!({"blocked": null}));
}

#[test]
fn after_new_stamps_no_since_is_in_the_future_and_a_retry_is_still_recognised() {
    let folder = tempfile::tempdir().unwrap();
    let clock = Clock::new(&folder.path().join("clock"));
    clock.set(86_400_000);
    let node = clock.given_to(Start::on(&folder.path().join("data"))).start().unwrap();
    until("the node takes a post", || node.post(&with("1", "attributes", values())).status < 300);
    let ahead = node.get("/projections/spec").json()["since"].take();
    let repeat = with("2", "since", ahead.clone());
    let mut sound = with("3", "since", SINCE.into());
    sound["artifact_id"] = "sound".into();
    assert_eq!([node.post(&repeat).status, node.post(&sound).status], [201; 2]);
    assert!(node.stop().success());
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    succeeds(&operate(&node.url, &["backup", text(&backups)]));

    let copy = restored(&backups, &folder.path().join("copy"), &[]);
    let spec = copy.get("/projections/spec").json();
    assert!(spec["updated_at"].as_str() < ahead.as_str(), "{spec}");
    assert_eq!(spec["since"], spec["updated_at"]);
    assert_eq!(spec["attributes"], values());
    assert_eq!(copy.get("/projections/sound").json()["since"], SINCE);
    assert_eq!(copy.post(&repeat).status, 200);
}

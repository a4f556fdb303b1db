//! A repair never makes data permanent, and what survives a purge is not taken for the whole history.

use plimsoll_tests::cluster::until;
use serde_json::json;

use super::{Store, assert_has, status};

const SHORT_RETENTION: [&str; 2] = ["--retention-s", "2"];

fn with_quota_of_four() -> Store {
    Store::start(&[&SHORT_RETENTION[..], &["--tenant-transitions-max", "4"]].concat())
}

fn wait_for_purge(store: &Store) {
    until("only deletions are left", || store.logged("").iter().all(|write| write == "deleted"));
}

#[test]
fn after_a_purge_no_command_takes_an_erased_or_late_transition_for_the_history() {
    let store = Store::start(&SHORT_RETENTION);
    store.post("ann", "spec", "t-1", json!({"status": "draft", "title": "Password hunter2"}));
    store.post("ann", "spec", "t-2", json!({"status": "approved", "title": "Refunds"}));
    let before = store.run("get spec").json()["updated_at"].as_str().unwrap().to_owned();
    assert_eq!(store.run("artifacts erase --transition t-1 --field title --yes").code, 0);
    assert_eq!(store.run("artifacts delete spec").code, 0);
    wait_for_purge(&store);
    store.post("ann", "spec", "late", json!({"status": "draft", "occurred_at": "2024-01-01T00:00:00Z"}));

    let refused = store.run("artifacts undelete spec");
    assert_eq!((refused.code, &refused.lines()[0]["outcome"]), (5, &json!("purged")));
    assert_has(&store.in_words("artifacts explain spec").answers, "status    unknown: its transitions are purged");
    assert_has(&store.in_words("history spec --retired").remarks, "its transitions are purged");
    assert_eq!(store.run(&format!("get spec --as-of {before}")).problem()["type"], "urn:plimsoll:problem:past-unknown");
    assert_eq!(store.run("artifacts undo --deletions --yes").lines()[0]["remainders"][0]["reason"], "purged");
    assert_eq!(store.run("get spec").code, 5);
}

#[test]
fn an_undone_status_is_purged_and_its_retry_stays_undone() {
    let store = Store::start(&SHORT_RETENTION);
    store.post("ann", "build", "t-1", status("running"));
    for artifact in ["build", "only-undone"] {
        store.post("ci", artifact, artifact, status("failed: hunter2"));
    }
    let advice = store.in_words("artifacts undo --author ci --yes").remarks;
    assert_has(&advice, "1 artifact without a status");
    assert_has(&advice, "\n  plimsoll artifacts delete --if-undone only-undone\n");
    let guarded = store.in_words("artifacts delete --if-undone build");
    assert_eq!((guarded.code, &*guarded.answers), (0, "skipped build: it has a status\n"));
    assert_eq!(store.run("artifacts delete --if-undone only-undone").code, 0);
    let repeated = store.in_words("artifacts delete only-undone build");
    assert_eq!((repeated.code, &*repeated.answers), (5, "deleted build\n"));
    wait_for_purge(&store);
    assert_has(&store.post("ci", "build", "build", status("failed: hunter2")).answers, "repeated");
    assert!(!store.in_words("artifacts log").answers.contains("hunter2"));
    assert_eq!(store.run("list --all").answers, "");
}

#[test]
fn an_undo_frees_the_quota_and_a_redo_does_not_keep_it_full() {
    let store = with_quota_of_four();
    for number in 0..4 {
        store.post("ci", "junk", &format!("t-{number}"), status("running"));
    }
    let is_full = || store.run("set spec draft").remarks.contains("quota-exceeded");
    assert!(is_full());
    assert_eq!(store.run("artifacts undo --author ci --yes").code, 0);
    assert!(!is_full());
    assert_eq!(store.run("artifacts redo --author ci --yes").code, 0);
    assert!(is_full());
    assert_eq!(store.run("artifacts delete junk").code, 0);
    until("the purge frees the quota", || !is_full());
}

#[test]
fn deletions_do_not_fill_the_quota() {
    let store = with_quota_of_four();
    for artifact in ["a", "b", "c", "d"] {
        store.post("ci", artifact, artifact, status("done"));
    }
    assert_eq!(store.run("artifacts delete a b c d").code, 0);
    wait_for_purge(&store);
    for artifact in ["e", "f", "g", "h"] {
        store.post("ci", artifact, artifact, status("done"));
    }
}

#[test]
fn a_redo_and_a_retry_say_what_a_purge_has_taken() {
    let store = Store::start(&SHORT_RETENTION);
    store.post("ci", "purged", "t-1", status("draft"));
    store.post("ann", "erased", "t-2", json!({"status": "draft", "title": "Refunds"}));
    for command in ["undo --author ci --yes", "erase --artifact erased --field title --yes", "delete purged erased"] {
        assert_eq!(store.run(&format!("artifacts {command}")).code, 0, "{command}");
    }
    wait_for_purge(&store);
    for command in ["undo --author ci", "erase --artifact erased --field title"] {
        assert_eq!(store.run(&format!("artifacts {command} --yes")).json()["unchanged"], 1, "{command}");
    }

    for (artifact, id) in [("purged", "t-1"), ("erased", "t-2")] {
        let line = json!({"artifact_id": artifact, "transition_id": id, "status": "corrected", "produced_refs": []});
        let imported = store.shell("plimsoll artifacts import -", &format!("{line}\n")).remarks;
        for remarks in [imported, store.post("ci", artifact, id, status("corrected")).remarks] {
            assert!(remarks.contains("purged") && remarks.contains(" new ") && !remarks.contains("redo"), "{remarks}");
        }
    }

    let redone = store.run("artifacts redo --author ci --yes");
    let left = redone.lines()[0]["remainders"].as_array().unwrap().clone();
    let left =
        Vec::from_iter(left.iter().map(|one| (one["artifact_id"].as_str().unwrap(), one["reason"].as_str().unwrap())));
    assert_eq!((redone.code, left), (6, vec![("purged", "purged")]));
}

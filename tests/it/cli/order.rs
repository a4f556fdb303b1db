//! Times, callbacks and authors in the commands that post and read.

use std::process::Command;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cli::{Run, finish, run, run_with, text};
use plimsoll_tests::node::{Node, Start, TOKEN, binary};
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{node, post};

/// A node at which [`TOKEN`] has the name `ci`, and `secret-of-ops` the name `ops`.
pub(super) fn named_node() -> (Node, TempDir) {
    let data = tempfile::tempdir().expect("there is room");
    let tokens = format!("acme:{TOKEN}:read+write:ci,acme:secret-of-ops:read+write:ops");
    (Start::on(data.path()).variable("PLIMSOLL_TOKENS", &tokens).start().expect("it starts"), data)
}

pub(super) fn at(time: &str, mut transition: Value) -> Value {
    transition["occurred_at"] = time.into();
    transition
}

pub(super) fn callback(artifact: &str, id: &str, refs: &[Value]) -> Value {
    json!({"artifact_id": artifact, "transition_id": id, "produced_refs": refs})
}

/// The status and the refs.
pub(super) fn content(node: &Node, artifact: &str) -> Value {
    let projection = run(&node.url, &["get", artifact]).json();
    json!({"status": projection["status"], "produced_refs": projection["produced_refs"]})
}

/// Runs a command with its output for people.
pub(super) fn in_words(node: &Node, arguments: &[&str], input: &str) -> Run {
    let mut command = Command::new(binary());
    command.args(["--url", &node.url, "--token", TOKEN]).args(arguments);
    finish(command, input)
}

/// A time so far ahead of the node's clock.
fn ahead(node: &Node, seconds: u64) -> String {
    let now = UnixNanos::from_rfc3339(node.get("/nodes").json()["time"].as_str().unwrap()).unwrap();
    now.after(Duration::from_secs(seconds)).to_text()
}

const JANUARY: &str = "2026-01-01T00:00:00.000000000+00:00";
const FEBRUARY: &str = "2026-02-01T00:00:00.000000000+00:00";
const MARCH: &str = "2026-03-01T00:00:00.000000000+00:00";

#[test]
fn post_says_that_a_late_transition_is_superseded_and_reads_show_both_times_and_the_author() {
    let (node, _data) = named_node();
    let remarks = [
        at(FEBRUARY, transition("spec", "t-2", "approved", &[])),
        at(JANUARY, transition("spec", "t-1", "in_review", &[pending("k")])),
        callback("spec", "t-3", &[resolved("k", 7)]),
    ]
    .map(|line| {
        let posted = in_words(&node, &["artifacts", "post", "-"], &line.to_string());
        assert!(posted.answers.starts_with("accepted "), "{posted:?}");
        posted.remarks.contains("superseded")
    });
    assert_eq!(remarks, [false, true, false]);
    let history = in_words(&node, &["history", "spec"], "").answers;
    let lines: Vec<&str> = history.lines().collect();
    assert!(lines[0].ends_with("Z  Linked acme/web#7  by ci  t-3"), "{history}");
    let earlier = [
        "2026-02-01T00:00:00Z  approved          by ci  t-2",
        "2026-01-01T00:00:00Z  in_review, with acme/web (pending)  by ci  t-1",
    ];
    let before_note = lines[1..].iter().map(|line| line.split_once("  (posted at 20").unwrap().0);
    assert_eq!(Vec::from_iter(before_note), earlier);
    let got = in_words(&node, &["get", "spec"], "").answers;
    assert!(got.contains(&format!("t-2\nauthor      ci\nsince       {FEBRUARY}\n")), "{got}");
    let explained = in_words(&node, &["artifacts", "explain", "spec"], "").answers;
    assert!(
        explained.contains(&format!("t-2 at {FEBRUARY} (posted at ")) && explained.contains(") by ci"),
        "{explained}"
    );
}

#[test]
fn a_time_that_is_too_far_ahead_is_rejected_and_a_near_one_can_be_tried_again() {
    let (node, _data) = node();
    let far = run_with(
        &node.url,
        &["artifacts", "post", "-"],
        &at(&ahead(&node, 3_600), transition("a", "t", "s", &[])).to_string(),
    );
    assert_eq!((far.code, &far.problem()["field"]), (5, &json!("occurred_at")));
    post(&node, &at(&ahead(&node, 3), transition("a", "t", "s", &[])));
}

#[test]
fn an_import_carries_times_and_callbacks_in_each_form_of_file() {
    let lines = |artifact: &str| {
        let id = |number: u32| format!("{artifact}-{number}");
        [
            at(FEBRUARY, transition(artifact, &id(2), "approved", &[])),
            at(JANUARY, transition(artifact, &id(1), "in_review", &[pending("a"), pending("b")])),
            callback(artifact, &id(3), &[resolved("a", 7)]),
            transition(artifact, &id(1), "in_review", &[pending("a"), resolved("b", 8)]),
        ]
    };
    let (node, _data) = node();
    for (artifact, file) in [
        ("lines", lines("lines").map(|line| format!("{line}\n")).concat()),
        ("objects", lines("objects").map(|line| format!("{line:#}\n")).concat()),
        ("array", format!("{:#}", json!(lines("array")))),
    ] {
        assert_eq!(run_with(&node.url, &["artifacts", "import", "-"], &file).json()["accepted"], 4, "{artifact}");
        let expected = json!({"status": "approved", "produced_refs": [resolved("a", 7), resolved("b", 8)]});
        assert_eq!(content(&node, artifact), expected, "{artifact}");
    }
}

#[test]
fn an_import_waits_for_a_time_just_ahead_and_holds_a_callback_back_behind_a_rejected_line() {
    let (node, _data) = node();
    let lines = [
        at(&ahead(&node, 3), transition("near", "n-1", "in_review", &[pending("k")])),
        callback("near", "n-2", &[resolved("k", 7)]),
        at(&ahead(&node, 3_600), transition("far", "f-1", "in_review", &[pending("k")])),
        callback("far", "f-2", &[resolved("k", 7)]),
    ];
    let imported = run_with(&node.url, &["artifacts", "import", "-"], &lines.map(|line| format!("{line}\n")).concat());
    let sum = &imported.lines()[0];
    assert_eq!(json!([imported.code, sum["accepted"], sum["refused"], sum["held_back"]]), json!([5, 2, 2, 1]));
    assert_eq!(content(&node, "near")["produced_refs"], json!([resolved("k", 7)]));
}

#[test]
fn an_export_and_an_import_keep_statuses_refs_and_callbacks() {
    let (before, data) = node();
    let accept = |lines: &[Value]| lines.iter().for_each(|line| drop(post(&before, line)));
    accept(&[
        at(MARCH, transition("timed", "t-3", "approved", &[pending("a")])),
        at(JANUARY, transition("timed", "t-1", "draft", &[pending("b"), pending("c")])),
        at(FEBRUARY, callback("timed", "t-2", &[resolved("a", 1)])),
        transition("timed", "t-1", "draft", &[resolved("b", 2), pending("c")]),
        transition("mixed", "m-1", "draft", &[pending("a")]),
        transition("mixed", "m-2", "merged", &[]),
        at(JANUARY, transition("mixed", "m-3", "late", &[pending("b")])),
        at(FEBRUARY, transition("mixed", "m-1", "draft", &[pending("a")])),
        callback("mixed", "m-4", &[resolved("a", 3), resolved("b", 4)]),
        transition("untimed", "u-1", "in_review", &[pending("a"), pending("b")]),
        transition("untimed", "u-2", "approved", &[]),
        transition("untimed", "u-1", "in_review", &[resolved("a", 5), pending("b")]),
        callback("untimed", "u-3", &[resolved("b", 6)]),
        transition("twice", "w-1", "draft", &[pending("a")]),
        transition("twice", "w-2", "in_review", &[pending("a")]),
        callback("twice", "w-3", &[resolved("a", 7)]),
        transition("twice", "w-1", "draft", &[resolved("a", 7)]),
        transition("gone", "g-1", "draft", &[pending("a")]),
        transition("back", "b-1", "draft", &[pending("a")]),
    ]);
    for artifact in ["gone", "back"] {
        assert_eq!(run(&before.url, &["artifacts", "delete", artifact]).code, 0);
    }
    accept(&[
        at(JANUARY, transition("gone", "g-2", "hidden", &[])),
        transition("back", "b-2", "reopened", &[pending("b")]),
        at(JANUARY, transition("back", "b-3", "hidden", &[pending("c")])),
    ]);
    let seen = |node: &Node| {
        let entry =
            |entry: &Value| json!(["transition_id", "status", "produced_refs", "callback"].map(|name| &entry[name]));
        let artifact = |item: &Value| {
            let id = item["artifact_id"].as_str().unwrap();
            let history: Vec<Value> = run(&node.url, &["history", id, "--all"]).lines().iter().map(entry).collect();
            json!([id, item["transition_id"], content(node, id), history])
        };
        run(&node.url, &["list", "--all"]).lines().iter().map(artifact).collect::<Vec<_>>()
    };
    let (was, exported) = (seen(&before), data.path().join("exported"));
    let statuses: Vec<&Value> = was.iter().map(|artifact| &artifact[2]["status"]).collect();
    assert_eq!(statuses, ["reopened", "merged", "approved", "in_review", "approved"]);
    assert!(before.stop().success());
    assert_eq!(run("", &["artifacts", "export", "--data-dir", text(data.path()), text(&exported)]).code, 0);
    let (after, _data) = node();
    for _ in 0..2 {
        assert_eq!(run(&after.url, &["artifacts", "import", text(&exported.join("acme.ndjson"))]).json()["refused"], 0);
        assert_eq!(seen(&after), was);
    }
    assert_eq!(run(&after.url, &["get", "timed"]).json()["occurred_at"], MARCH);
}

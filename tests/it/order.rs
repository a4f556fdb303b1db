//! `occurred_at`, callbacks and authors, told to a real node.

use std::time::{Duration, SystemTime};

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::node::{Answer, Node, Start, TOKEN};
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};

const LEGION: [(&str, &str); 1] = [("authorization", "Bearer legion-secret")];

fn node_with(arguments: &[&str]) -> (Node, tempfile::TempDir) {
    let data = tempfile::tempdir().unwrap();
    let tokens = format!("acme:{TOKEN}:read+write:smugglr,acme:legion-secret:read+write:legion");
    (Start::on(data.path()).variable("PLIMSOLL_TOKENS", &tokens).arguments(arguments).start().unwrap(), data)
}

fn node() -> (Node, tempfile::TempDir) {
    node_with(&[])
}

fn with(mut body: Value, field: &str, value: impl Into<Value>) -> Value {
    body[field] = value.into();
    body
}

/// A transition of `spec` whose id is its status, on a day of April 2026.
pub(crate) fn on_day(day: u8, status: &str) -> Value {
    with(transition("spec", status, status, &[]), "occurred_at", format!("2026-04-{day:02}T12:00:00+02:00"))
}

pub(crate) fn callback(id: &str, refs: &[Value]) -> Value {
    json!({"artifact_id": "spec", "transition_id": id, "produced_refs": refs})
}

fn in_seconds(seconds: u64) -> String {
    let since_1970 = SystemTime::UNIX_EPOCH.elapsed().unwrap() + Duration::from_secs(seconds);
    UnixNanos::default().after(since_1970).to_text()
}

/// The status of the answer, and whether it says `superseded`.
fn outcome(answer: &Answer) -> (u16, bool) {
    assert_ne!(answer.json()["superseded"], false, "the field is true or absent");
    (answer.status, answer.json()["superseded"] == true)
}

fn refusal(answer: &Answer) -> (u16, String) {
    (answer.status, answer.problem())
}

fn spec(node: &Node) -> Value {
    node.get("/projections/spec").json()
}

/// One field of each entry of the history, read in pages of two.
fn history(node: &Node, query: &str, field: &str) -> Value {
    let (mut values, mut page) = (Vec::new(), String::new());
    loop {
        let answer = node.get(&format!("/projections/spec/transitions?limit=2{query}{page}")).json();
        values.extend(answer["items"].as_array().unwrap().iter().map(|entry| entry[field].clone()));
        let Some(next) = answer["next"].as_str() else { return values.into() };
        page = format!("&page={next}");
    }
}

fn retire(node: &Node, artifact: &str, headers: &[(&str, &str)]) {
    assert_eq!(node.send("DELETE", &format!("/projections/{artifact}"), headers, &[]).status, 204);
}

#[test]
fn a_late_post_joins_the_history_and_does_not_undo_newer_work() {
    let (node, _data) = node();
    assert_eq!(outcome(&node.post(&on_day(1, "draft"))), (201, false));
    let approved = node.post(&on_day(3, "approved"));
    let late = node.post(&on_day(2, "in_review"));
    assert_eq!(outcome(&late), (201, true));
    assert!(late.json()["committed_version"].as_str() > approved.json()["committed_version"].as_str());
    assert_eq!(
        [&spec(&node)["status"], &spec(&node)["occurred_at"]],
        ["approved", "2026-04-03T10:00:00.000000000+00:00"]
    );
    assert_eq!(history(&node, "", "status"), json!(["approved", "in_review", "draft"]));
    let explained = node.get("/projections/spec/explanation").json();
    assert_eq!(
        [&explained["status_by"]["occurred_at"], &explained["status_by"]["author"]],
        [&spec(&node)["occurred_at"], &json!("smugglr")]
    );

    let seen = with(on_day(1, "seen"), "committed_version", late.json()["committed_version"].clone());
    assert_eq!(outcome(&node.post(&seen)), (201, true), "a version does not make it win");
    assert_eq!(outcome(&node.post(&on_day(3, "same-time"))), (201, false), "the later acceptance wins a tie");
    assert_eq!(outcome(&node.post(&transition("spec", "now", "now", &[]))), (201, false));
    assert!(spec(&node).get("occurred_at").is_none());
}

#[test]
fn posting_everything_again_with_times_repairs_the_order() {
    let (node, _data) = node();
    for status in ["draft", "approved", "in_review"] {
        node.post(&transition("spec", status, status, &[]));
    }
    let wrong = spec(&node)["committed_version"].clone();
    for (day, status) in [(1, "draft"), (2, "in_review"), (3, "approved")] {
        assert_eq!(node.post_with(&on_day(day, status), &LEGION).status, 200);
    }
    let repaired = spec(&node);
    assert_eq!(repaired["status"], "approved");
    assert!(repaired["committed_version"].as_str() > wrong.as_str());
    assert_eq!(history(&node, "", "author"), json!(["smugglr", "smugglr", "smugglr"]), "the first author stands");
    for later in [on_day(9, "draft"), transition("spec", "draft", "draft", &[])] {
        assert_eq!(outcome(&node.post(&later)), (200, true));
    }
    assert_eq!(spec(&node), repaired);
}

#[test]
fn a_time_ahead_of_the_clock_stores_nothing_and_moves_no_clock() {
    let (node, _data) = node();
    let version = |seconds| format!("{}/00c0ffee00c0ffee/9f86d081884c7d65", in_seconds(seconds));
    for (field, soon, far) in
        [("occurred_at", in_seconds(55), in_seconds(3_600)), ("committed_version", version(55), version(3_600))]
    {
        let answer = node.post(&with(transition("spec", "t", "x", &[]), field, soon));
        assert_eq!(refusal(&answer), (503, "ahead-of-clock".into()));
        assert!((1..=55).contains(&answer.header("retry-after").parse::<u8>().unwrap()));
        let answer = node.post(&with(transition("spec", "t", "x", &[]), field, far.clone()));
        assert_eq!((answer.status, &answer.json()["field"]), (422, &json!(field)));
        let detail = answer.json()["detail"].to_string();
        assert!(detail.contains(&far[..35]) && detail.matches("+00:00").count() == 2, "it names both times: {detail}");
    }
    let accepted = node.post(&transition("spec", "t", "x", &[]));
    assert_eq!(accepted.status, 201);
    assert!(accepted.json()["updated_at"].as_str().unwrap() < in_seconds(1).as_str());
}

#[test]
fn a_line_that_has_to_wait_does_not_get_its_callback_refused_for_good() {
    let (node, _data) = node();
    let opening = with(transition("spec", "t-1", "in_review", &[pending("k")]), "occurred_at", in_seconds(55));
    let other = transition("other", "t-2", "draft", &[]);
    let answer = node.post_batch(&format!("{opening}\n{}\n{other}\n", callback("c-1", &[resolved("k", 7)])));
    let statuses = answer.text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["status"].clone());
    assert_eq!(statuses.collect::<Vec<_>>(), [503, 503, 201]);
}

#[test]
fn a_late_post_does_not_move_its_artifact_up_in_the_activity() {
    let (node, _data) = node();
    for body in [on_day(2, "approved"), transition("fresh", "t-1", "draft", &[]), on_day(1, "draft")] {
        node.post(&body);
    }
    assert_eq!(node.get("/activity?limit=1").json()["items"][0]["name"], "fresh");
}

#[test]
fn a_callback_resolves_refs_and_leaves_the_status() {
    let (node, _data) = node();
    let opening = transition("spec", "t-1", "in_review", &[pending("a"), pending("b"), pending("c")]);
    node.post(&opening);
    node.post(&transition("spec", "t-2", "approved", &[]));
    let same_id = |refs: [Value; 3]| with(opening.clone(), "produced_refs", refs);
    for body in [
        callback("c-1", &[resolved("a", 1)]),
        same_id([pending("a"), resolved("b", 2), pending("c")]),
        same_id([pending("a"), pending("b"), resolved("c", 3)]),
    ] {
        let before = spec(&node)["committed_version"].clone();
        assert_eq!(
            [node.post_with(&body, &LEGION).status, node.post(&body).status, node.post(&opening).status],
            [201, 200, 200]
        );
        assert_ne!(spec(&node)["committed_version"], before);
    }
    assert_eq!(node.post(&with(callback("c-1", &[resolved("a", 1)]), "status", Value::Null)).status, 200);
    let whole = spec(&node);
    assert_eq!([&whole["status"], &whole["transition_id"]], ["approved", "t-2"]);
    assert_eq!(whole["produced_refs"], json!([resolved("a", 1), resolved("b", 2), resolved("c", 3)]));

    node.post(&transition("spec", "t-3", "shipped", &[]));
    node.post(&with(callback("early", &[resolved("a", 1)]), "occurred_at", "2020-01-01T00:00:00Z"));
    assert_eq!(history(&node, "", "status"), json!(["shipped", "approved", "approved", "in_review", "in_review"]));
    assert_eq!(history(&node, "", "callback"), json!([null, true, null, null, true]));
    assert_eq!(node.get("/projections/spec/conflicts").json()["items"], json!([]));
}

#[test]
fn a_callback_is_checked_like_any_resolved_ref() {
    let (node, _data) = node();
    let opening = |status, refs: &[Value]| transition("spec", "t-1", status, refs);
    node.post(&opening("in_review", &[pending("a"), pending("b")]));
    node.post(&callback("c-1", &[resolved("a", 1)]));
    node.post(&opening("in_review", &[pending("a"), resolved("b", 2)]));
    for (body, status, problem) in [
        (callback("c-2", &[resolved("never", 1)]), 409, "unknown-pending-ref"),
        (callback("c-2", &[resolved("a", 9)]), 409, "resolved-ref-conflict"),
        (opening("in_review", &[resolved("a", 9), pending("b")]), 409, "resolved-ref-conflict"),
        (opening("in_review", &[pending("a"), resolved("b", 9)]), 409, "resolved-ref-conflict"),
        (opening("approved", &[resolved("a", 1), pending("b")]), 409, "transition-conflict"),
        (opening("in_review", &[resolved("a", 1)]), 409, "transition-conflict"),
        (callback("t-1", &[resolved("a", 1), resolved("b", 2)]), 409, "transition-conflict"),
        (callback("c-2", &[]), 422, "invalid-field"),
    ] {
        assert_eq!(refusal(&node.post(&body)), (status, problem.into()), "{body}");
    }
    assert_eq!(node.post(&callback("c-2", &[resolved("a", 1), pending("new")])).status, 201, "it may open a ref too");
}

#[test]
fn neither_a_replay_nor_a_callback_brings_back_a_retired_artifact() {
    let (node, _data) = node();
    let opening = with(on_day(1, "in_review"), "produced_refs", [pending("k")]);
    node.post(&opening);
    retire(&node, "spec", &[]);
    assert_eq!(
        [outcome(&node.post(&opening)), outcome(&node.post(&on_day(2, "approved")))],
        [(200, true), (201, true)]
    );
    let same_id = with(opening, "produced_refs", [resolved("k", 7)]);
    for body in [&callback("c-1", &[resolved("k", 7)]), &same_id] {
        assert_eq!(refusal(&node.post(body)), (409, "unknown-pending-ref".into()), "{body}");
    }
    assert_eq!(node.get("/projections/spec").status, 404);

    assert_eq!(outcome(&node.post(&transition("spec", "back", "draft", &[pending("k")]))), (201, false));
    assert_eq!(node.post(&same_id).status, 409, "its transition is still hidden, so it would resolve nothing");
    let too_early = with(callback("c-2", &[resolved("k", 7)]), "occurred_at", "2026-04-02T00:00:00Z");
    assert_eq!(refusal(&node.post(&too_early)), (409, "unknown-pending-ref".into()));
}

#[test]
fn the_history_of_a_retired_artifact_tells_who_retired_it_and_what_that_hid() {
    let (node, _data) = node();
    node.post(&transition("spec", "first-life", "draft", &[]));
    retire(&node, "spec", &[]);
    for status in ["a", "b", "c"] {
        node.post(&transition("spec", status, status, &[]));
    }
    assert!(node.get("/projections/spec/transitions?retired=true").json().get("retirement").is_none());
    for artifact in ["earlier", "back"] {
        node.post(&transition(artifact, artifact, "draft", &[]));
        retire(&node, artifact, &[]);
    }
    node.post(&transition("back", "back-again", "draft", &[]));
    retire(&node, "spec", &LEGION);

    assert_eq!(refusal(&node.get("/projections/spec/transitions")), (404, "not-projected".into()));
    assert_eq!(history(&node, "&retired=true", "status"), json!(["c", "b", "a"]));
    let retirement = node.get("/projections/spec/transitions?retired=true").json()["retirement"].clone();
    assert_eq!(retirement["author"], "legion");
    assert_eq!(node.get("/projections/never/transitions?retired=true").status, 404);

    let listed = |query: &str| node.get(&format!("/retirements{query}")).json()["items"].clone();
    let all = listed("");
    assert_eq!([&all[0]["artifact_id"], &all[0]["revived"]], [&json!("back"), &json!(true)]);
    assert_eq!([&all[1]["artifact_id"], &all[2], &all[3]], [&json!("earlier"), &retirement, &Value::Null]);
    let since = format!("?since={}", retirement["retired_at"].as_str().unwrap().replace('+', "%2B"));
    assert_eq!([listed("?author=legion"), listed(&since)], [json!([retirement]), json!([retirement])]);
    let latest = &node.get("/activity").json()["items"][0];
    assert_eq!([&latest["kind"], &latest["name"], &latest["author"]], ["retirement", "spec", "legion"]);

    node.post(&transition("spec", "third-life", "new", &[]));
    assert_eq!(history(&node, "&retired=true", "status"), json!(["new"]));
    assert_eq!(history(&node, "&hidden=true", "status"), json!(["c", "b", "a"]));
}

#[test]
fn open_projections_show_neither_authors_nor_retired_artifacts() {
    let (node, _data) = node_with(&["--anon-projections", "acme"]);
    node.post(&on_day(1, "draft"));
    let as_visitor = |path: &str| node.send("GET", path, &[("authorization", "")], &[]);
    for path in ["/projections/spec/transitions", "/projections/spec/explanation"] {
        let answer = as_visitor(path);
        assert!(answer.status == 200 && !answer.text.contains("smugglr"), "{answer:?}");
        assert!(node.get(path).text.contains("smugglr"));
    }
    assert_eq!(
        ["/projections/spec/transitions?retired=true", "/retirements"].map(|path| as_visitor(path).status),
        [401; 2]
    );
}

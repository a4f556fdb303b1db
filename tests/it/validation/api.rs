//! Scopes, lists, entity tags and errors of the routes.

use plimsoll_tests::node::{OTHER_TOKEN, READ_TOKEN};

use super::*;

#[test]
fn tenants_scopes_and_bad_input_get_their_problems() {
    let trunk = Trunk::start(1, FAKE);
    push(&trunk, "A");
    for (token, method, path, problem) in [
        (OTHER_TOKEN, "GET", "", "not-found"),
        (OTHER_TOKEN, "POST", "/ingest", "not-found"),
        (OTHER_TOKEN, "PUT", "", "forbidden"),
        (READ_TOKEN, "POST", "/ingest", "forbidden"),
        (READ_TOKEN, "POST", "/take", "forbidden"),
        (READ_TOKEN, "GET", "/requests/2", "not-found"),
        (READ_TOKEN, "GET", "/requests/01", "invalid-field"),
        (READ_TOKEN, "GET", "/requests/1/attempts/0/log", "invalid-field"),
        (READ_TOKEN, "GET", "/requests?page=c31", "bad-request"),
        (READ_TOKEN, "GET", "/green", "bad-request"),
        (READ_TOKEN, "GET", "/why?commit=main", "invalid-field"),
        ("wrong", "GET", "", "unauthenticated"),
    ] {
        let answer =
            trunk.node().send(method, &format!("{QUEUE}{path}"), &[("authorization", &format!("Bearer {token}"))], &[]);
        assert_eq!(answer.problem(), problem, "{token} {method} {path}");
    }
    assert_eq!(trunk.post("/take", &json!({"lease": "x".repeat(16), "worker": "w"})).problem(), "other-runner");
}

#[test]
fn lists_have_pages_and_an_unchanged_answer_is_not_sent_again() {
    let mut trunk = Trunk::empty();
    trunk.serve(1, &["main", "b", "a"].map(|branch| trunk.queue_table(branch, FAKE)).concat());
    let [_, _, head] = ["A", "B", "C"].map(|title| push(&trunk, title));
    trunk.wait_for(&head, "green");
    for (path, field, expected) in [
        ("", "name", json!([["web/a", "web/b"], ["web/main"]])),
        ("/web/main/requests", "number", json!([[3, 2], [1]])),
        ("/web/main/commits", "title", json!([["C", "B"], ["A"]])),
    ] {
        let path = format!("/validation/queues{path}?limit=2");
        let first = trunk.node().get(&path);
        let second = trunk.node().get(&format!("{path}&page={}", first.json()["next"].as_str().unwrap())).json();
        assert_eq!(json!([column(&first.json()["items"], field), column(&second["items"], field)]), expected);
        assert_eq!(second["next"], Value::Null);
        assert_eq!(trunk.node().send("GET", &path, &[("if-none-match", first.header("etag"))], &[]).status, 304);
    }
}

#[test]
fn a_pause_survives_a_restart() {
    let mut trunk = Trunk::start(1, FAKE);
    assert_eq!(send(trunk.node(), "PUT", QUEUE, &json!({"paused": true})).json()["paused"], true);
    let commit = push(&trunk, "A");
    trunk.kill_node(0);
    trunk.start_node(0);
    trunk.wait_for(&commit, "paused");
    send(trunk.node(), "PUT", QUEUE, &json!({"paused": false}));
    trunk.wait_for(&commit, "green");
    let verified = plimsoll_tests::cli::run(&trunk.node().url, &["cluster", "ledger", "verify"]);
    assert_eq!(verified.code, 0, "{verified:?}");
}

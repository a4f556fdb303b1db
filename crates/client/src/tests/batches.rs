//! Posting batches.

use bytes::Bytes;
use plimsoll_wire::http::v1::{BatchLine, NewTransition};
use plimsoll_wire::problem::{Kind, Problem};
use serde_json::json;

use super::node::{self, Node, Reply};
use super::{TIME, TOKEN};
use crate::{BatchFailure, Cause, Outcome};

pub(super) const NDJSON: &str = "application/x-ndjson";

pub(super) fn line(artifact_id: &str, transition_id: &str) -> Bytes {
    let line = json!({"artifact_id": artifact_id, "transition_id": transition_id, "status": "s", "produced_refs": []});
    Bytes::from(line.to_string())
}

pub(super) fn ok(artifact_id: &str, transition_id: &str) -> String {
    let body = json!({"artifact_id": artifact_id, "transition_id": transition_id, "committed_version": TOKEN, "updated_at": TIME});
    format!("{}\n", json!({"status": 201, "body": body}))
}

pub(super) fn refused(kind: Kind) -> String {
    format!("{}\n", json!({"status": kind.status(), "body": Problem::new(kind, "as scripted")}))
}

async fn post(script: Vec<Reply>, lines: &[Bytes]) -> (Result<Vec<BatchLine>, Box<BatchFailure>>, Vec<String>) {
    let node = Node::new(script);
    let result = node.client().post_batch(lines).await;
    let bodies = node.finished().iter().map(|request| String::from_utf8(request.body.to_vec()).unwrap()).collect();
    (result, bodies)
}

fn statuses(answers: &[BatchLine]) -> Vec<u16> {
    answers.iter().map(|answer| answer.status).collect()
}

pub(super) fn body(lines: &[Bytes]) -> String {
    lines.iter().map(|line| format!("{}\n", std::str::from_utf8(line).unwrap())).collect()
}

#[tokio::test(start_paused = true)]
async fn each_line_has_its_answer_and_a_refused_one_fails_alone() {
    let lines = [line("a", "1"), line("b", "2"), line("c", "3")];
    let answer = [ok("a", "1"), refused(Kind::InvalidField), ok("c", "3")].concat();
    let (first, rest) = answer.split_at(answer.len() / 2);
    let (result, bodies) = post(vec![Reply::stream(NDJSON, &[first, rest])], &lines).await;
    assert_eq!(statuses(&result.unwrap()), [201, 422, 201]);
    assert_eq!(bodies, [body(&lines)]);
}

#[tokio::test(start_paused = true)]
async fn a_line_with_a_time_is_retried_after_a_later_one_was_accepted() {
    let timed = NewTransition::new("a", "1", "s").occurred_at(TIME);
    let lines = [Bytes::from(serde_json::to_vec(&timed).unwrap()), line("a", "2")];
    let first = [refused(Kind::AheadOfClock), ok("a", "2")].concat();
    let (result, bodies) =
        post(vec![Reply::stream(NDJSON, &[&first]), Reply::stream(NDJSON, &[&ok("a", "1")])], &lines).await;
    assert_eq!(statuses(&result.unwrap()), [201, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[..1])]);
}

#[tokio::test(start_paused = true)]
async fn a_line_with_an_attribute_or_a_removed_ref_is_not_retried_after_a_later_one_was_accepted() {
    let mut removal = NewTransition::without_status("a", "1");
    removal.removed_refs.push(plimsoll_wire::http::v1::RefName::new("acme/web", "k"));
    for overtaken in [removal, NewTransition::without_status("a", "1").with_attribute("owner", "ann")] {
        let lines = [Bytes::from(serde_json::to_vec(&overtaken).unwrap()), line("a", "2")];
        let answer = [refused(Kind::AheadOfClock), ok("a", "2")].concat();
        let (result, bodies) = post(vec![Reply::stream(NDJSON, &[&answer])], &lines).await;
        assert_eq!(statuses(&result.unwrap()), [503, 201]);
        assert_eq!(bodies, [body(&lines)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_broken_response_resumes_at_the_first_unanswered_line() {
    let lines = [line("a", "1"), line("b", "2"), line("c", "3")];
    let cut = [ok("a", "1"), ok("b", "2")[..20].to_owned()].concat();
    let script = vec![
        Reply::broken_stream(NDJSON, &[&cut]),
        Reply::stream(NDJSON, &[&ok("b", "2")]),
        Reply::Drop,
        Reply::stream(NDJSON, &[]),
        Reply::stream(NDJSON, &[&ok("c", "3")]),
    ];
    let (result, bodies) = post(script, &lines).await;
    assert_eq!(statuses(&result.unwrap()), [201, 201, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[1..]), body(&lines[2..]), String::new(), body(&lines[2..])]);
}

#[tokio::test(start_paused = true)]
async fn lines_with_transient_errors_are_retried_in_order() {
    let lines = [line("a", "1"), line("b", "2"), line("c", "3"), line("b", "4")];
    let script = vec![
        Reply::stream(NDJSON, &[&ok("a", "1"), &refused(Kind::Overloaded), &ok("c", "3"), &refused(Kind::RateLimited)]),
        Reply::stream(NDJSON, &[&ok("b", "2"), &ok("b", "4")]),
    ];
    let (result, bodies) = post(script, &lines).await;
    assert_eq!(statuses(&result.unwrap()), [201, 201, 201, 201]);
    assert_eq!(bodies[1], body(&[line("b", "2"), line("b", "4")]));
}

#[tokio::test(start_paused = true)]
async fn a_line_that_a_later_transition_has_overtaken_is_not_posted_again() {
    let lines = [line("a", "1"), line("a", "2")];
    let (result, bodies) =
        post(vec![Reply::stream(NDJSON, &[&refused(Kind::RateLimited), &ok("a", "2")])], &lines).await;
    assert_eq!(statuses(&result.unwrap()), [429, 201]);
    assert_eq!(bodies.len(), 1);
}

async fn post_in_order(script: Vec<Reply>, lines: &[Bytes]) -> (Vec<u16>, Vec<String>) {
    let node = Node::new(script);
    let answers = node.client().post_batch_in_order(lines).await.unwrap();
    let seen = node.finished();
    assert!(seen.iter().all(|request| request.header("plimsoll-keep-order") == Some("true")));
    (statuses(&answers), seen.iter().map(|request| String::from_utf8(request.body.to_vec()).unwrap()).collect())
}

#[tokio::test(start_paused = true)]
async fn held_back_lines_are_retried_with_the_line_that_blocked_them() {
    let lines = [line("a", "1"), line("a", "2"), line("b", "3")];
    let script = vec![
        Reply::stream(NDJSON, &[&refused(Kind::UnverifiableRef), &refused(Kind::HeldBack), &ok("b", "3")]),
        Reply::stream(NDJSON, &[&ok("a", "1"), &ok("a", "2")]),
    ];
    let (statuses, bodies) = post_in_order(script, &lines).await;
    assert_eq!(statuses, [201, 201, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[..2])]);
}

#[tokio::test(start_paused = true)]
async fn unanswered_lines_are_held_back_behind_a_permanently_refused_line() {
    let lines = [line("a", "1"), line("c", "2"), line("a", "3"), line("b", "4"), line("c", "5")];
    let script = vec![
        Reply::broken_stream(NDJSON, &[&refused(Kind::UnknownPendingRef), &refused(Kind::TransitionConflict)]),
        Reply::stream(NDJSON, &[&ok("b", "4"), &ok("c", "5")]),
    ];
    let (statuses, bodies) = post_in_order(script, &lines).await;
    assert_eq!(statuses, [409, 409, 424, 201, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[3..])]);
}

#[tokio::test(start_paused = true)]
async fn retryable_lines_are_held_back_behind_a_permanently_refused_line() {
    let lines = [line("a", "1"), line("a", "2"), line("b", "3")];
    let script = vec![
        Reply::stream(NDJSON, &[&refused(Kind::UnknownPendingRef), &refused(Kind::Overloaded)]),
        Reply::stream(NDJSON, &[&ok("b", "3")]),
    ];
    let (statuses, bodies) = post_in_order(script, &lines).await;
    assert_eq!(statuses, [409, 424, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[2..])]);
}

#[tokio::test(start_paused = true)]
async fn a_batch_error_includes_the_responses_received_so_far() {
    let lines = [line("a", "1"), line("b", "2")];
    let script = vec![Reply::broken_stream(NDJSON, &[&ok("a", "1")]), Reply::problem(Kind::Unauthenticated)];
    let (result, _) = post(script, &lines).await;
    let failure = result.unwrap_err();
    assert_eq!(failure.answers.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false]);
    assert_eq!((failure.error.kind(), failure.error.outcome()), (Some(Kind::Unauthenticated), Outcome::Unknown));
}

#[tokio::test(start_paused = true)]
async fn a_batch_refused_before_its_body_is_read_reports_the_problem() {
    let lines: Vec<Bytes> = (0..5_000).map(|index| line(&"x".repeat(200), &index.to_string())).collect();
    let script = (0..2).map(|_| Reply::Early(node::problem(Kind::Unauthenticated))).collect();
    let (result, _) = post(script, &lines).await;
    assert_eq!(result.unwrap_err().error.kind(), Some(Kind::Unauthenticated));
}

#[tokio::test(start_paused = true)]
async fn a_not_ready_line_from_a_stopping_node_resumes_the_batch() {
    let lines = [line("a", "1"), line("a", "2"), line("a", "3")];
    let script = vec![
        Reply::stream(NDJSON, &[&ok("a", "1"), &refused(Kind::NotReady)]),
        Reply::stream(NDJSON, &[&ok("a", "2"), &ok("a", "3"), &refused(Kind::NotReady)]),
    ];
    let (result, bodies) = post(script, &lines).await;
    assert_eq!(statuses(&result.unwrap()), [201, 201, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[1..])]);
}

#[tokio::test(start_paused = true)]
async fn answers_that_do_not_fit_the_lines_are_refused() {
    for parts in [[ok("a", "1"), ok("b", "2")], ["{}\n".to_owned(), String::new()]] {
        let (result, _) = post(vec![Reply::stream(NDJSON, &[&parts[0], &parts[1]])], &[line("a", "1")]).await;
        assert!(matches!(result.unwrap_err().error.cause(), Cause::UnexpectedAnswer { .. }));
    }
}

#[tokio::test(start_paused = true)]
async fn lines_that_would_shift_the_others_are_not_sent() {
    for lines in [vec![Bytes::from_static(b"{}\n{}")], vec![Bytes::from_static(b" ")]] {
        let (result, _) = post(vec![], &lines).await;
        assert!(matches!(result.unwrap_err().error.cause(), Cause::InvalidArgument { .. }));
    }
    let (result, bodies) = post(vec![], &[]).await;
    assert_eq!((result.unwrap().len(), bodies.len()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_batch_ended_by_the_node_resumes_at_the_line_where_it_ended() {
    let lines = [line("a", "1"), line("a", "2"), line("a", "3")];
    let script = vec![
        Reply::stream(NDJSON, &[&ok("a", "1"), &refused(Kind::RateLimited)]),
        Reply::stream(NDJSON, &[&refused(Kind::Overloaded)]),
        Reply::stream(NDJSON, &[&refused(Kind::InvalidField), &ok("a", "3")]),
    ];
    let (result, bodies) = post(script, &lines).await;
    assert_eq!(statuses(&result.unwrap()), [201, 422, 201]);
    assert_eq!(bodies, [body(&lines), body(&lines[1..]), body(&lines[1..])]);
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_ends_the_batch_at_its_line_and_is_not_waited_for() {
    let lines = [line("a", "1"), line("a", "2"), line("a", "3")];
    let script = vec![Reply::stream(NDJSON, &[&refused(Kind::QuotaExceeded), &refused(Kind::DiskFull)])];
    let (result, _) = post(script, &lines).await;
    let failure = result.unwrap_err();
    assert_eq!(failure.answers.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, false]);
    assert_eq!(failure.error.kind(), Some(Kind::DiskFull));
}

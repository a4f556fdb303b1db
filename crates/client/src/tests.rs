//! The client against a node that answers by a script, in paused time.

mod acks;
mod balancer;
mod batches;
mod cluster;
mod failover;
mod feed;
mod freshness;
mod hung_nodes;
mod nearest;
mod node;
mod packages;
mod session;
mod tokens;
mod validation;
mod world;
mod writes;

use std::num::NonZeroU32;
use std::time::Duration;

use http::Method;
use node::{Node, Reply};
use plimsoll_wire::http::v1::{NewTransition, ProducedRef};
use plimsoll_wire::problem::Kind;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    Ack, Cause, Client, CursorQuery, CursorState, HistoryQuery, ListQuery, Outcome, PageQuery, PostOptions, Posted,
    Precondition, RetryPolicy,
};

const TOKEN: &str = "2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee/9f86d081884c7d65";
const TIME: &str = "2026-04-22T18:04:11.000000001+00:00";

fn transition() -> NewTransition {
    let pending = ProducedRef::Pending { target_repo: "acme/web".to_owned(), idempotency_key: "k-1".to_owned() };
    NewTransition::new("spec/login", "t-1", "in_review").with_refs(vec![pending])
}

fn accepted() -> Value {
    json!({"artifact_id": "spec/login", "transition_id": "t-1", "committed_version": TOKEN, "updated_at": TIME})
}

fn cursor() -> Value {
    json!({"artifact_id": "spec/login", "committed_version": TOKEN, "updated_at": TIME})
}

fn if_match() -> PostOptions {
    PostOptions { precondition: Precondition::Token(TOKEN.to_owned()), ack: None }
}

async fn post(script: Vec<Reply>, options: &PostOptions) -> (Result<Posted, crate::Error>, Vec<node::ReceivedRequest>) {
    let node = Node::new(script);
    let result = node.client().post(&transition(), options).await;
    (result, node.finished())
}

#[tokio::test(start_paused = true)]
async fn a_post_has_the_path_headers_and_body_of_the_contract() {
    let options = PostOptions { ack: NonZeroU32::new(2).map(Ack::Members), ..if_match() };
    let (result, seen) = post(vec![Reply::json(201, &accepted())], &options).await;
    assert!(matches!(result.unwrap(), Posted::Accepted(body) if body.committed_version == TOKEN));
    let [request] = &seen[..] else { panic!("one request") };
    assert_eq!((&request.method, request.path.as_str()), (&Method::POST, "/projections/transitions"));
    assert_eq!(request.header("authorization"), Some("Bearer secret"));
    assert_eq!(request.header("content-type"), Some("application/json"));
    assert_eq!(request.header("if-match"), Some(format!("\"{TOKEN}\"").as_str()));
    assert_eq!(request.header("plimsoll-ack"), Some("2"));
    assert_eq!(serde_json::from_slice::<NewTransition>(&request.body).unwrap(), transition());
}

#[tokio::test(start_paused = true)]
async fn a_rate_limit_is_waited_out_as_asked() {
    let began = Instant::now();
    let script = vec![Reply::retry_after(Kind::RateLimited, 7), Reply::json(201, &accepted())];
    let (result, seen) = post(script, &PostOptions::default()).await;
    assert!(matches!(result.unwrap(), Posted::Accepted(_)));
    let waited = seen[1].at - seen[0].at;
    assert!(waited >= Duration::from_secs(7) && waited <= Duration::from_millis(7_110), "{waited:?}");
    assert!(began.elapsed() < Duration::from_secs(8));
}

#[tokio::test(start_paused = true)]
async fn a_retry_after_beyond_the_budget_is_handed_to_the_caller() {
    let began = Instant::now();
    let (result, _) = post(vec![Reply::retry_after(Kind::RateLimited, 3600)], &PostOptions::default()).await;
    let error = result.unwrap_err();
    assert_eq!(error.retry_after(), Some(Duration::from_secs(3600)));
    assert!(error.is_transient());
    assert!(began.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn a_post_survives_refused_and_broken_connections_silence_and_failures() {
    let script = vec![
        Reply::Refuse,
        Reply::Drop,
        Reply::Silence,
        Reply::problem(Kind::Internal),
        Reply::empty(502),
        Reply::json(200, &accepted()),
    ];
    let (result, seen) = post(script, &PostOptions::default()).await;
    assert!(matches!(result.unwrap(), Posted::Repeated(_)));
    assert!(seen.iter().all(|request| request.body == seen[0].body), "each attempt posts the same");
}

#[tokio::test(start_paused = true)]
async fn with_the_whole_budget_a_post_outlasts_a_proxy_but_not_an_address_where_nothing_listens() {
    let post = async |script: Vec<Reply>| {
        let policy = RetryPolicy { attempts_max: 2.try_into().unwrap(), ..RetryPolicy::default() };
        let client = Node::new(script).client_of(|builder| builder.retry(policy).retry_for_whole_budget());
        client.post(&transition(), &PostOptions::default()).await
    };
    let restart = [Reply::empty(502), Reply::empty(502), Reply::Refuse, Reply::Refuse, Reply::json(200, &accepted())];
    assert!(post(restart.into()).await.is_ok());
    assert_eq!(post(vec![Reply::Refuse, Reply::Refuse]).await.unwrap_err().attempts(), 2);

    let began = Instant::now();
    post((0..1_000).map(|_| Reply::empty(502)).collect()).await.unwrap_err();
    assert_eq!(began.elapsed().as_secs(), RetryPolicy::default().budget.as_secs());
}

#[tokio::test(start_paused = true)]
async fn a_refusal_is_not_repeated() {
    for kind in [
        Kind::InvalidField,
        Kind::TransitionConflict,
        Kind::Unauthenticated,
        Kind::ProjectionMoved,
        Kind::QuotaExceeded,
        Kind::DiskFull,
    ] {
        let (result, _) = post(vec![Reply::problem(kind)], &PostOptions::default()).await;
        let error = result.unwrap_err();
        assert_eq!((error.kind(), error.attempts(), error.is_transient()), (Some(kind), 1, false));
    }
    let (result, _) = post(vec![Reply::empty(501)], &PostOptions::default()).await;
    assert!(matches!(result.unwrap_err().cause(), Cause::UnexpectedAnswer { .. }));
}

#[tokio::test(start_paused = true)]
async fn exhausted_retries_after_a_lost_response_report_an_unknown_outcome() {
    let began = Instant::now();
    let script = std::iter::once(Reply::Drop).chain((0..9).map(|_| Reply::Refuse));
    let (result, _) = post(script.collect(), &PostOptions::default()).await;
    let error = result.unwrap_err();
    assert_eq!((error.attempts(), error.outcome()), (10, Outcome::Unknown));
    assert!(matches!(error.cause(), Cause::Connect(_)), "the last attempt ended so, the first may have been applied");
    assert!(began.elapsed() <= RetryPolicy::default().budget);
}

#[tokio::test(start_paused = true)]
async fn a_post_that_never_connects_is_reported_as_not_applied() {
    let (result, _) = post((0..10).map(|_| Reply::Refuse).collect(), &PostOptions::default()).await;
    assert_eq!(result.unwrap_err().outcome(), Outcome::NotApplied);
}

#[tokio::test(start_paused = true)]
async fn under_replicated_is_reported_as_applied() {
    let options = PostOptions { ack: NonZeroU32::new(2).map(Ack::Members), ..PostOptions::default() };
    let (result, _) = post(vec![Reply::problem(Kind::UnderReplicated)], &options).await;
    let error = result.unwrap_err();
    assert_eq!((error.outcome(), error.attempts(), error.is_transient()), (Outcome::Applied, 1, true));
}

#[tokio::test(start_paused = true)]
async fn a_lost_201_under_a_precondition_is_repeated_under_it() {
    let (result, seen) = post(vec![Reply::Drop, Reply::json(200, &accepted())], &if_match()).await;
    assert!(matches!(result.unwrap(), Posted::Repeated(_)));
    assert!(seen.iter().all(|request| request.header("if-match").is_some()));
}

#[tokio::test(start_paused = true)]
async fn a_412_says_that_nothing_was_stored_unless_an_attempt_was_lost() {
    let moved = || Reply::problem(Kind::ProjectionMoved);
    for script in [
        vec![moved()],
        vec![Reply::Refuse, moved()],
        vec![Reply::problem(Kind::RateLimited), moved()],
        vec![Reply::problem(Kind::Overloaded), moved()],
    ] {
        let (result, _) = post(script, &if_match()).await;
        let error = result.unwrap_err();
        assert_eq!((error.kind(), error.outcome()), (Some(Kind::ProjectionMoved), Outcome::NotApplied));
    }
    let (result, _) = post(vec![Reply::Drop, moved()], &if_match()).await;
    assert_eq!(result.unwrap_err().outcome(), Outcome::Unknown);
}

#[tokio::test(start_paused = true)]
async fn a_reused_transition_id_is_a_conflict_also_after_a_lost_answer() {
    let (result, _) = post(vec![Reply::Drop, Reply::problem(Kind::TransitionConflict)], &if_match()).await;
    assert_eq!(result.unwrap_err().kind(), Some(Kind::TransitionConflict));
}

async fn delete(script: Vec<Reply>) -> Result<(), crate::Error> {
    let node = Node::new(script);
    let result = node.client().delete("spec/login", None).await;
    let seen = node.finished();
    assert!(seen.iter().all(|request| request.method == Method::DELETE && request.path == "/projections/spec%2Flogin"));
    result
}

#[tokio::test(start_paused = true)]
async fn a_delete_is_repeated_only_while_it_certainly_did_nothing() {
    let script =
        vec![Reply::Refuse, Reply::problem(Kind::RateLimited), Reply::problem(Kind::NotReady), Reply::empty(204)];
    delete(script).await.unwrap();
    for reply in [Reply::Drop, Reply::Silence, Reply::problem(Kind::Internal), Reply::empty(503)] {
        let error = delete(vec![reply]).await.unwrap_err();
        assert_eq!((error.attempts(), error.outcome(), error.is_transient()), (1, Outcome::Unknown, true));
    }
    assert_eq!(delete(vec![Reply::problem(Kind::NotProjected)]).await.unwrap_err().kind(), Some(Kind::NotProjected));
}

#[tokio::test(start_paused = true)]
async fn a_conditional_delete_is_retried_and_detects_that_it_was_already_applied() {
    let moved = || Reply::problem(Kind::ProjectionMoved);
    let gone = Reply::retired;
    for (script, expected) in [
        (vec![Reply::Drop, Reply::empty(204)], None),
        (vec![Reply::Drop, moved(), gone()], None),
        (vec![Reply::Drop, gone(), gone()], None),
        (vec![Reply::Drop, moved(), Reply::json(200, &cursor())], Some(Outcome::Unknown)),
        (vec![moved()], Some(Outcome::NotApplied)),
    ] {
        let node = Node::new(script);
        let result = node.client().delete("a", Some(TOKEN)).await;
        assert_eq!(result.err().map(|error| error.outcome()), expected);
        assert!(node.finished()[0].header("if-match").is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn a_list_with_refs_at_a_position_has_both_preferences() {
    let node = Node::new([Reply::json(200, &json!({"items": [], "next": null}))]);
    let client = node.client().at_least("00c0ffee00c0ffee-71d2a0c4e8f35b96-41-1");
    client.list_with_refs(&ListQuery::default(), &PageQuery::default()).await.unwrap();
    assert_eq!(Vec::from_iter(node.finished()[0].headers.get_all("prefer")), ["return=representation", "wait=5"]);
}

#[tokio::test(start_paused = true)]
async fn a_retried_long_poll_asks_only_for_the_remaining_wait() {
    let node = Node::new([Reply::Silence, Reply::empty(304)]);
    let client = Client::builder("http://node.test/base/")
        .timeout(Duration::from_secs(2))
        .seed(1)
        .connect({
            let node = std::sync::Arc::clone(&node);
            move |_: &str, _: u16| node.accept()
        })
        .build()
        .unwrap();
    let query = CursorQuery {
        wait: Duration::from_secs(20),
        if_none_match: Some(TOKEN.to_owned()),
        contains: Some("a b".to_owned()),
    };
    assert_eq!(client.cursor("größe", &query).await.unwrap(), CursorState::Unchanged);
    let seen = node.finished();
    assert_eq!(seen[0].path, "/base/projections/gr%C3%B6%C3%9Fe/cursor?contains=a%20b");
    assert_eq!(seen[0].header("if-none-match"), Some(format!("\"{TOKEN}\"").as_str()));
    assert_eq!(seen[0].header("prefer"), Some("wait=20"));
    assert_eq!(seen[1].header("prefer"), None, "the wait is over after the first attempt's 22 s");
}

#[tokio::test(start_paused = true)]
async fn not_yet_replicated_ends_the_wait_at_once() {
    let node = Node::new([Reply::problem(Kind::NotYetReplicated)]);
    let query = CursorQuery { contains: Some("t-1".to_owned()), ..CursorQuery::default() };
    let error = node.client().cursor("a", &query).await.unwrap_err();
    assert_eq!((error.attempts(), error.is_transient()), (1, true));
}

#[tokio::test(start_paused = true)]
async fn lists_histories_and_bulk_cursors_are_read() {
    let node = Node::new([
        Reply::json(200, &json!({"items": [], "next": "p/2"})),
        Reply::json(200, &json!({"items": [], "next": null})),
        Reply::json(200, &json!({"cursors": {"a": {"committed_version": TOKEN, "updated_at": TIME}, "b": null}})),
        Reply::json(503, &json!({"ready": false, "reason": "urn:plimsoll:problem:not-ready"})),
        Reply::json(200, &json!({"status": "ok", "version": "0.1.0", "node_id": "00c0ffee00c0ffee"})),
    ]);
    let client = node.client();
    let in_review = ListQuery { status: Some("in review".to_owned()), ..ListQuery::default() };
    let first = client.list(&in_review, &PageQuery { limit: Some(5), page: None }).await.unwrap();
    let next = PageQuery { limit: None, page: first.next };
    assert_eq!(client.history("a", &HistoryQuery::default(), &next).await.unwrap().next, None);
    let cursors = client.cursors(vec!["a".to_owned(), "b".to_owned()]).await.unwrap().cursors;
    assert_eq!((cursors["a"].is_some(), cursors["b"].is_some()), (true, false));
    assert!(!client.readiness().await.unwrap().ready);
    assert_eq!(client.health().await.unwrap().node_id, "00c0ffee00c0ffee");
    let paths: Vec<String> = node.finished().into_iter().map(|request| request.path).collect();
    assert_eq!(
        paths,
        [
            "/projections?status=in%20review&limit=5",
            "/projections/a/transitions?page=p%2F2",
            "/projections/cursors",
            "/readyz",
            "/healthz"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn an_answer_beyond_the_bound_is_not_read() {
    let large = "x".repeat(1024 * 1024);
    let mebibytes = |count| Reply::stream("application/json", &vec![large.as_str(); count]);
    let node = Node::new([mebibytes(9), mebibytes(65)]);
    let client = node.client();
    for error in [client.health().await.unwrap_err(), client.projection("a").await.unwrap_err()] {
        assert!(matches!(error.cause(), Cause::AnswerTooLarge { .. }), "{error:?}");
        assert!(!error.is_transient());
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_from_another_kind_of_server_is_reported_as_unexpected() {
    let node = Node::new([Reply::stream("text/html", &["<html>"]), Reply::empty(302), Reply::empty(404)]);
    let client = node.client();
    for _ in 0..3 {
        let error = client.projection("a").await.unwrap_err();
        assert!(matches!(error.cause(), Cause::UnexpectedAnswer { .. }), "{error:?}");
    }
    node.finished();
}

#[tokio::test]
async fn a_closed_port_is_a_connect_error() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    drop(listener);
    let client = Client::builder(url).retry(RetryPolicy::never()).build().unwrap();
    assert!(matches!(client.health().await.unwrap_err().cause(), Cause::Connect(_)));
}

#[tokio::test(start_paused = true)]
async fn a_wait_longer_than_nodes_grant_goes_on_in_another_request() {
    let node = Node::new(vec![Reply::Waited(node::problem(Kind::NotYetReplicated)), Reply::json(200, &cursor())]);
    let contains = Some("t-1".to_owned());
    let query = CursorQuery { wait: Duration::from_mins(1), contains, ..CursorQuery::default() };
    assert!(matches!(node.client().cursor("spec/login", &query).await, Ok(CursorState::Current(_))));
    let waits: Vec<_> = node.finished().iter().map(|seen| seen.header("prefer").unwrap().to_owned()).collect();
    assert_eq!(waits, ["wait=50", "wait=10"]);
}

#[tokio::test(start_paused = true)]
async fn the_retry_callback_gets_the_url_and_the_reason() {
    let node = Node::new([Reply::retry_after(Kind::NoMajority, 3), Reply::json(200, &cursor())]);
    let (told, retries) = std::sync::mpsc::channel();
    let client = node.client_of(|builder| builder.on_retry(move |retry| told.send(retry.clone()).unwrap()));
    client.cursor("spec/login", &CursorQuery::default()).await.unwrap();
    let retries: Vec<_> = retries.try_iter().collect();
    assert_eq!((retries.len(), &*retries[0].url, &*retries[0].detail), (1, "http://node.test", "as scripted"));
    assert!(retries[0].elapsed >= Duration::from_secs(3), "{retries:?}");
}

#[tokio::test(start_paused = true)]
async fn upgrade_needed_is_not_retried() {
    let node = Node::new([Reply::retry_after(Kind::UpgradeNeeded, 1)]);
    assert!(node.client().cursor("spec/login", &CursorQuery::default()).await.is_err());
    assert_eq!(node.finished().len(), 1);
}

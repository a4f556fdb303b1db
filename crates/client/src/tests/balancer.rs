//! One URL at which several nodes answer.

use std::time::Duration;

use bytes::Bytes;
use plimsoll_wire::problem::Kind;
use serde_json::json;
use tokio::time::Instant;

use plimsoll_wire::problem::{Problem, ProblemDocument};

use super::node::{Node, Reply};
use super::{TOKEN, accepted, cursor, transition};
use crate::recent_writes::DRIFT_MAX;
use crate::{Client, CursorQuery, Digest, HistoryQuery, Outcome, PageQuery, PostOptions, Precondition, RetryPolicy};

pub(super) fn of(node: &'static str, mut reply: Reply) -> Reply {
    let Reply::Answer(answer) = &mut reply else { panic!("only an answer names its node") };
    answer.headers_mut().insert("plimsoll-node", node.parse().unwrap());
    reply
}

pub(super) fn refused_by(node: &'static str) -> Reply {
    of(node, Reply::problem(Kind::OtherNode))
}

fn cursor_of(node: &'static str) -> Reply {
    of(node, Reply::json(200, &cursor()))
}

/// Enough refusals for the client to give up its node.
pub(super) fn only(node: &'static str) -> impl Iterator<Item = Reply> {
    (0..16).map(move |_| refused_by(node))
}

/// The node that each request was for, or `any`.
pub(super) fn wanted(balancer: &Node) -> Vec<String> {
    balancer.finished().iter().map(|request| request.header("plimsoll-node").unwrap_or("any").to_owned()).collect()
}

async fn read(client: &Client) {
    client.cursor("spec/login", &CursorQuery::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_client_takes_any_node_unless_it_is_sticky() {
    let balancer = Node::new([cursor_of("a"), cursor_of("b"), refused_by("c"), refused_by("a"), cursor_of("b")]);
    let client = balancer.client();
    read(&client).await;
    read(&client).await;
    read(&client.sticky()).await;
    assert_eq!(wanted(&balancer), ["any", "any", "b", "b", "b"]);
}

#[tokio::test(start_paused = true)]
async fn a_sticky_client_leaves_a_node_that_is_gone_or_fails() {
    let balancer = Node::new([cursor_of("a")].into_iter().chain(only("b")).chain([cursor_of("b")]));
    let client = balancer.client().sticky();
    read(&client).await;
    read(&client).await;
    assert_eq!(wanted(&balancer)[16..], ["a", "b"]);
    balancer.expect([of("b", Reply::problem(Kind::NotReady)), cursor_of("c"), cursor_of("c")]);
    read(&client).await;
    read(&client).await;
    assert_eq!(wanted(&balancer), ["b", "any", "c"]);
}

#[tokio::test(start_paused = true)]
async fn a_client_of_one_node_fails_while_that_node_is_gone() {
    let balancer = Node::new(only("b"));
    let client = balancer.client_of(|builder| builder.retry(RetryPolicy::never())).at_node("a").unwrap();
    let error = client.cursor("spec/login", &CursorQuery::default()).await.unwrap_err();
    assert_eq!((error.kind(), error.is_transient()), (Some(Kind::OtherNode), true));
    assert_eq!(wanted(&balancer), ["a"; 16]);
}

#[tokio::test(start_paused = true)]
async fn a_read_of_own_writes_goes_to_the_node_that_has_waited_for_them() {
    let history = of("b", Reply::json(200, &json!({"items": [], "next": null})));
    let balancer = Node::new([of("a", Reply::json(201, &accepted())), cursor_of("b"), refused_by("c"), history]);
    let client = balancer.client_of(|builder| builder.read_your_writes(Duration::from_secs(5)));
    client.post(&transition(), &PostOptions::default()).await.unwrap();
    client.history("spec/login", &HistoryQuery::default(), &PageQuery::default()).await.unwrap();
    assert_eq!(wanted(&balancer), ["any", "any", "b", "b"]);
}

#[tokio::test(start_paused = true)]
async fn a_delete_with_a_version_is_retried_and_checked_only_at_its_first_node() {
    for retired_version in [Some(TOKEN.to_owned()), None] {
        let is_retired = retired_version.is_some();
        let document = json!(ProblemDocument { problem: Problem::new(Kind::NotProjected, ""), retired_version });
        let gone = || of("a", Reply::json(404, &document));
        let balancer = Node::new([refused_by("a"), Reply::Drop, refused_by("b"), gone(), refused_by("b"), gone()]);
        let deleted = balancer.client().delete("spec/login", Some(TOKEN)).await;
        assert_eq!(deleted.is_ok(), is_retired, "a node that has never received it has not retired it");
        assert_eq!(wanted(&balancer), ["unknown", "a", "a", "a", "a", "a"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_conditional_post_has_an_unknown_outcome_if_its_node_stays_away() {
    let balancer = Node::new([cursor_of("a"), Reply::empty(502)].into_iter().chain(only("b")));
    let twice = RetryPolicy { attempts_max: 2.try_into().unwrap(), ..RetryPolicy::default() };
    let client = balancer.client_of(|builder| builder.retry(twice));
    read(&client).await;
    let options = PostOptions { precondition: Precondition::Token(TOKEN.to_owned()), ack: None };
    let error = client.post(&transition(), &options).await.unwrap_err();
    assert_eq!((error.kind(), error.outcome()), (Some(Kind::OtherNode), Outcome::Unknown));
    assert_eq!(wanted(&balancer)[1..], ["a"; 17]);
}

#[tokio::test(start_paused = true)]
async fn a_leave_whose_response_is_lost_takes_no_second_node_out() {
    let balancer = Node::new([refused_by("a"), Reply::Drop, refused_by("b"), of("a", Reply::empty(204))]);
    balancer.client().leave().await.unwrap();
    assert_eq!(wanted(&balancer), ["unknown", "a", "a", "a"]);
}

#[tokio::test(start_paused = true)]
async fn a_later_post_to_the_same_url_asks_to_be_stamped_after_the_earlier_one() {
    let balancer = Node::new(["a", "b"].map(|node| of(node, Reply::json(201, &accepted()))));
    let client = balancer.client();
    for _ in 0..2 {
        client.post(&transition(), &PostOptions::default()).await.unwrap();
    }
    let second: serde_json::Value = serde_json::from_slice(&balancer.finished()[1].body).unwrap();
    assert_eq!(second["committed_version"], TOKEN);
}

#[tokio::test(start_paused = true)]
async fn a_batch_follows_the_last_write_to_its_node_or_waits_out_clock_drift() {
    let line = format!("{}\n", json!({"status": 201, "body": accepted()}));
    let taken_by = |node| of(node, Reply::stream("application/x-ndjson", &[&line]));
    let lines = [Bytes::from(json!(transition()).to_string())];
    let balancer = Node::new([taken_by("a"), refused_by("b"), taken_by("a")]);
    let (client, began) = (balancer.client(), Instant::now());
    client.post_batch(&lines).await.unwrap();
    client.post_batch(&lines).await.unwrap();
    assert_eq!(wanted(&balancer), ["any", "a", "a"]);
    assert_eq!(began.elapsed(), Duration::ZERO);

    balancer.expect(only("b").chain([taken_by("b")]));
    client.post_batch(&lines).await.unwrap();
    assert_eq!(wanted(&balancer)[15..], ["a", "any"]);
    assert!(began.elapsed() >= DRIFT_MAX);
}

#[tokio::test(start_paused = true)]
async fn a_download_that_one_node_does_not_know_asks_for_the_latest_state() {
    let balancer = Node::new([Reply::problem(Kind::NotFound), Reply::stream("text/plain", &["bytes"])]);
    balancer.client().download(&Digest::of(b"bytes"), 0).await.unwrap();
    let seen = balancer.finished();
    assert_eq!([&seen[0], &seen[1]].map(|request| request.header("plimsoll-consistency")), [None, Some("latest")]);
}

//! Tokens that expire.

use std::convert::Infallible;
use std::future::{pending, ready};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;

use plimsoll_wire::problem::Kind;

use super::batches::{NDJSON, body, line, ok, refused};
use super::feed::{EVENTS, event};
use super::node::{Node, ReceivedRequest, Reply};
use super::world::World;
use crate::{ChangesQuery, Client, Outcome, RetryPolicy};

/// A client whose tokens are 1, 2 and so on.
fn counting(node: &Arc<Node>, retry: RetryPolicy) -> Client {
    let count = AtomicU32::new(1);
    let source = move || ready(Ok::<_, Infallible>(count.fetch_add(1, SeqCst).to_string()));
    node.client_of(|builder| builder.token_source(source).retry(retry))
}

fn tokens(seen: &[ReceivedRequest]) -> Vec<&str> {
    seen.iter().map(|request| request.header("authorization").unwrap().strip_prefix("Bearer ").unwrap()).collect()
}

fn expired() -> Reply {
    Reply::problem(Kind::Unauthenticated)
}

#[tokio::test(start_paused = true)]
async fn each_attempt_has_the_current_token() {
    let node = Node::new([expired(), Reply::problem(Kind::NotReady), expired(), Reply::empty(204)]);
    counting(&node, RetryPolicy::default()).delete("a", None).await.unwrap();
    assert_eq!(tokens(&node.finished()), ["1", "2", "3", "4"]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_token_is_renewed_once_under_any_retry_policy() {
    for retry in [RetryPolicy::never(), RetryPolicy::default()] {
        let node = Node::new([expired(), expired()]);
        let error = counting(&node, retry).projection("a").await.unwrap_err();
        assert_eq!((error.kind(), error.attempts()), (Some(Kind::Unauthenticated), 2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_fixed_token_can_be_a_long_jwt_and_is_not_sent_again() {
    let jwt = format!("e30.{}.c2ln", "a-_Z".repeat(4_000));
    let node = Node::new([expired()]);
    let error = node.client_of(|builder| builder.token(&jwt)).projection("a").await.unwrap_err();
    assert_eq!(error.attempts(), 1);
    assert_eq!(tokens(&node.finished()), [&jwt]);
}

#[tokio::test(start_paused = true)]
async fn the_feed_resumes_with_the_next_token() {
    let node = Node::new([
        Reply::stream(EVENTS, &[&event("p-1", "a")]),
        expired(),
        Reply::stream(EVENTS, &[&event("p-2", "b")]),
        expired(),
        expired(),
    ]);
    let mut changes = counting(&node, RetryPolicy::default()).changes(ChangesQuery::default());
    assert_eq!(changes.next().await.unwrap().position, "p-1");
    assert_eq!(changes.next().await.unwrap().position, "p-2");
    assert_eq!(changes.next().await.unwrap_err().kind(), Some(Kind::Unauthenticated));
    let seen = node.finished();
    assert_eq!(tokens(&seen), ["1", "2", "3", "4", "5"]);
    assert_eq!(seen[2].header("last-event-id"), Some("p-1"));
}

fn expires_after(transition_id: &str) -> Reply {
    Reply::stream(NDJSON, &[&ok("a", transition_id), &refused(Kind::Unauthenticated)])
}

#[tokio::test(start_paused = true)]
async fn a_batch_outlasts_several_tokens() {
    let lines = ["1", "2", "3"].map(|transition_id| line("a", transition_id));
    let node = Node::new(["1", "2", "3"].map(expires_after));
    let answers = counting(&node, RetryPolicy::never()).post_batch_in_order(&lines).await.unwrap();
    assert!(answers.iter().map(|answer| answer.status).eq([201; 3]));
    let seen = node.finished();
    assert_eq!(tokens(&seen), ["1", "2", "3"]);
    assert_eq!(seen[1].body, body(&lines[1..]));
}

#[tokio::test(start_paused = true)]
async fn a_batch_whose_fixed_token_expires_leaves_the_rest_of_its_lines_open() {
    let lines = ["1", "2", "3"].map(|transition_id| line("a", transition_id));
    let failure = Node::new([expires_after("1")]).client().post_batch_in_order(&lines).await.unwrap_err();
    assert_eq!(failure.error.kind(), Some(Kind::Unauthenticated));
    assert!(failure.answers.iter().map(Option::is_some).eq([true, false, false]));
}

#[tokio::test(start_paused = true)]
async fn a_failed_token_source_is_named_and_no_node_is_blamed() {
    let world = World::built(|builder| builder.token_source(|| ready(Err("the issuer is down"))));
    let error = world.client.delete("a", None).await.unwrap_err();
    assert_eq!(error.to_string(), "cannot get a token: the issuer is down");
    assert!(error.cause().lacks_token() && error.is_transient());
    assert!(world.switches().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_token_source_that_hangs_leaves_no_doubt_about_a_write() {
    let client = Node::new([]).client_of(|builder| builder.token_source(pending::<Result<String, Infallible>>));
    let error = client.delete("a", None).await.unwrap_err();
    assert!(error.cause().lacks_token());
    assert_eq!(error.outcome(), Outcome::NotApplied);
}

#[tokio::test(start_paused = true)]
async fn the_error_about_an_invalid_token_does_not_show_it() {
    let source = || ready(Ok::<_, Infallible>("open sesame".to_owned()));
    let error = Node::new([]).client_of(|builder| builder.token_source(source)).projection("a").await.unwrap_err();
    assert!(error.cause().lacks_token());
    assert!(!format!("{error} {error:?}").contains("sesame"));
}

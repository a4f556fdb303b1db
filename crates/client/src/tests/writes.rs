//! The log and repairs, whose pages and steps are valid at one node only.

use std::time::Duration;

use plimsoll_wire::http::v1::{UndoRequest, WriteSelection};
use plimsoll_wire::problem::Kind;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::TIME;
use super::balancer::{of, only, refused_by, wanted};
use super::node::{Node, Reply};
use crate::{Outcome, RetryPolicy, WriteOrder};

fn step(node: &'static str, changed: u64, next: Option<&str>) -> Reply {
    let body = json!({"changed": changed, "unchanged": 1, "started_at": TIME, "current": true, "next": next});
    of(node, Reply::json(200, &body))
}

fn writes(ids: &[&str]) -> Value {
    ids.iter().map(|id| json!({"artifact_id": "a", "transition_id": id, "accepted_at": TIME, "stamp": "s"})).collect()
}

fn page(node: &'static str, ids: &[&str], next: Option<&str>) -> Reply {
    of(node, Reply::json(200, &json!({"items": writes(ids), "next": next})))
}

fn gone(node: &'static str) -> Reply {
    of(node, Reply::problem(Kind::PositionGone))
}

#[tokio::test(start_paused = true)]
async fn the_steps_of_a_repair_stay_at_one_node_and_are_added_up() {
    let balancer = Node::new([step("a", 2, Some("s-1")), refused_by("b"), step("a", 3, None)]);
    let repair = balancer.client().undo(&UndoRequest::default()).await.unwrap();
    assert_eq!((repair.changed, repair.unchanged), (5, 2));
    assert_eq!(wanted(&balancer), ["any", "a", "a"]);
}

#[tokio::test(start_paused = true)]
async fn a_repair_starts_again_if_its_node_is_lost() {
    let script = [step("a", 2, Some("s-1"))].into_iter().chain(only("b")).chain([gone("b"), step("b", 3, None)]);
    let balancer = Node::new(script);
    assert_eq!(balancer.client().undo(&UndoRequest::default()).await.unwrap().changed, 3);
    let last: Value = serde_json::from_slice(&balancer.finished().pop().unwrap().body).unwrap();
    assert_eq!(last.get("after"), None);
}

#[tokio::test(start_paused = true)]
async fn a_repair_that_fails_after_a_change_has_an_unknown_outcome() {
    let node = Node::new([step("a", 2, Some("s-1")), Reply::problem(Kind::Forbidden), Reply::problem(Kind::Forbidden)]);
    let error = node.client().undo(&UndoRequest::default()).await.unwrap_err();
    assert_eq!((error.kind(), error.outcome()), (Some(Kind::Forbidden), Outcome::Unknown));
}

#[tokio::test(start_paused = true)]
async fn the_first_step_may_take_ten_seconds_whatever_the_timeout() {
    let node = Node::new([Reply::Silence]);
    let client = node.client_of(|builder| builder.timeout(Duration::from_secs(1)).retry(RetryPolicy::never()));
    let began = Instant::now();
    client.undo(&UndoRequest::default()).await.unwrap_err();
    assert!(began.elapsed() > Duration::from_secs(11));
}

#[tokio::test(start_paused = true)]
async fn the_log_returns_each_write_once_although_its_node_is_lost() {
    let at_first = [page("a", &["t-1"], Some("p-1")), refused_by("b"), page("a", &[], Some("p-2"))];
    let balancer =
        Node::new(at_first.into_iter().chain(only("b")).chain([gone("b"), page("b", &["t-2", "t-1"], None)]));
    let mut log = balancer.client().writes(&WriteSelection::default(), WriteOrder::OldestFirst);
    let mut ids = Vec::new();
    while let Some(page) = log.next_page().await.unwrap() {
        ids.extend(page.into_iter().filter_map(|write| write.transition_id));
    }
    assert_eq!(ids, ["t-1", "t-2"]);
    assert_eq!(balancer.finished().pop().unwrap().path, "/writes?limit=1000");
}

#[tokio::test(start_paused = true)]
async fn a_follower_gets_its_first_position_at_once_and_finds_the_only_node_that_knows_it() {
    let feed = |ids: &[&str]| of("a", Reply::json(200, &json!({"items": writes(ids), "position": "a-1-7"})));
    let balancer = Node::new([feed(&[]), gone("b"), refused_by("b"), feed(&["t-1"])]);
    let mut follower = balancer.client().follow_writes(&WriteSelection::default(), None);
    assert_eq!(follower.next_page().await.unwrap().len(), 0);
    assert_eq!(follower.next_page().await.unwrap().len(), 1);
    let seen = balancer.finished();
    assert_eq!([seen[0].header("prefer"), seen[1].header("prefer")], [None, Some("wait=15")]);
    assert_eq!((&*seen[3].path, seen[3].header("plimsoll-node")), ("/writes/feed?position=a-1-7", Some("a")));
}

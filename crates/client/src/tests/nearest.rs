//! The order of endpoints, the refusals of proxies, and the return of a feed.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use plimsoll_wire::problem::Kind;
use serde_json::json;
use tokio::time::timeout;

use super::accepted;
use super::feed::{EVENTS, event, portable, resumed_from};
use super::freshness::heartbeat;
use super::node::Reply;
use super::world::World;
use crate::{Changes, ChangesQuery, EndpointOrder, PostOptions};

#[tokio::test(start_paused = true)]
async fn equally_near_endpoints_keep_their_order_from_the_first_call() {
    let world = World::new();
    world.b.moves_to_distance(17);
    assert_eq!(world.reader_after(Duration::ZERO).await, ["b", "b"]);
}

#[tokio::test(start_paused = true)]
async fn the_given_order_ignores_distance_in_failover_and_failback() {
    let world = World::built(|builder| builder.endpoint_order(EndpointOrder::Given));
    assert_eq!(world.reader_after(Duration::ZERO).await, ["c", "c"]);
    world.c.is_down.store(true, SeqCst);
    assert_eq!(world.reader_after(Duration::ZERO).await, ["b", "b"]);
    world.c.is_down.store(false, SeqCst);
    assert_eq!(world.reader_after(Duration::from_secs(5)).await, ["b", "c"]);
}

#[tokio::test(start_paused = true)]
async fn the_nearest_node_is_found_soon_if_it_was_down_at_the_start() {
    let world = World::new();
    world.a.is_down.store(true, SeqCst);
    assert_eq!(world.reader_after(Duration::ZERO).await, ["b", "b"]);
    world.a.is_down.store(false, SeqCst);
    assert_eq!(world.reader_after(Duration::from_secs(5)).await, ["b", "a"]);
}

fn proxy_refusals() -> Vec<Reply> {
    let mut replies = Vec::from([302, 401, 403, 404, 429, 521].map(Reply::empty));
    replies.push(Reply::stream("text/html", &["<html>"]));
    replies.push(Reply::json(404, &json!({"type": "about:blank", "title": "", "status": 404, "detail": ""})));
    replies
}

#[tokio::test(start_paused = true)]
async fn posts_and_feeds_fail_over_when_a_proxy_refuses() {
    for refusal in proxy_refusals() {
        let world = World::at_a(|builder| builder).await;
        world.a.expect([refusal]);
        world.b.expect([Reply::json(201, &accepted())]);
        world.post(&PostOptions::default()).await.unwrap();
        assert_eq!(world.switches(), ["a to b"]);
    }
    for refusal in proxy_refusals() {
        let world = World::at_a(|builder| builder).await;
        world.a.expect([refusal]);
        world.b.expect([Reply::open_stream(EVENTS, &[&event("b-1", "x")])]);
        world.client.changes(ChangesQuery::default()).next().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn refusals_of_proxies_end_a_request_only_if_no_node_may_recover() {
    let world = World::at_a(|builder| builder).await;
    world.a.expect([Reply::problem(Kind::NotReady), Reply::json(201, &accepted())]);
    world.b.expect([Reply::empty(404)]);
    world.c.expect([Reply::empty(404)]);
    world.post(&PostOptions::default()).await.unwrap();

    world.nodes().iter().for_each(|node| node.expect([Reply::empty(404)]));
    assert_eq!(world.post(&PostOptions::default()).await.unwrap_err().attempts(), 3);
}

async fn idle(changes: &mut Changes, seconds: u64) {
    timeout(Duration::from_secs(seconds), changes.next()).await.unwrap_err();
}

/// A follower that has moved to b. Node a has just come back.
async fn failed_over(world: &World, first_event: String) -> Changes {
    world.a.is_down.store(true, SeqCst);
    world.b.expect([Reply::heartbeats(first_event)]);
    let mut changes = world.client.changes(ChangesQuery::default());
    idle(&mut changes, 60).await;
    assert_eq!(changes.url(), Some("http://b.test"));
    world.a.is_down.store(false, SeqCst);
    changes
}

#[tokio::test(start_paused = true)]
async fn an_idle_feed_returns_to_the_nearest_node_and_stays_although_it_is_cut_off() {
    let world = World::at_a(|builder| builder).await;
    let mut changes = failed_over(&world, heartbeat("b", "current")).await;
    world.a.expect([Reply::heartbeats(heartbeat("a", "cut_off"))]);
    idle(&mut changes, 8).await;
    assert_eq!(resumed_from(&world.a), [Some(portable("b", 1))]);
    idle(&mut changes, 120).await;
    assert_eq!(changes.url(), Some("http://a.test"));
}

#[tokio::test(start_paused = true)]
async fn a_refused_return_keeps_the_feed_and_backs_off() {
    let world = World::at_a(|builder| builder).await;
    let mut changes = failed_over(&world, heartbeat("b", "current")).await;
    world.a.expect((0..100).map(|_| Reply::problem(Kind::PositionGone)));
    idle(&mut changes, 120).await;
    assert!((2..=6).contains(&world.a.seen().len()));
    assert_eq!(world.b.finished().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_feed_does_not_return_if_its_position_is_valid_at_one_node_only() {
    let world = World::at_a(|builder| builder).await;
    let mut changes = failed_over(&world, "id: b-1\n\n".to_owned()).await;
    world.a.expect([Reply::heartbeats(heartbeat("a", "current"))]);
    idle(&mut changes, 60).await;
    assert!(world.a.seen().is_empty());
}

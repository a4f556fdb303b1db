//! The freshness of reads and of the change feed.

use std::time::Duration;

use plimsoll_wire::problem::Kind;
use serde_json::json;
use tokio::time::{Instant, timeout};

use super::feed::{EVENTS, event, portable, resumed_from};
use super::node::{Node, Reply};
use super::world::World;
use super::{TIME, cursor};
use crate::{Changes, ChangesQuery, CursorQuery, FeedStatus, FeedUpdate, FreshnessTracker};

const RECENT: (&str, &str) = ("plimsoll-staleness-ms", "700");
const STALE: (&str, &str) = ("plimsoll-freshness", "stale");
const MISSING: (&str, &str) = ("plimsoll-regions-missing", "eu, us");

pub(super) fn heartbeat(node: &str, state: &str) -> String {
    let freshness = json!({"state": state, "staleness_ms": 700, "regions_missing": []});
    let data = json!({"time": TIME, "heartbeat_ms": 4_000, "elapsed_ms": 0, "freshness": freshness, "staleness_max_ms": 13_000});
    format!("id: {}\nevent: position\ndata: {data}\n\n", portable(node, 1))
}

async fn update(changes: &mut Changes) -> String {
    match changes.next_update().await.unwrap() {
        FeedUpdate::Change(event) => event.change.artifact_id,
        FeedUpdate::Status(FeedStatus::Connected(freshness)) => freshness.state,
        FeedUpdate::Status(FeedStatus::Disconnected) => "disconnected".to_owned(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_tracker_keeps_the_least_current_read_even_if_that_found_nothing() {
    for (headers, expected) in [
        (vec![RECENT], "current"),
        (vec![RECENT, MISSING, STALE], "stale"),
        (vec![("plimsoll-staleness-ms", "30000"), ("plimsoll-freshness", "current")], "current"),
        (vec![("plimsoll-staleness-ms", "unknown"), STALE], "stale"),
        (vec![RECENT, MISSING, ("plimsoll-freshness", "cut_off")], "cut_off"),
        (vec![RECENT, ("plimsoll-freshness", "a_later_state")], "stale"),
    ] {
        let node = Node::new([
            Reply::problem(Kind::NotReady).with_headers(&[RECENT, MISSING, STALE]),
            Reply::problem(Kind::NotProjected).with_headers(&headers),
            Reply::json(200, &cursor()).with_headers(&[RECENT]),
        ]);
        let tracker = FreshnessTracker::default();
        let client = node.client().with_freshness_tracker(&tracker);
        client.projection("spec").await.unwrap_err();
        client.cursor("spec", &CursorQuery::default()).await.unwrap();
        assert_eq!(tracker.worst().unwrap().state, expected, "{headers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_feed_that_is_cut_off_catches_up_only_while_its_heartbeats_say_so() {
    let behind = heartbeat("a", "cut_off").replace("\"elapsed_ms\"", "\"catching_up\":true,\"elapsed_ms\"");
    let events =
        [behind, event(&portable("a", 1), "missed"), heartbeat("a", "cut_off"), event(&portable("a", 2), "new")];
    let node = Node::new([Reply::broken_stream(EVENTS, &[&events.concat()])]);
    let mut changes = node.client().changes(ChangesQuery::default());
    assert!(changes.is_catching_up());
    for expected in [true, false] {
        while changes.step().await.unwrap().is_none() {}
        assert_eq!(changes.is_catching_up(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn each_change_of_state_is_reported_once_among_the_changes() {
    let events = [
        heartbeat("a", "catching_up"),
        event(&portable("a", 1), "spec"),
        heartbeat("a", "cut_off"),
        heartbeat("a", "cut_off").replace("700", "4700"),
        heartbeat("a", "a_later_state"),
    ];
    let node = Node::new([
        Reply::broken_stream(EVENTS, &[&events.concat()]),
        Reply::Refuse,
        Reply::heartbeats(heartbeat("a", "current")),
    ]);
    let mut changes = node.client().changes(ChangesQuery::default());
    for expected in ["catching_up", "spec", "cut_off", "stale", "disconnected", "current"] {
        assert_eq!(update(&mut changes).await, expected);
    }
    timeout(Duration::from_mins(5), changes.next_update()).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_falls_behind_its_feed_is_stale_until_it_has_caught_up() {
    let sent_at = |ms: u64| heartbeat("a", "current").replace("\"elapsed_ms\":0", &format!("\"elapsed_ms\":{ms}"));
    let change = || event(&portable("a", 1), "spec");
    let events = [sent_at(0), change(), sent_at(4_000), change(), sent_at(20_000)];
    let node = Node::new([Reply::open_stream(EVENTS, &[&events.concat()])]);
    let mut changes = node.client().changes(ChangesQuery::default());
    assert_eq!(update(&mut changes).await, "current");
    tokio::time::sleep(Duration::from_secs(20)).await;
    for expected in ["stale", "spec", "spec", "current"] {
        assert_eq!(update(&mut changes).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_staleness_of_the_node_and_the_silence_of_its_feed_add_up() {
    let report = heartbeat("a", "current").replace("700", "11000");
    let node = Node::new([Reply::open_stream(EVENTS, &[&report])]);
    let mut changes = node.client().changes(ChangesQuery::default());
    assert_eq!(update(&mut changes).await, "current");
    let began = Instant::now();
    assert_eq!(update(&mut changes).await, "stale");
    assert_eq!(began.elapsed().as_secs(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_silent_feed_moves_to_another_node_after_ten_seconds_even_if_the_caller_keeps_cancelling() {
    let world = World::at_a(|builder| builder).await;
    world.a.expect([Reply::open_stream(EVENTS, &[&heartbeat("a", "current")])]);
    world.b.expect([Reply::heartbeats(heartbeat("b", "current"))]);
    let mut changes = world.client.changes(ChangesQuery::default());
    assert_eq!(update(&mut changes).await, "current");
    let began = Instant::now();
    for _ in 0..30 {
        timeout(Duration::from_millis(300), changes.next_update()).await.unwrap_err();
    }
    assert_eq!(update(&mut changes).await, "disconnected");
    assert_eq!(update(&mut changes).await, "current");
    assert_eq!(began.elapsed().as_secs(), 10);
    assert_eq!(resumed_from(&world.b), [Some(portable("a", 1))]);
}

//! Faults that the change feeds of other stores have had. Each test names the report.

use futures_util::future::join_all;

use super::*;
use crate::tests::old_conflict;

/// <https://github.com/etcd-io/etcd/issues/18089>
#[tokio::test(start_paused = true)]
async fn a_deletion_survives_the_purge_for_a_reader_that_stopped_at_any_event() {
    let world = World::new(Sizes::USUAL);
    world.post("gone").await;
    world.delete("one", "gone").await;
    world.post("other").await;
    // The deletion hides it, so it is purged too.
    world.absorb(world.status("gone"), 2, 1).await;
    let events = world.open_at(EVERYTHING, 1).drain().await;
    world.purge().await;
    assert_eq!(world.app.projections.purged_transitions(), 2);
    sleep(Duration::from_secs(1)).await;
    for (index, event) in events.iter().enumerate() {
        let rest = world.open(EVERYTHING, &event.id).drain().await;
        assert!(versions_of(&[&events[..=index], &rest].concat())["gone"].is_deleted, "after {event:?}");
    }
}

/// <https://github.com/etcd-io/etcd/issues/15220>
#[tokio::test(start_paused = true)]
async fn a_heartbeat_in_a_backlog_does_not_overtake_the_changes() {
    let world = World::new(Sizes::SMALL);
    world.post_all("one", (0..20).map(|number| world.status(&number.to_string()))).await;
    let mut feed = world.open_at(EVERYTHING, 0);
    let mut events = Vec::new();
    while artifacts_of(&events).len() < 20 {
        sleep(Duration::from_secs(5)).await;
        events.extend(feed.block().await);
        let heartbeat = events.last().filter(|event| event.change.is_none()).expect("a heartbeat is due");
        assert_eq!(heartbeat.id.position.sequence, artifacts_of(&events).len() as u64);
    }
}

/// <https://github.com/kragniz/python-etcd3/issues/729>
#[tokio::test(start_paused = true)]
async fn a_reader_that_stops_between_two_events_of_one_fact_gets_the_second() {
    let mut sizes = Sizes::SMALL;
    sizes.block_bytes = 1;
    // After the first event the block is full, and the cache has the state of the second or lacks it.
    for cached in [EVERYTHING, under(&["loser"])] {
        let world = World::new(sizes);
        old_conflict::store(&world.app.projections, &*world.disk, "winner", "loser").await;
        let mut other = world.open_at(cached, 1);
        other.drain().await;
        let mut feed = world.open_at(EVERYTHING, 1);
        feed.block().await;
        let mut events = feed.block().await;
        events.retain(|event| event.change.is_some());
        assert_eq!(artifacts_of(&events), ["loser", "winner"], "{cached:?}");
        assert!(artifacts_of(&world.open(EVERYTHING, &events[0].id).drain().await).contains(&"winner"), "{cached:?}");
    }
}

/// <https://github.com/apache/couchdb/issues/1221>
#[tokio::test(start_paused = true)]
async fn a_filtered_feed_that_is_cut_after_each_event_skips_no_match_at_any_boundary() {
    for distance in 1..=6 {
        let world = World::new(Sizes::SMALL);
        let name = |number| format!("{}/{number}", if number % distance == 0 { "mine" } else { "theirs" });
        let artifacts = Vec::from_iter((0..30).map(name));
        world.post_all("one", artifacts.iter().map(|artifact| world.status(artifact))).await;
        let mut position = world.position(0);
        for expected in artifacts.iter().filter(|artifact| artifact.starts_with("mine/")) {
            let events = world.open(under(&["mine/"]), &position).drain().await;
            assert_eq!(artifacts_of(&events)[0], expected);
            position = events.into_iter().find(|event| event.change.is_some()).unwrap().id;
        }
    }
}

/// <https://github.com/couchbase/sync_gateway/issues/268>
#[tokio::test(start_paused = true)]
async fn a_position_whose_fact_was_replaced_does_not_start_the_feed_over() {
    let world = World::new(Sizes::USUAL);
    world.post("early").await;
    let moved = world.status("moved");
    world.post_all("one", [moved.clone(), world.status("late")]).await;
    world.absorb(moved, 2, 1).await;
    assert_eq!(artifacts_of(&world.open_at(EVERYTHING, 2).drain().await), ["late", "moved"]);
}

/// <https://github.com/couchbase/sync_gateway/issues/2383>
#[tokio::test(start_paused = true)]
async fn a_reader_that_leaves_while_it_fills_the_cache_leaves_no_hole_for_the_others() {
    let world = World::new(Sizes::USUAL);
    world.post_all("one", ["a", "b", "c"].map(|artifact| world.status(artifact))).await;
    world.stall.send_replace(true);
    assert!(timeout(QUIET, world.post("b")).await.is_err(), "the post waits for the disk");
    let mut leaving = world.open_at(EVERYTHING, 0);
    let mut staying = world.open_at(EVERYTHING, 0);
    for feed in [&mut leaving, &mut staying] {
        assert_eq!(artifacts_of(&feed.drain().await), [""; 0], "the state of b is not durable");
    }
    drop(leaving);
    world.stall.send_replace(false);
    let versions = versions_of(&staying.drain().await);
    for artifact in ["a", "b", "c"] {
        assert_eq!(versions.get(artifact), world.version("one", artifact).await.as_ref());
    }
}

/// <https://github.com/kubernetes/kubernetes/pull/49992>
#[tokio::test(start_paused = true)]
async fn a_feed_just_before_the_first_cached_change_gets_the_change_in_between() {
    let world = World::new(Sizes::USUAL);
    world.post("listed").await;
    world.post("between").await;
    let mut live = world.open_at(EVERYTHING, world.end());
    live.drain().await;
    world.post("cached").await;
    assert_eq!(artifacts_of(&live.drain().await), ["cached"]);
    assert_eq!(artifacts_of(&world.open_at(EVERYTHING, 1).drain().await), ["between", "cached"]);
}

/// <https://github.com/etcd-io/etcd/issues/8411> and <https://github.com/hashicorp/consul/issues/195>
#[tokio::test(start_paused = true)]
async fn a_repair_and_a_deletion_under_its_prefix_wake_a_quiet_feed() {
    let world = World::new(Sizes::USUAL);
    let mut feed = world.open_at(under(&["specs/"]), 0);
    feed.drain().await;
    world.absorb(world.status("specs/login"), 2, 1).await;
    assert!(!versions_of(&feed.drain().await)["specs/login"].is_deleted);
    world.delete("one", "specs/login").await;
    assert!(versions_of(&feed.drain().await)["specs/login"].is_deleted);
}

/// <https://github.com/kubernetes/kubernetes/issues/86483> and <https://github.com/etcd-io/etcd/issues/22264>
#[tokio::test(start_paused = true)]
async fn a_crowd_of_feeds_far_behind_reads_the_log_about_once() {
    let world = World::new(Sizes::USUAL);
    world.post_all("one", (0..3_000).map(|number| world.status(&format!("busy/{}", number % 100)))).await;
    world.post("quiet/new").await;
    let rows_read_by = async |feeds: u64| {
        let before = world.disk.log_rows.load(Ordering::Relaxed);
        let world = &world;
        let open = |number| async move { world.open_at(under(&["quiet/"]), feeds - number).drain().await };
        for events in join_all((0..feeds).map(open)).await {
            assert_eq!(artifacts_of(&events), ["quiet/new"]);
        }
        // The cache is emptied after the last feed.
        sleep(Duration::from_secs(1)).await;
        world.disk.log_rows.load(Ordering::Relaxed) - before
    };
    let (by_one, by_many) = (rows_read_by(1).await, rows_read_by(300).await);
    assert!(by_one > 0 && by_many <= 2 * by_one, "{by_many} rows against {by_one}");
}

/// <https://github.com/etcd-io/etcd/issues/16839>
#[tokio::test(start_paused = true)]
async fn stalled_readers_of_large_artifacts_keep_nothing_in_the_cache() {
    let world = World::new(Sizes::SMALL);
    let mut stalled = Vec::new();
    let mut healthy = world.open_at(EVERYTHING, 0);
    for number in 0..40 {
        let artifact = number.to_string();
        let attributes = BTreeMap::from([("text".to_owned(), "v".repeat(4_000).into())]);
        world.post_all("one", [Draft { attributes, ..world.status(&artifact) }]).await;
        assert_eq!(artifacts_of(&healthy.drain().await), [artifact]);
        let mut feed = world.open_at(EVERYTHING, number);
        feed.block().await;
        feed.block().await;
        stalled.push(feed);
        let bytes = world.source.cache.read().bytes;
        assert!(bytes < 24 << 10, "{bytes} bytes after {number} artifacts, with a limit of 16 KiB");
    }
    assert_eq!(artifacts_of(&stalled[0].drain().await).len(), 39);
}

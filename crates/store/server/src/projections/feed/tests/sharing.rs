//! What feeds cost when many are behind, and what they skip when they come from another member.

use plimsoll_storage::projection::{ClosedTime, Portable};

use super::super::source::Publisher;
use super::*;

#[tokio::test(start_paused = true)]
async fn a_reader_from_another_member_gets_only_what_its_closed_time_does_not_cover() {
    let world = World::new(Sizes::USUAL);
    for (artifact, node, age) in [("later", 2, 9), ("seen", 2, 10), ("of-a-newcomer", 4, 15), ("seen-too", 3, 11)] {
        world.absorb(world.status(artifact), node, age).await;
    }
    world.absorb(world.status("seen"), 3, 8).await;
    let seen = ClosedTime::new(UnixNanos::new(NOW - 10), [2, 3].map(NodeId::new));
    let portable = Portable { seen, end: world.end(), latest: UnixNanos::new(NOW) };
    // The reader may have lost it again, by an event or a list of this node.
    world.absorb(world.status("seen-but-new-here"), 3, 12).await;
    let mut feed = world.open(EVERYTHING, &Bookmark { portable: Some(portable), ..world.position(0) });
    assert_eq!(artifacts_of(&feed.drain().await), ["later", "of-a-newcomer", "seen", "seen-but-new-here"]);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_over_many_segments_has_each_artifact_once() {
    let world = World::new(Sizes::USUAL);
    world.post_all("one", (0..3_500).map(|number| world.status(&format!("busy/{}", number % 200)))).await;
    let events = world.open_at(EVERYTHING, 0).drain().await;
    assert_eq!(artifacts_of(&events).len(), 200);
    assert_eq!(versions_of(&events).get("busy/7"), world.version("one", "busy/7").await.as_ref());
}

#[tokio::test(start_paused = true)]
async fn a_feed_that_resumes_right_after_a_read_has_no_older_version_than_that_read() {
    let world = World::new(Sizes::USUAL);
    let mut other = world.open_at(EVERYTHING, 0);
    world.post("spec").await;
    assert_eq!(artifacts_of(&other.drain().await), ["spec"]);
    // The source's task pauses after this post, so it has not seen the deletion when the feed begins.
    world.post("other").await;
    tokio::task::yield_now().await;
    world.delete("one", "spec").await;
    let events = world.open_at(under(&["spec"]), 0).drain().await;
    assert!(
        events.iter().filter_map(|event| event.change.as_ref()).all(|(_, version)| version.is_deleted),
        "{events:?}"
    );
    assert_eq!(artifacts_of(&events), ["spec"]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_of_constant_changes_is_stale_by_no_more_than_its_round() {
    let world = World::new(Sizes::SMALL);
    let mut feed = world.open_at(EVERYTHING, 0);
    let mut heartbeats = Vec::new();
    for _ in 0..60 {
        world.post_all("one", ["a", "b", "c", "d"].map(|artifact| world.status(artifact))).await;
        sleep(Duration::from_secs(1)).await;
        let block = feed.0.next().await.unwrap().unwrap();
        let mut lines = std::str::from_utf8(&block).unwrap().lines();
        heartbeats.extend(lines.find(|line| line.contains("freshness")).map(str::to_owned));
    }
    assert!(
        heartbeats.len() >= 14 && heartbeats.iter().all(|data| data.contains(r#""state":"current""#)),
        "{heartbeats:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_source_that_keeps_pace_stays_current_although_it_never_reaches_the_end() {
    let world = World::new(Sizes::SMALL);
    let source = Source::new(&world.app, Sizes::SMALL);
    let mut publisher = Publisher::start(&source);
    let post_a_segment = || world.post_all("one", [(); 5].map(|()| world.status("hot")));
    post_a_segment().await;
    for _ in 0..20 {
        sleep(Duration::from_secs(1)).await;
        post_a_segment().await;
        assert_eq!(publisher.read_page().await, None, "it is a segment behind");
        assert!(source.tip.read().complete_as_of.elapsed() <= Duration::from_secs(1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_part_of_the_log_that_cannot_be_read_ends_the_feed_and_is_not_skipped() {
    let world = World::new(Sizes::USUAL);
    let mut feed = world.open_at(EVERYTHING, 0);
    let position = feed.drain().await.pop().unwrap().id;
    world.disk.has_broken_log.store(true, Ordering::Relaxed);
    world.post("spec").await;
    assert!(feed.0.next().await.unwrap().is_err());
    world.disk.has_broken_log.store(false, Ordering::Relaxed);
    assert_eq!(artifacts_of(&world.open(EVERYTHING, &position).drain().await), ["spec"]);
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_falls_behind_is_told_that_it_is_stale() {
    let world = World::new(Sizes::SMALL);
    let mut feed = world.open_at(EVERYTHING, 0);
    feed.drain().await;
    world.post_all("one", (0..100).map(|number| world.status(&number.to_string()))).await;
    let mut text = String::new();
    for _ in 0..20 {
        sleep(Duration::from_secs(1)).await;
        text.push_str(std::str::from_utf8(&feed.0.next().await.unwrap().unwrap()).unwrap());
    }
    let last_heartbeat = text.lines().rfind(|line| line.contains("freshness")).unwrap();
    assert!(last_heartbeat.contains(r#""state":"stale""#), "{last_heartbeat}");
}

#[tokio::test(start_paused = true)]
async fn the_cache_is_emptied_when_the_last_feed_ends_and_when_it_is_not_used() {
    let world = World::new(Sizes::USUAL);
    let cached_bytes = || world.source.cache.read().bytes;
    world.post("spec").await;
    let mut feed = world.open_at(EVERYTHING, 0);
    feed.drain().await;
    assert!(cached_bytes() > 0);
    sleep(Duration::from_secs(31)).await;
    assert_eq!(cached_bytes(), 0);
    world.post("spec").await;
    feed.drain().await;
    assert!(cached_bytes() > 0);
    drop(feed);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(cached_bytes(), 0);
}

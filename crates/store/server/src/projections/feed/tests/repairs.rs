//! What feeds send after an undo, a redo and an erasure.

use plimsoll_domain::projection::{Erasure, Field, Repair, Selection};
use plimsoll_storage::projection::{RepairJob, RepairMode, RepairOrder};

use super::*;

const SECRET: &str = "hunter2";

impl World {
    /// Applies a repair to the writes that an artifact has got after a time.
    async fn repair(&self, repair: Repair, artifact: &str, after: UnixNanos) {
        let projections = &self.app.projections;
        let started_at = projections.progress().latest;
        let order = RepairOrder { repair, author: author(), started_at, is_current: true };
        let since = Some(after.after(Duration::from_nanos(1)));
        let selection = Selection { artifact: ArtifactId::parse(artifact).ok(), since, ..Selection::default() };
        let job = RepairJob { order, selection, mode: RepairMode::Apply };
        assert!(projections.repair(&tenant("one"), &job, 0).await.unwrap().changed > 0);
    }

    async fn post_secret(&self, artifact: &str) {
        self.post_all("one", [Draft { title: Some(SECRET.into()), ..self.status(artifact) }]).await;
    }

    async fn erase_title(&self, artifact: &str) {
        let erasure = Erasure { fields: [Field::Title].into(), containing: None };
        self.repair(Repair::Erase(erasure), artifact, UnixNanos::default()).await;
    }

    fn caches_secret(&self) -> bool {
        let cache = self.source.cache.read();
        let mut events = cache
            .artifacts
            .values()
            .filter_map(|artifact| artifact.state.as_ref()?.event.as_ref().map(|event| &*event.json));
        events.any(|json| json.contains(SECRET))
    }
}

impl Feed {
    /// All that it sends until it is quiet.
    async fn text(&mut self) -> String {
        let mut text = String::new();
        while let Ok(block) = timeout(QUIET, self.0.next()).await {
            text.push_str(std::str::from_utf8(&block.unwrap().unwrap()).unwrap());
        }
        text
    }
}

#[tokio::test(start_paused = true)]
async fn no_reader_at_an_old_position_gets_an_erased_title() {
    let world = World::new(Sizes::USUAL);
    world.post_secret("leak").await;
    let mut live = world.open_at(EVERYTHING, 0);
    assert!(live.text().await.contains(SECRET));
    let stalled = world.open_at(EVERYTHING, 0);
    world.erase_title("leak").await;
    let resumed = world.open_at(EVERYTHING, 0);
    for mut feed in [resumed, stalled, live] {
        let text = feed.text().await;
        assert!(text.contains("leak") && !text.contains(SECRET), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_erased_title_leaves_the_cache_even_if_no_feed_follows_its_artifact() {
    let world = World::new(Sizes::USUAL);
    let _other = world.open_at(under(&["other/"]), 0);
    world.post_secret("leak").await;
    world.open_at(EVERYTHING, 0).drain().await;
    sleep(Duration::from_secs(2)).await;
    assert!(world.caches_secret());
    world.erase_title("leak").await;
    sleep(QUIET).await;
    assert!(!world.caches_secret());
}

#[tokio::test(start_paused = true)]
async fn readers_learn_that_an_artifact_has_lost_its_last_status_and_has_got_it_back() {
    let world = World::new(Sizes::USUAL);
    world.post("spec").await;
    let mut live = world.open_at(EVERYTHING, 0);
    let mut before = versions_of(&live.drain().await)["spec"].clone();
    for (repair, is_deleted) in [(Repair::Undo, true), (Repair::Redo, false)] {
        world.repair(repair, "spec", UnixNanos::default()).await;
        let version = world.version("one", "spec").await.unwrap();
        assert!(version.is_deleted == is_deleted && before.is_lower_than(&version), "{version:?} after {before:?}");
        for feed in [&mut live, &mut world.open_at(EVERYTHING, 0)] {
            assert_eq!(versions_of(&feed.drain().await)["spec"], version);
        }
        before = version;
    }
}

#[tokio::test(start_paused = true)]
async fn an_undone_deletion_brings_the_artifact_back_with_a_later_version() {
    let world = World::new(Sizes::USUAL);
    world.post("spec").await;
    let posted_at = world.app.projections.progress().latest;
    world.delete("one", "spec").await;
    let mut live = world.open_at(EVERYTHING, 0);
    let deleted = versions_of(&live.drain().await)["spec"].clone();
    world.repair(Repair::Undo, "spec", posted_at).await;
    for feed in [&mut live, &mut world.open_at(EVERYTHING, 0)] {
        let version = &versions_of(&feed.drain().await)["spec"];
        assert!(!version.is_deleted && deleted.is_lower_than(version), "{version:?} after {deleted:?}");
    }
}

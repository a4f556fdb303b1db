//! What a store purges, and what it keeps.

use plimsoll_domain::projection::{Fact, Fingerprint, Horizon};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_test_size::small_or_full;
use plimsoll_wire::record::v1::{self, StoredFact, StoredHorizon};

use super::hooked::Hooked;
use super::*;
use crate::engine::{Batch, EngineError, KeyRange, Table};
use crate::projection::layout;

const SECOND: u64 = 1_000_000_000;

impl Fixture {
    pub(super) fn pass(&self, seconds: u64) {
        self.now.fetch_add(seconds * SECOND, Ordering::SeqCst);
    }

    pub(super) fn moment(&self) -> UnixNanos {
        UnixNanos::new(self.now.load(Ordering::SeqCst))
    }

    pub(super) async fn retire(&self, id: &str) {
        self.projections.retire(&self.tenant, artifact(id), Expectation::Any, author()).await.unwrap();
    }

    fn facts_here(&self) -> u64 {
        self.projections.fingerprint().unwrap().count
    }

    async fn until_counted(&self) {
        while self.projections.range_summary().is_none() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// All facts, as another node would bring them.
    pub(super) async fn all(&self) -> Vec<StoredFact> {
        let end = self.projections.position();
        let (mut facts, mut sequence) = (Vec::new(), 0);
        while sequence < end.sequence {
            let page = self.facts(Position { sequence, ..end }).await.unwrap();
            facts.extend(page.facts.iter().map(|(_, fact)| v1::decode_fact(fact).unwrap()));
            sequence = page.up_to;
        }
        facts
    }
}

/// One artifact that lives, one that was retired long ago, one that came back, one that was retired lately: ten facts.
async fn furnish(store: &Fixture) -> UnixNanos {
    store.accept(with_refs(draft("lives", "l-1", "new"), vec![pending("k")])).await;
    for id in ["old", "back"] {
        let refs = (0..6).map(|at| pending(&at.to_string())).collect();
        store.accept(with_refs(draft(id, &format!("{id}-1"), "new"), refs)).await;
        store.accept(draft(id, &format!("{id}-2"), "done")).await;
        store.pass(1);
        store.retire(id).await;
    }
    store.pass(1);
    let until = store.moment();
    store.pass(1);
    store.accept(draft("back", "back-3", "again")).await;
    store.accept(draft("late", "late-1", "new")).await;
    store.retire("late").await;
    until
}

async fn tokens(store: &Fixture) -> [Option<Token>; 4] {
    [store.token("lives").await, store.token("back").await, store.token("late").await, store.token("old").await]
}

#[tokio::test]
async fn purging_removes_retired_transitions_and_leaves_reads_unchanged() {
    let engine = Memory::new();
    let store = Fixture::on(Arc::new(engine.clone()));
    let until = furnish(&store).await;
    let before = tokens(&store).await;
    store.projections.purge(until).await.unwrap();
    assert_eq!((store.facts_here(), store.projections.purged_transitions()), (8, 2));
    assert_eq!(store.projections.usage(&store.tenant).unwrap().facts, 5, "deletions do not count");
    assert_eq!(tokens(&store).await, before);
    let history = store.projections.history(&store.tenant, &artifact("back"), None, 9).await.unwrap().unwrap();
    assert_eq!(history.items.len(), 1);
    assert_eq!(store.projections.range_summary().unwrap().root(), store.projections.fingerprint().unwrap());
    assert!(store.accept(draft("back", "back-2", "done")).await.repeated, "the artifact lives, so its ids are known");
    store.close();
    engine.crash();
    let store = Fixture::on(Arc::new(engine));
    store.until_counted().await;
    let counted = store.projections.range_summary().unwrap();
    assert!(!counted.was_wrong() && counted.root() == store.projections.fingerprint().unwrap());
    drop(counted);
    store.pass(9);
    assert!(!store.accept(draft("old", "old-1", "new")).await.repeated, "its id is free again");
    assert!(store.token("old").await.is_some());
    store.close();
}

/// The checkpoint already counts these facts, so purging them leaves a row behind.
#[tokio::test]
async fn purging_updates_fingerprints_that_a_checkpoint_holds() {
    let engine = Memory::new();
    let store = Fixture::on(Arc::new(engine.clone()));
    let until = furnish(&store).await;
    store.close();
    let store = Fixture::on(Arc::new(engine.clone()));
    store.pass(5);
    store.projections.purge(until).await.unwrap();
    let left = store.projections.fingerprint().unwrap();
    drop(store);
    let store = Fixture::on(Arc::new(engine));
    store.until_counted().await;
    assert_eq!(store.projections.range_summary().unwrap().root(), left);
    assert!(!store.projections.range_summary().unwrap().was_wrong());
    store.close();
}

/// A peer that has not purged them yet sends them again, and a backup can too.
#[tokio::test]
async fn purged_transitions_do_not_come_back_and_later_retries_do() {
    let store = Fixture::memory();
    let until = furnish(&store).await;
    let all = store.all().await;
    store.projections.purge(until).await.unwrap();
    let outcomes = store.projections.absorb(all.clone()).await.unwrap();
    assert!(outcomes.into_iter().all(|outcome| outcome.unwrap().repeated));
    assert_eq!(store.facts_here(), 8);
    let old = all.into_iter().find(|stored| stored.fact.transition().is_some_and(|it| it.id.as_str() == "old-1"));
    let StoredFact { tenant, fact } = old.unwrap();
    let last = Timestamp { time: store.moment(), node: NodeId::new(9) };
    let retried = StoredFact { tenant, fact: Fact { last, ..fact } };
    store.projections.absorb(vec![retried]).await.unwrap().remove(0).unwrap();
    assert_eq!((store.facts_here(), store.token("old").await), (9, None), "its stamp is that of the artifact");
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
    assert_eq!(store.facts_here(), 8, "of what was retired lately the transition went");
    store.close();
}

/// Purges on a disk of which one sync fails, and which stays broken until the power goes: a store on a slow machine would mend it
/// before. Returns whether it was done, and the store over what is left.
async fn cut_short(disk: &Memory, until: UnixNanos, fails_at: u64, kept: usize) -> (bool, Fixture) {
    let syncs = AtomicU64::new(0);
    let failing = disk.clone();
    let on_sync = move || {
        if syncs.fetch_add(1, Ordering::SeqCst) + 1 == fails_at {
            failing.fail_next_sync();
        }
    };
    let stays_broken = || Err(EngineError::Io(std::io::Error::other("the disk is broken")));
    let engine = Hooked {
        disk: disk.clone(),
        on_sync: Box::new(on_sync),
        on_reopen: Box::new(stays_broken),
        ..Hooked::default()
    };
    let store = Fixture::on(Arc::new(engine));
    store.pass(5);
    let was_done = store.projections.purge(until).await.is_ok();
    store.close();
    disk.crash_keeping(kept);
    let store = Fixture::on(Arc::new(disk.clone()));
    store.pass(5);
    (was_done, store)
}

/// Whichever sync fails, and however much of what was not synced is there after the restart. A history of several groups is purged.
#[tokio::test]
async fn a_purge_interrupted_by_a_crash_can_be_completed() {
    let furnished = Memory::new();
    let store = Fixture::on(Arc::new(furnished.clone()));
    // One part of a purge has 1,024 transitions.
    let transitions = small_or_full(1_100, 2_500);
    for at in 0..transitions {
        store.accept(draft("long", &format!("t-{at}"), "new")).await;
    }
    store.retire("long").await;
    store.pass(1);
    let until = store.moment();
    store.close();
    let mut within = 0;
    for fails_at in 1.. {
        let mut is_over = true;
        for kept in [0, 1, 9] {
            let disk = furnished.backup();
            let (was_done, store) = cut_short(&disk, until, fails_at, kept).await;
            is_over &= was_done;
            within += u32::from((2..=transitions).contains(&store.facts_here()));
            assert_eq!(store.token("long").await, None);
            store.projections.purge(until).await.unwrap();
            assert_eq!(store.facts_here(), 1, "at sync {fails_at}, {kept} kept");
            store.until_counted().await;
            assert_eq!(store.projections.range_summary().unwrap().root(), store.projections.fingerprint().unwrap());
            store.close();
        }
        if is_over {
            break;
        }
    }
    assert!(within > 1, "{within} were in between");
}

/// The last entries of the log are purged, and a follower still reaches the end of the feed.
#[tokio::test]
async fn a_feed_reaches_its_end_when_its_last_transitions_are_purged() {
    let store = Fixture::memory();
    store.accept(draft("old", "o-1", "new")).await;
    store.retire("old").await;
    store.accept(draft("old", "o-2", "new")).await;
    store.retire("old").await;
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
    let end = store.projections.position();
    let begin = Position { sequence: 0, ..end };
    let page = store.facts(begin).await.unwrap();
    assert_eq!((page.facts.len(), page.up_to), (2, end.sequence));
    assert_eq!(store.changes(begin).await.up_to, end.sequence);
    store.close();
}

/// The members had agreed on it, and this node was stopped and upgraded before it was done.
#[tokio::test]
async fn a_purge_begun_by_an_earlier_version_is_finished() {
    let engine = Memory::new();
    let store = Fixture::on(Arc::new(engine.clone()));
    let until = furnish(&store).await;
    store.close();
    let reached = Horizon { until, facts: Fingerprint { sum: 7, count: 6 } };
    let begun = StoredHorizon { reached, is_forgetting: true, promised: None };
    let mut batch = Batch::default();
    batch.put(Table::Meta, layout::HORIZON.to_vec(), v1::encode_horizon(begun));
    batch.put(Table::Meta, layout::BINDING.to_vec(), v1::encode_number(7));
    batch.put(Table::Meta, [layout::FORGET_PREFIX, b"acme\0old"].concat(), vec![7]);
    engine.commit(batch).unwrap();
    let store = Fixture::on(Arc::new(engine.clone()));
    store.projections.finish_agreed_purge().await.unwrap();
    let finished = layout::read_meta(&engine, layout::HORIZON, v1::decode_horizon).unwrap();
    assert_eq!((store.facts_here(), finished.reached, finished.is_forgetting), (8, reached, false));
    store.projections.finish_agreed_purge().await.unwrap();
    store.close();
    let rows = engine.scan(Table::Meta, KeyRange::prefix(layout::FORGET_PREFIX), crate::engine::Direction::Forward);
    assert_eq!((rows.count(), engine.get(Table::Meta, layout::BINDING).unwrap()), (0, None));
}

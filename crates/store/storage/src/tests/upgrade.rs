//! The upgrade of a running store from the previous format, and of the heads of older ones.

use std::sync::atomic::AtomicBool;

use plimsoll_domain::projection::{Body, Fact, Provenance, Repair};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::{self, StoredFact};
use plimsoll_wire::record::{v2, v8};

use super::formats::set_format;
use super::repairs::{by, deletion_of};
use super::*;
use crate::engine::{Batch, Direction, KeyRange, Table};
use crate::format::{self, CURRENT, OLDEST, PREVIOUS};
use crate::projection::commit::request::Work;
use crate::projection::{Remainder, Series, Undeleted, layout};

/// A store in the previous format, and the switch that says that all members are upgraded.
fn previous(engine: &Memory) -> (Fixture, Arc<AtomicBool>) {
    format::prepare_for_writes(engine, StoredIdentity { node: NodeId::new(7), incarnation: 9 }).unwrap();
    let store = Fixture::on(Arc::new(engine.clone()));
    let all_are_upgraded = Arc::new(AtomicBool::new(false));
    let switch = Arc::clone(&all_are_upgraded);
    store.projections.allow_upgrade_if(move || switch.load(Ordering::SeqCst));
    (store, all_are_upgraded)
}

/// Closes a store, and leaves its rows as they were before format 9: each transition begins the age anew, and quotas count all facts.
pub(super) fn close_as_format(store: Fixture, engine: &Memory, old: u64) {
    let mut batch = Batch::default();
    batch.remove(Table::Meta, layout::uncounted(&store.tenant));
    store.close();
    for row in engine.scan(Table::Head, KeyRange::prefix(&[]), Direction::Forward) {
        let (key, record) = row.unwrap();
        let mut head = v2::decode_head(&record).unwrap();
        head.projection.winner.iter_mut().for_each(|winner| winner.run_start = None);
        head.gap = None;
        batch.put(Table::Head, key, v2::encode_head(&head));
    }
    engine.commit(batch).unwrap();
    set_format(engine, old);
}

/// Deletes an artifact as releases before 0.2.0 did.
pub(super) async fn bury(store: &Fixture, name: &str) {
    store.pass(1);
    let head = store.projections.head(&store.tenant, &artifact(name)).unwrap().unwrap();
    let provenance = Some(Provenance { author: author(), previous_tombstone: head.projection.tombstone });
    let stamp = Timestamp { time: store.moment(), node: NodeId::new(7) };
    let fact = Fact { provenance, ..Fact::new(Body::Tombstone(artifact(name)), stamp) };
    store.projections.absorb(vec![StoredFact { tenant: store.tenant.clone(), fact }]).await.unwrap().remove(0).unwrap();
}

/// Five of its ten facts count towards the quota.
async fn furnish(store: &Fixture) {
    for (name, id, status) in [("same", "1", "up"), ("same", "2", "up"), ("other", "3", "up"), ("other", "4", "down")] {
        store.accept(draft(name, id, status)).await;
        store.pass(1);
    }
    store.accept_from("bot", draft("same", "undone", "down")).await;
    store.accept_from("bot", draft("gone", "undone-too", "new")).await;
    store.accept(draft("gone", "5", "new")).await;
    store.repair(Repair::Undo, by("bot")).await;
    for name in ["gone", "other", "same"] {
        bury(store, name).await;
    }
    for name in ["other", "same"] {
        assert!(matches!(store.undelete(name).await, Undeleted::Restored { .. }));
    }
}

#[tokio::test]
async fn until_all_members_are_upgraded_a_store_writes_only_what_the_previous_release_reads() {
    let engine = Memory::new();
    let (store, _) = previous(&engine);
    furnish(&store).await;
    store.accept(Draft { by_person: true, ..draft("other", "6", "up") }).await;
    store.retire("other").await;
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
    assert!(!store.projections.upgrade().await.unwrap());
    assert_eq!(store.projections.format().number(), PREVIOUS);
    assert!(store.all().await.iter().all(|stored| v1::encode_fact(&stored.tenant, &stored.fact)[1] < v8::SCHEMA));
    store.close();
    let mut heads = engine.scan(Table::Head, KeyRange::prefix(&[]), Direction::Forward);
    assert!(heads.all(|row| row.unwrap().1[1] < v8::SCHEMA));
}

#[tokio::test]
async fn the_upgrade_from_the_previous_format_changes_no_version_and_no_fact() {
    let (store, all_are_upgraded) = previous(&Memory::new());
    furnish(&store).await;
    let state = async || (store.whole("same").await, store.all().await, store.projections.position());
    let before = state().await;
    all_are_upgraded.store(true, Ordering::SeqCst);
    assert!(store.projections.upgrade().await.unwrap());
    assert_eq!((store.projections.format().number(), state().await), (CURRENT, before));
}

#[tokio::test]
async fn the_upgrade_of_each_older_format_changes_only_repeated_ages_and_tells_the_feed() {
    for old in OLDEST..PREVIOUS {
        let engine = Memory::new();
        let (store, _) = previous(&engine);
        furnish(&store).await;
        close_as_format(store, &engine, old);
        let (store, _) = previous(&engine);
        let (same, other) = (store.whole("same").await.unwrap(), store.whole("other").await);
        let (position, fingerprint) = (store.projections.position(), store.projections.fingerprint().unwrap());
        assert!(!store.projections.upgrade().await.unwrap());

        assert_eq!(store.projections.format().number(), PREVIOUS, "the heads wait for no other member");
        assert_eq!((store.whole("other").await, store.projections.fingerprint().unwrap()), (other, fingerprint));
        let corrected = store.whole("same").await.unwrap();
        assert!(corrected.winner.since() < same.winner.since());
        assert!(corrected.token != same.token && corrected.token.stamp == same.token.stamp);
        assert_eq!(store.token("same").await, Some(corrected.token));
        let changes = store.changes(position).await.changes;
        assert_eq!(Vec::from_iter(changes.iter().map(|change| change.artifact.as_str())), ["same"]);
        let sequences = store.projections.corrected_ages().unwrap().unwrap().sequences;
        assert_eq!(sequences, changes[0].sequence..=changes[0].sequence);
        assert_eq!(store.projections.usage(&store.tenant).unwrap().facts, 5);

        let born_upgraded = Fixture::named(Arc::new(Memory::new()), 8, |_| {});
        born_upgraded.pass(60);
        born_upgraded.fetch(&store).await;
        assert_eq!(born_upgraded.whole("same").await, Some(corrected));
        let usage = |store: &Fixture| store.projections.usage(&store.tenant).unwrap();
        assert_eq!(usage(&born_upgraded), usage(&store));
    }
}

#[tokio::test]
async fn an_upgrade_that_writes_and_a_crash_interrupt_counts_each_fact_once() {
    const ARTIFACTS: u64 = 600;
    let engine = Memory::new();
    let (store, _) = previous(&engine);
    let posts = (0..2 * ARTIFACTS).map(|at| post(draft(&format!("a-{:03}", at % ARTIFACTS), &at.to_string(), "up")));
    let series = Series::default();
    store.projections.enqueue(&store.tenant, &author(), posts.collect(), &series).await.unwrap().outcomes().await;
    close_as_format(store, &engine, PREVIOUS - 1);
    let (store, all_are_upgraded) = previous(&engine);
    all_are_upgraded.store(true, Ordering::SeqCst);
    store.projections.write_durably(Work::Upgrade).await.unwrap();
    for name in ["a-000", "a-599"] {
        store.retire(name).await;
        store.undelete(name).await;
    }
    store.close();
    engine.crash();

    let store = Fixture::on(Arc::new(engine));
    assert!(store.projections.upgrade().await.unwrap());
    assert_eq!(store.projections.usage(&store.tenant).unwrap().facts, 2 * ARTIFACTS);
    for at in 0..ARTIFACTS {
        assert!(store.whole(&format!("a-{at:03}")).await.unwrap().winner.run_start.is_some(), "{at}");
    }
}

#[tokio::test]
async fn a_decision_from_an_upgraded_peer_raises_the_format() {
    let ((store, _), peer) = (previous(&Memory::new()), Fixture::named(Arc::new(Memory::new()), 8, |_| {}));
    peer.accept(Draft { status: None, title: Some("A title".into()), ..draft("a", "title", "") }).await;
    store.fetch(&peer).await;
    assert!(!store.projections.is_upgraded());
    peer.accept(draft("a", "t", "new")).await;
    store.fetch(&peer).await;
    assert_eq!((store.projections.format().number(), store.token("a").await), (CURRENT, peer.token("a").await));
}

#[tokio::test]
async fn a_new_member_raises_the_format_before_its_first_fact_and_has_no_age_to_correct() {
    let (store, all_are_upgraded) = previous(&Memory::new());
    let peer = Fixture::named(Arc::new(Memory::new()), 8, |_| {});
    all_are_upgraded.store(true, Ordering::SeqCst);
    store.fetch(&peer).await;
    assert!(!store.projections.is_upgraded(), "it is still empty");
    for id in ["1", "2"] {
        peer.accept(draft("a", id, "up")).await;
        peer.pass(1);
    }
    store.fetch(&peer).await;
    assert_eq!(store.token("a").await, peer.token("a").await);
    assert!(store.projections.upgrade().await.unwrap());
    assert_eq!(store.projections.corrected_ages().unwrap(), None);
}

#[tokio::test]
async fn a_tombstone_keeps_its_meaning_beside_later_deletions() {
    let (store, all_are_upgraded) = previous(&Memory::new());
    for id in ["1", "2", "3"] {
        all_are_upgraded.store(id == "3", Ordering::SeqCst);
        store.accept(with_refs(draft("a", id, "up"), vec![pending(id)])).await;
        if id == "3" { store.retire("a").await } else { bury(&store, "a").await }
    }
    let deletions = store.all().await.into_iter().filter(|stored| stored.fact.transition().is_none());
    let kinds = Vec::from_iter(deletions.map(|stored| stored.fact.body));
    assert_eq!(kinds, [Body::Tombstone(artifact("a")), Body::Deletion(artifact("a"))]);
    let step = store.repair(Repair::Undo, deletion_of("a")).await;
    assert_eq!((step.changed, step.remainders), (2, vec![(artifact("a"), Remainder::EarlierDeletion)]));
    assert_eq!(store.whole("a").await.unwrap().refs.len(), 2, "the first deletion applies again");
}

#[tokio::test]
async fn a_step_of_the_upgrade_ends_with_the_budget_of_its_group() {
    let engine = Memory::new();
    let (store, _) = previous(&engine);
    for (at, name) in ["a", "a", "b", "b"].into_iter().enumerate() {
        store.accept(draft(name, &at.to_string(), "up")).await;
    }
    close_as_format(store, &engine, PREVIOUS - 1);
    previous(&engine).0.close();
    let store = Fixture::with(Arc::new(engine), |options| options.group_writes_max = 1);
    store.projections.write_durably(Work::Upgrade).await.unwrap();
    for (name, is_corrected) in [("a", true), ("b", false)] {
        assert_eq!(store.whole(name).await.unwrap().winner.run_start.is_some(), is_corrected);
    }
}

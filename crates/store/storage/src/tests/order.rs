//! Times of writers, callbacks and authors.

use plimsoll_domain::projection::Fact;
use plimsoll_test_size::small_or_full;
use plimsoll_wire::record::v1;

use super::hooked::Hooked;
use super::*;
use crate::projection::Series;

/// The same draft, as having happened `nanos` after 1970.
pub(super) fn at(nanos: u64, draft: Draft) -> Draft {
    Draft { occurred_at: Some(UnixNanos::new(nanos).to_text()), ..draft }
}

fn callback(id: &str, refs: Vec<RefDraft>) -> Draft {
    Draft { status: None, ..with_refs(draft("spec", id, ""), refs) }
}

impl Fixture {
    async fn post_all(&self, drafts: impl Iterator<Item = Draft>) {
        let drafts: Vec<Draft> = drafts.collect();
        for group in drafts.chunks(10) {
            let posts = group.iter().cloned().map(post).collect();
            let sent = self.projections.enqueue(&self.tenant, &author(), posts, &Series::default()).await.unwrap();
            assert!(sent.outcomes().await.iter().all(Result::is_ok));
        }
    }

    async fn status(&self) -> Option<String> {
        let whole = self.projections.projection(&self.tenant, &artifact("spec")).await.unwrap();
        whole.map(|whole| whole.winner.status.into())
    }
}

#[tokio::test]
async fn a_replay_with_times_reads_a_few_rows_for_each_transition() {
    let count: u64 = small_or_full(250, 1_000);
    let transition = |number: u64| {
        let key = number.to_string();
        let refs = [&key, "in all"].into_iter().flat_map(|key| [pending(key), resolved(key, 7)]).collect();
        with_refs(draft("spec", &format!("t-{number}"), &format!("s-{number}")), refs)
    };
    // Times before the retirement hide the transitions, and take their refs away.
    for (times_from, status) in [(START + 10, Some(format!("s-{}", count - 1))), (0, None)] {
        for is_backwards in [false, true] {
            let reads = Arc::new(AtomicU64::new(0));
            let counter = Arc::clone(&reads);
            let on_read = move || {
                counter.fetch_add(1, Ordering::SeqCst);
                Ok(())
            };
            let store = Fixture::on(Arc::new(Hooked { on_read: Box::new(on_read), ..Hooked::default() }));
            store.accept(draft("spec", "before", "new")).await;
            store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
            store.pass(1);
            store.post_all((0..count).rev().map(transition)).await;
            reads.store(0, Ordering::SeqCst);
            let numbers = (0..count).map(|number| if is_backwards { count - 1 - number } else { number });
            store.post_all(numbers.map(|number| at(times_from + number, transition(number)))).await;
            let reads = reads.load(Ordering::SeqCst);
            assert!(reads < 12 * count, "{reads} reads for {count} transitions");
            assert_eq!(store.status().await, status);
        }
    }
}

#[tokio::test]
async fn a_replay_with_times_leaves_a_purged_artifact_retired() {
    let store = Fixture::memory();
    let first = || at(START - 5, draft("spec", "t-1", "new"));
    store.accept(first()).await;
    store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
    let id = artifact("spec");
    let (retirement, page) = store
        .projections
        .hidden_history(&store.tenant, &id, None, 9, crate::projection::Undone::LeftOut)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((retirement.tombstone.author(), page.items.len()), (Some(&author()), 0));
    let replayed = store.accept(first()).await;
    assert!(!replayed.repeated && replayed.superseded);
    assert_eq!(store.status().await, None);
}

#[tokio::test]
async fn a_retirement_hides_a_transition_whose_time_was_a_little_ahead_also_after_a_restart() {
    let engine = Memory::new();
    let store = Fixture::on(Arc::new(engine.clone()));
    store.accept(at(START + 400_000_000, draft("spec", "t-1", "new"))).await;
    store.close();
    let store = Fixture::on(Arc::new(engine));
    store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    assert_eq!(store.status().await, None);
}

#[tokio::test]
async fn a_transition_at_the_very_time_of_the_retirement_is_not_hidden() {
    let store = Fixture::memory();
    store.accept(draft("spec", "t-1", "new")).await;
    let retired = store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await;
    let time = retired.unwrap().token.stamp.time.get();
    assert!(!store.accept(at(time, draft("spec", "t-2", "back"))).await.superseded);
    assert!(store.token("spec").await.is_some());
    assert!(store.accept(at(time - 1, draft("spec", "t-2", "back"))).await.superseded);
    assert_eq!(store.token("spec").await, None, "the cached cursor is gone, too");
}

/// The callback was accepted at a node that had not heard of the retirement.
#[tokio::test]
async fn a_callback_of_a_peer_does_not_bring_back_a_retired_artifact() {
    let (store, peer) = (Fixture::memory(), Fixture::named(Arc::new(Memory::new()), 8, |_| {}));
    let opening = || with_refs(draft("spec", "t-1", "in_review"), vec![pending("k")]);
    store.accept(opening()).await;
    store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    peer.accept(at(START - 1, opening())).await;
    store.pass(1);
    peer.pass(1);
    peer.accept(callback("c-1", vec![resolved("k", 7)])).await;
    let page = peer.facts(Position { sequence: 0, ..peer.projections.position() }).await.unwrap();
    store
        .projections
        .absorb(page.facts.iter().map(|(_, fact)| v1::decode_fact(fact).unwrap()).collect())
        .await
        .unwrap();
    assert_eq!(store.status().await, None);
    let another = store.post(callback("c-2", vec![resolved("k", 7)])).await;
    assert!(matches!(another, Err(WriteError::Refused(Refusal::UnknownPendingRef { .. }))), "{another:?}");
    let told = store.projections.visible_facts(&store.tenant, &artifact("spec"), 9, |_| true).await.unwrap();
    assert_eq!(told, Vec::<Fact>::new(), "read repair would take the ref for known");
}

/// The largest value of sled is not much larger than the largest transition.
#[tokio::test]
async fn callbacks_under_one_id_cannot_make_a_transition_too_large() {
    let store = Fixture::memory();
    let refs = |resolved_keys: std::ops::Range<u8>| {
        let long = |key: u8| RefDraft {
            resolution: resolved_keys
                .contains(&key)
                .then(|| (7, "u".repeat(2_000).into(), "2026-04-22T18:04:11Z".into())),
            ..pending(&key.to_string())
        };
        with_refs(draft("spec", "t-1", "in_review"), (0..100).map(long).collect())
    };
    store.accept(refs(0..0)).await;
    store.accept(refs(0..50)).await;
    let outcome = store.post(refs(50..100)).await;
    assert!(matches!(outcome, Err(WriteError::Refused(Refusal::TransitionConflict))), "{outcome:?}");
}

//! A read that fails while a write is decided refuses that write, and leaves nothing of it behind.

use std::sync::atomic::AtomicUsize;

use plimsoll_domain::projection::{Body, Fact, FactKey};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::StoredFact;

use super::*;
use crate::engine::EngineError;
use crate::projection::commit::caches::KeyFilter;
use crate::projection::commit::request::Delivery;

/// Reads until the one that fails; 0 when there is none to come.
pub(super) type Countdown = Arc<AtomicUsize>;

/// A disk that fails one read, once it is told which.
pub(super) fn flaky() -> (Arc<Hooked>, Countdown) {
    let countdown = Countdown::default();
    let left = Arc::clone(&countdown);
    let on_read = move || match left.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)) {
        Ok(1) => Err(EngineError::Damaged { detail: "on purpose".to_owned() }),
        _ => Ok(()),
    };
    (Arc::new(Hooked { on_read: Box::new(on_read), ..Hooked::default() }), countdown)
}

/// An artifact that was retired and came back, with more refs than its head holds, in a store just opened. Its writer is idle, so
/// every further read belongs to a write.
async fn revived() -> (Countdown, Fixture) {
    let (engine, countdown) = flaky();
    let store = Fixture::paused(Arc::clone(&engine) as Arc<dyn Engine>);
    store.accept(draft("a", "t-0", "x")).await;
    store.projections.retire(&store.tenant, artifact("a"), Expectation::Any, author()).await.unwrap();
    let refs = (0..6).map(|key| pending(&key.to_string())).collect();
    store.accept(with_refs(draft("a", "t-1", "x"), refs)).await;
    store.stop().await;
    let store = Fixture::paused(engine);
    // Paused time passes only once the writer has loaded its filter of keys, and waits for requests.
    tokio::time::sleep(SYNC).await;
    (countdown, store)
}

/// Fails each read of a write in turn, until there is none left to fail; tells how many there were.
async fn fail_each_read(write: impl AsyncFn(&Fixture) -> Vec<Outcome>) -> usize {
    for nth in 1.. {
        let (countdown, store) = revived().await;
        let before = store.projections.fingerprint().unwrap();
        countdown.store(nth, Ordering::SeqCst);
        let outcomes = write(&store).await;
        let has_failed = countdown.swap(0, Ordering::SeqCst) == 0;
        match outcomes[..] {
            [Ok(_)] if !has_failed => return nth - 1,
            [Err(WriteError::Read(_))] if has_failed => {}
            // A delivery reads the watermark after its fact is merged, and reports that failure as an outcome of its own.
            [Ok(_), Err(WriteError::Read(_))] if has_failed => continue,
            _ => panic!("read {nth}, failed: {has_failed}: {outcomes:?}"),
        }
        assert_eq!(store.projections.fingerprint().unwrap(), before, "read {nth}");
        anti_entropy::check(&store);
        packs::check(&store, 3).await;
        let again = write(&store).await;
        assert!(matches!(again[..], [Ok(_)]), "read {nth}: {again:?}");
        packs::check(&store, 3).await;
        anti_entropy::check(&store);
    }
    unreachable!("a write reads so and so often")
}

#[tokio::test(start_paused = true)]
async fn a_retirement_that_cannot_be_decided_leaves_nothing() {
    let reads = fail_each_read(async |store| {
        vec![store.projections.retire(&store.tenant, artifact("a"), Expectation::Any, author()).await]
    });
    assert!(reads.await >= 4, "head, usage, its uncounted part and refs are read");
}

#[tokio::test(start_paused = true)]
async fn a_transition_that_cannot_be_decided_leaves_nothing() {
    let reads = fail_each_read(async |store| {
        vec![store.post(with_refs(draft("a", "t-2", "y"), vec![resolved("1", 7), pending("new")])).await]
    });
    // The filter of keys saves the read of a new identity.
    assert!(reads.await >= 4, "head, two refs and usage are read");
}

#[tokio::test(start_paused = true)]
async fn an_earlier_time_that_cannot_be_decided_leaves_nothing() {
    let reads = fail_each_read(async |store| {
        let refs = (0..6).map(|key| pending(&key.to_string())).collect();
        vec![store.post(order::at(1, with_refs(draft("a", "t-1", "x"), refs))).await]
    });
    assert!(reads.await >= 9, "the fact, its head, its refs and the history are read");
}

/// A fact that is joined with a known one, and makes the past another one.
#[tokio::test(start_paused = true)]
async fn a_fact_of_a_peer_that_cannot_be_merged_leaves_nothing() {
    let reads = fail_each_read(async |store| {
        // The clock stands still: the tombstone has the second stamp, the transition the third.
        let earlier = Timestamp { time: UnixNanos::new(START + 1), node: NodeId::new(9) };
        let refs = (0..6).map(|key| pending(&key.to_string())).collect();
        let transition = post(with_refs(draft("a", "t-1", "x"), refs)).transition;
        let fact = Fact::new(Body::Transition(transition), earlier);
        let facts = vec![(1, StoredFact { tenant: store.tenant.clone(), fact })];
        let delivery = Delivery { peer: NodeId::new(9), incarnation: 1, after: 0, facts, up_to: 1 };
        store.projections.receive(delivery).await.unwrap()
    });
    assert!(reads.await >= 8, "identity, its fact, head, refs, history, usage and its pack are read");
}

/// The same fact, found to be missing.
#[tokio::test(start_paused = true)]
async fn a_missing_fact_that_cannot_be_merged_leaves_nothing() {
    let reads = fail_each_read(async |store| {
        let earlier = Timestamp { time: UnixNanos::new(START + 1), node: NodeId::new(9) };
        let transition = post(with_refs(draft("a", "t-1", "x"), vec![pending("1")])).transition;
        let fact = Fact::new(Body::Transition(transition), earlier);
        store.projections.absorb(vec![StoredFact { tenant: store.tenant.clone(), fact }]).await.unwrap()
    });
    assert!(reads.await >= 8, "identity, its fact, head, refs, history, usage and its pack are read");
}

/// Some of its transitions may have gone before the read that fails.
#[tokio::test(start_paused = true)]
async fn a_purge_that_cannot_be_finished_goes_on_later() {
    for nth in 1.. {
        let (countdown, store) = revived().await;
        store.accept(draft("a", "t-2", "y")).await;
        store.projections.retire(&store.tenant, artifact("a"), Expectation::Any, author()).await.unwrap();
        store.pass(1);
        countdown.store(nth, Ordering::SeqCst);
        // What cannot be read is logged.
        drop(store.projections.purge(store.moment()).await);
        let was_whole = countdown.swap(0, Ordering::SeqCst) > 0;
        anti_entropy::check(&store);
        assert_eq!(store.token("a").await, None);
        store.projections.purge(store.moment()).await.unwrap();
        assert_eq!(store.projections.fingerprint().unwrap().count, 2, "only the deletions are left: read {nth}");
        anti_entropy::check(&store);
        if was_whole {
            return assert!(nth > 5, "heads, facts, packs and usage are read");
        }
    }
}

/// Otherwise the retry of a transition whose id was not loaded would be stored again.
#[test]
fn a_filter_that_cannot_be_loaded_excludes_no_key() {
    let (engine, countdown) = flaky();
    let mut filter = KeyFilter::new(1_024, 0);
    countdown.store(1, Ordering::SeqCst);
    filter.load_slice(&*engine);
    assert!(!filter.is_loading());
    assert!([0, 0x80, 0xff].into_iter().all(|byte| filter.may_contain(FactKey::new([byte; 16]))));
}

//! A disk that hangs: all waiting ends, and the store goes on when the disk does.

use std::pin::pin;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::*;
use crate::projection::commit::queue::QUEUE_REQUESTS_MAX;
use crate::projection::commit::request::{Delivery, Series};

const HOUR: Duration = Duration::from_secs(3_600);

/// A store in paused time whose syncs wait while the sender has `true`.
fn stalled() -> (Fixture, watch::Sender<bool>) {
    let (store, writer) = Fixture::open(Arc::new(Memory::new()), 7, with_no_small_groups);
    let (stall, is_stalled) = watch::channel(true);
    tokio::spawn(writer.run_as_tasks(move || {
        let mut is_stalled = is_stalled.clone();
        async move { drop(is_stalled.wait_for(|is_stalled| !is_stalled).await) }
    }));
    (store, stall)
}

/// Lets a future wait for the disk, and then tells that this hangs.
async fn through_a_hang<T>(store: &Fixture, future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    assert!(timeout(HOUR, &mut future).await.is_err(), "it waits for the disk");
    store.projections.shared.set_hanging(true);
    timeout(HOUR, future).await.expect("it ends")
}

/// Occupies the syncer, its queue and the writer, so that further requests stay in the writer's queue.
async fn occupy_the_writer(store: &Fixture) {
    for name in ["syncing", "committed", "decided"] {
        assert!(timeout(SYNC, store.post(draft(name, name, "open"))).await.is_err());
    }
}

fn resume(store: &Fixture, stall: &watch::Sender<bool>) {
    stall.send_replace(false);
    store.projections.shared.set_hanging(false);
}

#[tokio::test(start_paused = true)]
async fn waiting_writes_and_reads_end_with_an_unknown_outcome_and_the_store_goes_on_later() {
    let (store, stall) = stalled();
    let (projections, spec) = (&store.projections, artifact("spec"));
    let (posted, noted, read, ()) = through_a_hang(&store, async {
        tokio::join!(
            store.post(draft("spec", "t-1", "open")),
            projections.set_notes(vec![("roster", vec![1])]),
            async {
                sleep(SYNC).await;
                projections.projection(&store.tenant, &spec).await
            },
            projections.notifier(&store.tenant, &spec).notified(),
        )
    })
    .await;
    assert!(matches!(posted, Err(WriteError::Failed(StoreFailure::Stuck))), "{posted:?}");
    assert!(matches!(noted, Err(WriteError::Failed(StoreFailure::Stuck))), "{noted:?}");
    assert!(matches!(read, Err(ReadError::Failed(StoreFailure::Stuck))), "{read:?}");
    let refused = projections.set_notes(vec![("roster", vec![2])]).await;
    assert!(matches!(refused, Err(WriteError::Unavailable(StoreFailure::Stuck))), "{refused:?}");
    resume(&store, &stall);
    assert!(store.accept(draft("spec", "t-1", "open")).await.repeated);
    assert_eq!(projections.failure(), None);
}

#[tokio::test(start_paused = true)]
async fn a_write_that_was_still_queued_is_not_stamped_after_the_hang() {
    let (store, stall) = stalled();
    occupy_the_writer(&store).await;
    let retiring = store.projections.retire(&store.tenant, artifact("syncing"), Expectation::Any, author());
    let (posted, retired) =
        through_a_hang(&store, async { tokio::join!(store.post(draft("queued", "t", "open")), retiring) }).await;
    assert!(matches!((posted, retired), (Err(WriteError::Failed(_)), Err(WriteError::Failed(_)))));
    resume(&store, &stall);
    store.accept(draft("later", "later", "open")).await;
    assert_eq!((store.token("queued").await.is_some(), store.token("syncing").await.is_some()), (false, true));
}

#[tokio::test(start_paused = true)]
async fn a_batch_stops_waiting_for_its_outcomes_and_for_room_in_the_queue() {
    let (store, _stall) = stalled();
    occupy_the_writer(&store).await;
    let series = Series::default();
    let author = author();
    let enqueue = || store.projections.enqueue(&store.tenant, &author, vec![post(draft("a", "t", "open"))], &series);
    let first = enqueue().await.unwrap();
    // The three posts that occupy the writer keep their room too.
    for _ in 4..QUEUE_REQUESTS_MAX {
        enqueue().await.unwrap();
    }
    assert_eq!(store.projections.queue_length(), QUEUE_REQUESTS_MAX as usize - 3);
    let (outcomes, beyond) = through_a_hang(&store, async { tokio::join!(first.outcomes(), enqueue()) }).await;
    assert!(matches!(outcomes[..], [Err(WriteError::Failed(StoreFailure::Stuck))]), "{outcomes:?}");
    assert!(matches!(beyond, Err(WriteError::Unavailable(StoreFailure::Stuck))), "{beyond:?}");
}

#[tokio::test(start_paused = true)]
async fn the_feed_of_a_peer_waits_until_the_disk_responds() {
    let peer = Fixture::paused(Arc::new(Memory::new()));
    let start = peer.projections.position();
    peer.accept(draft("theirs", "t", "open")).await;
    let page = peer.facts(start).await.unwrap();
    let delivery = Delivery::read(Position { node: NodeId::new(8), ..start }, &page.facts, page.up_to).unwrap();
    let (store, stall) = stalled();
    occupy_the_writer(&store).await;
    store.projections.shared.set_hanging(true);
    let mut receiving = pin!(store.projections.receive(delivery));
    assert!(timeout(HOUR, &mut receiving).await.is_err());
    // The writer goes on before the hang is known to be over.
    stall.send_replace(false);
    assert!(matches!(receiving.await.unwrap()[..], [Ok(_)]));
}

#[tokio::test(start_paused = true)]
async fn a_failure_and_a_hang_each_outlast_the_end_of_the_other() {
    let (store, _stall) = stalled();
    let shared = &store.projections.shared;
    shared.set_hanging(true);
    shared.fail(StoreFailure::DiskFull);
    shared.set_hanging(false);
    assert_eq!(store.projections.failure(), Some(StoreFailure::DiskFull));
    shared.set_hanging(true);
    shared.recover();
    assert_eq!(store.projections.failure(), Some(StoreFailure::Stuck));
}

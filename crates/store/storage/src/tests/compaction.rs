//! When a store compacts its files. What is left in them is tested with the engine, and end to end.

use std::sync::Mutex;

use plimsoll_domain::projection::{Erasure, Repair, Selection, SoughtText};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::*;
use crate::engine::compact::{Compact, CompactionError, Limits};
use crate::engine::{Batch, Direction, EngineError, KeyRange, Rows, Table};
use crate::projection::{CompactionState, RepairJob, RepairMode, RepairOrder, layout};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);

/// An engine in memory whose compaction takes no time, and needs 100 MiB.
#[derive(Clone)]
struct Compacting {
    disk: Memory,
    /// The rows about removed facts of the checkpoint, at each compaction that had room.
    gone_rows: Arc<Mutex<Vec<usize>>>,
}

impl Compacting {
    fn new() -> Self {
        Self { disk: Memory::new(), gone_rows: Arc::default() }
    }

    fn compactions(&self) -> usize {
        self.gone_rows.lock().unwrap().len()
    }

    fn count_gone_rows(&self) -> usize {
        self.disk.scan(Table::Meta, KeyRange::prefix(layout::GONE_PREFIX), Direction::Forward).count()
    }
}

impl Compact for Compacting {
    fn compact(&self, limits: &Limits) -> Result<(), CompactionError> {
        let missing_bytes = (100_u64 << 20).saturating_sub((limits.spare_bytes)());
        if missing_bytes > 0 {
            return Err(CompactionError::NoRoom { missing_bytes });
        }
        self.gone_rows.lock().unwrap().push(self.count_gone_rows());
        Ok(())
    }
}

impl Engine for Compacting {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.disk.get(table, key)
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        self.disk.scan(table, range, direction)
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        self.disk.commit(batch)
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.disk.sync()
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.disk.disk_bytes()
    }

    fn room_needed(&self) -> u64 {
        199 << 20
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        Some(self)
    }
}

/// A store that accepts posts while 200 MiB are free, and its task.
fn start(engine: &Compacting) -> (Fixture, JoinSet<()>) {
    let store = Fixture::paused(Arc::new(engine.clone()));
    let task = JoinSet::from_iter([store.projections.clone().compact_when_due()]);
    (store, task)
}

async fn retire(store: &Fixture, id: &str) {
    store.projections.retire(&store.tenant, artifact(id), Expectation::Any, author()).await.unwrap();
}

async fn purge_one(store: &Fixture, id: &str) {
    store.accept(draft(id, id, "new")).await;
    retire(store, id).await;
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
}

async fn erase(store: &Fixture, text: &str) {
    let repair = Repair::Erase(Erasure { fields: [].into(), containing: SoughtText::new(text) });
    let started_at = store.projections.progress().latest;
    let order = RepairOrder { repair, author: author(), started_at, is_current: true };
    let job = RepairJob { order, selection: Selection::default(), mode: RepairMode::Apply };
    store.projections.repair(&store.tenant, &job, 0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_a_purge_or_an_erasure_causes_a_compaction_and_only_one() {
    let engine = Compacting::new();
    let (store, _task) = start(&engine);
    store.accept(Draft { title: Some("With hunter2".into()), ..draft("a", "t-1", "new") }).await;
    store.accept(draft("deleted", "t-2", "new")).await;
    retire(&store, "deleted").await;
    sleep(HOUR).await;
    assert_eq!((engine.compactions(), store.projections.compaction_state()), (0, CompactionState::Done));

    purge_one(&store, "purged").await;
    assert_eq!(store.projections.compaction_state(), CompactionState::Scheduled);
    sleep(HOUR).await;
    assert_eq!((engine.compactions(), store.projections.compaction_state()), (1, CompactionState::Done));

    for _ in 0..2 {
        erase(&store, "hunter2").await;
        sleep(HOUR).await;
        assert_eq!(engine.compactions(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn changes_without_end_neither_prevent_compactions_nor_cause_many() {
    for (gap, expected) in [(Duration::from_secs(4), 1..=1), (Duration::from_secs(8), 10..=25)] {
        let engine = Compacting::new();
        let (store, _task) = start(&engine);
        let begun = Instant::now();
        for number in 0.. {
            purge_one(&store, &format!("a-{number}")).await;
            sleep(gap).await;
            if begun.elapsed() > 24 * MINUTE {
                break;
            }
        }
        assert!(expected.contains(&engine.compactions()), "{} with gaps of {gap:?}", engine.compactions());
    }
}

#[tokio::test(start_paused = true)]
async fn the_need_survives_a_crash_and_ends_with_its_compaction() {
    let engine = Compacting::new();
    let store = Fixture::paused(Arc::new(engine.clone()));
    purge_one(&store, "a").await;
    store.stop().await;
    for _ in 0..2 {
        engine.disk.crash_keeping(0);
        let (store, mut task) = start(&engine);
        sleep(Duration::from_secs(1)).await;
        assert_eq!((engine.compactions(), store.projections.compaction_state()), (1, CompactionState::Done));
        task.shutdown().await;
        store.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_hash_of_a_removed_fact_leaves_the_checkpoint_first_even_on_a_full_disk() {
    let engine = Compacting::new();
    let (store, _task) = start(&engine);
    store.accept(Draft { title: Some("With hunter2".into()), ..draft("a", "secret", "new") }).await;
    for number in 0..8 {
        store.accept(draft("b", &format!("t-{number}"), "new")).await;
    }
    erase(&store, "hunter2").await;
    assert_eq!(engine.count_gone_rows(), 1);
    store.free.store(150 << 20, Ordering::SeqCst);
    store.pass(1);
    sleep(MINUTE).await;
    assert_eq!(*engine.gone_rows.lock().unwrap(), [0]);
}

#[tokio::test(start_paused = true)]
async fn only_a_request_may_take_the_room_that_posts_need() {
    let engine = Compacting::new();
    let (store, _task) = start(&engine);
    store.free.store(250 << 20, Ordering::SeqCst);
    purge_one(&store, "a").await;
    sleep(MINUTE).await;
    let failure = CompactionState::Failed("the data disk needs 50 MiB more free space".to_owned());
    assert_eq!(store.projections.compaction_state(), failure);
    assert_eq!(store.projections.request_compaction().await, CompactionState::Running);
    sleep(Duration::from_secs(1)).await;
    assert_eq!((engine.compactions(), store.projections.compaction_state()), (1, CompactionState::Done));
}

#[tokio::test(start_paused = true)]
async fn a_failed_compaction_is_retried_until_there_is_room() {
    let engine = Compacting::new();
    let (store, _task) = start(&engine);
    purge_one(&store, "a").await;
    store.free.store(100 << 20, Ordering::SeqCst);
    sleep(14 * MINUTE).await;
    let counts = store.projections.compaction_counts();
    assert_eq!((counts.completed, counts.failed, counts.is_needed), (0, 3, true));
    store.free.store(u64::MAX, Ordering::SeqCst);
    sleep(HOUR).await;
    let counts = store.projections.compaction_counts();
    assert_eq!((counts.completed, counts.failed, counts.is_needed), (1, 3, false));
}

#[tokio::test(start_paused = true)]
async fn an_engine_without_a_compaction_says_so() {
    let store = Fixture::paused(Arc::new(Memory::new()));
    purge_one(&store, "a").await;
    assert_eq!(store.projections.request_compaction().await, CompactionState::Unsupported);
    assert!(store.projections.compaction_counts().is_needed);
}

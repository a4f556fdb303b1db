//! The engine as the store sees it, with the one queue of the batches that are not synced yet. The queue has two jobs.
//!
//! **Write-behind.** Inserting a batch into fjall takes a third of the writer's time, while the syncer mostly waits for the disk. So a
//! commit only queues its batch, reads look at the queue first, and the next sync passes the batch on to the engine. A batch is still visible
//! at once, but an error of the disk comes from the sync. Other engines get each batch during its commit: see [`Engine::prefers_write_behind`].
//!
//! **Recovery.** After a failure it is unknown which of the latest batches are on the disk, and the failed handle cannot find out. So the
//! engine is reopened, as after a power cut, and the whole queue is committed again as one batch. Batches hold values, not deltas, so it
//! does not matter which were there already. The writer's decisions depend on those batches, and it can then continue where it was.

use std::collections::{BTreeMap, VecDeque, vec_deque};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard, RwLock};
use plimsoll_wire::record::v1;

use crate::engine::compact::Compact;
use crate::engine::{BadRow, Batch, Direction, Engine, EngineError, KeyRange, Plane, Rows, Table, overlay};
use crate::projection::layout;

/// Each read looks at all batches that the engine does not have yet, so a commit that finds this many passes them on itself.
const QUEUED_MAX: usize = 4;

/// The engine, with the batches that are not synced yet.
pub(crate) struct Disk {
    engine: Arc<dyn Engine>,
    /// Held to decide and commit, and to recover: a decision depends on all earlier commits.
    write_lock: Mutex<()>,
    /// Held while batches are passed on, which keeps them in order.
    state: Mutex<State>,
    unsynced: RwLock<Unsynced>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Working,
    /// The engine has refused a batch, and must get no other until it is reopened.
    Failed,
}

#[derive(Default)]
struct Unsynced {
    /// Oldest first.
    batches: VecDeque<Batch>,
    /// How many of them reads skip, because the engine has them or because reopening it has taken them back.
    passed_on: usize,
    /// The sequence of the latest fact that a sync has covered.
    synced: u64,
}

impl Unsynced {
    /// The batches that the engine does not have yet.
    fn queued(&self) -> vec_deque::Iter<'_, Batch> {
        self.batches.range(self.passed_on..)
    }

    /// The store's sequence after the first `batches`.
    fn sequence_after(&self, batches: usize) -> u64 {
        self.batches.range(..batches).rev().find_map(sequence_of).unwrap_or(self.synced)
    }

    /// Takes out the first `batches`, which a sync has covered.
    fn take_synced(&mut self, batches: usize) -> Vec<Batch> {
        self.passed_on -= batches;
        self.synced = self.sequence_after(batches);
        self.batches.drain(..batches).collect()
    }
}

impl Disk {
    pub(crate) fn new(engine: Arc<dyn Engine>, synced: u64) -> Self {
        let unsynced = RwLock::new(Unsynced { synced, ..Unsynced::default() });
        Self { engine, write_lock: Mutex::default(), state: Mutex::new(State::Working), unsynced }
    }

    /// Excludes other decisions, commits and recovery while it is held.
    pub(crate) fn write_lock(&self) -> MutexGuard<'_, ()> {
        self.write_lock.lock()
    }

    /// Commits the batches that are queued now to the engine.
    pub(crate) fn pass_on(&self) -> Result<(), EngineError> {
        let mut state = self.state.lock();
        if *state == State::Failed {
            return Err(EngineError::failed_before());
        }
        let batches = Vec::from_iter(self.unsynced.read().queued().cloned());
        for batch in batches {
            // A failed batch stays visible, because the writer may be in the middle of a decision that depends on it.
            self.engine.commit(batch).inspect_err(|_| *state = State::Failed)?;
            self.unsynced.write().passed_on += 1;
        }
        Ok(())
    }

    /// Makes all committed batches durable, and returns them: freeing them takes time.
    pub(crate) fn sync_batches(&self) -> Result<Vec<Batch>, EngineError> {
        self.pass_on()?;
        let covered = self.unsynced.read().passed_on;
        self.engine.sync()?;
        Ok(self.unsynced.write().take_synced(covered))
    }

    /// Reopens the engine, and makes the unsynced batches durable. The disk must still have everything up to the sequence `durable`.
    /// The caller holds the write lock.
    ///
    /// # Errors
    /// [`EngineError`]: everything is kept, and it may be tried again.
    pub(crate) fn recover(&self, durable: u64) -> Result<(), EngineError> {
        let reopened = self.reopen().and_then(|()| self.check_nothing_lost(durable));
        if let Err(EngineError::Damaged { detail }) = &reopened {
            self.engine.note_damage(&BadRow { plane: Plane::Projection, detail: detail.clone() });
        }
        reopened?;
        let batches = self.unsynced.read().batches.clone();
        // As one batch: an early one on top of a later one that survived would be a state that never existed.
        let mut all = Batch::default();
        batches.iter().for_each(|batch| all.append(batch));
        self.engine.commit(all)?;
        self.engine.sync()?;
        self.unsynced.write().take_synced(batches.len());
        Ok(())
    }

    fn check_nothing_lost(&self, durable: u64) -> Result<(), EngineError> {
        let reached = reached(&*self.engine)?.unwrap_or_default();
        if reached < durable {
            let detail = format!("the disk has lost confirmed changes: it had {durable}, and has {reached} now");
            return Err(EngineError::Damaged { detail });
        }
        Ok(())
    }

    /// Asserts that committed >= synced >= `published`, and returns the first. A batch that is kept for recovery counts as committed.
    pub(crate) fn check_sequences(&self, published: u64) -> u64 {
        let unsynced = self.unsynced.read();
        let committed = unsynced.sequence_after(unsynced.batches.len());
        let synced = unsynced.synced;
        assert!(unsynced.passed_on <= unsynced.batches.len(), "every unsynced batch is kept");
        assert!(committed >= synced, "committed {committed} >= synced {synced}");
        assert!(synced >= published, "synced {synced} >= published {published}");
        committed
    }
}

#[deny(clippy::missing_trait_methods, reason = "a default method would not reach the inner engine")]
impl Engine for Disk {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let unsynced = self.unsynced.read();
        if let Some(value) = unsynced.queued().rev().find_map(|batch| batch.get(table, key)) {
            return Ok(value.map(<[u8]>::to_vec));
        }
        drop(unsynced);
        self.engine.get(table, key)
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        let unsynced = self.unsynced.read();
        let batches = Vec::from_iter(unsynced.queued().cloned());
        if batches.is_empty() {
            drop(unsynced);
            return self.engine.scan(table, range, direction);
        }
        // With the lock, the engine cannot get a batch that is newer than the queued ones before the scan begins.
        let stored = self.engine.scan(table, range.clone(), direction);
        drop(unsynced);
        let mut writes = BTreeMap::new();
        for batch in &batches {
            writes.extend(batch.shared_range(table, range.clone()).map(|(key, value)| (key.clone(), value.clone())));
        }
        if writes.is_empty() { stored } else { Box::new(overlay(writes.into_iter(), stored, direction)) }
    }

    /// After an error the batch is kept, to be committed by [`Disk::recover`].
    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        let is_full = self.unsynced.read().queued().len() >= QUEUED_MAX;
        let made_room = if is_full { self.pass_on() } else { Ok(()) };
        self.unsynced.write().batches.push_back(batch);
        made_room?;
        if self.prefers_write_behind() { Ok(()) } else { self.pass_on() }
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.sync_batches().map(drop)
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.engine.disk_bytes()
    }

    /// Takes back the queued batches even if the engine cannot be reopened yet, so that readers see the rows that are on the disk again.
    fn reopen(&self) -> Result<(), EngineError> {
        let mut state = self.state.lock();
        let mut unsynced = self.unsynced.write();
        unsynced.passed_on = unsynced.batches.len();
        drop(unsynced);
        let reopened = self.engine.reopen();
        *state = if reopened.is_ok() { State::Working } else { State::Failed };
        reopened
    }

    /// Also passes on the queued batches, so that those that need no sync do not stay behind.
    fn check(&self) -> Result<(), EngineError> {
        self.pass_on()?;
        self.engine.check()
    }

    fn prefers_write_behind(&self) -> bool {
        self.engine.prefers_write_behind()
    }

    fn is_readable(&self) -> bool {
        self.engine.is_readable()
    }

    fn room_needed(&self) -> u64 {
        self.engine.room_needed()
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        self.engine.compaction()
    }

    fn damage(&self) -> Option<&'static str> {
        self.engine.damage()
    }

    fn note_damage(&self, row: &BadRow) {
        self.engine.note_damage(row);
    }
}

/// The sequence that a batch brings the store to, if it changes facts.
pub(crate) fn sequence_of(batch: &Batch) -> Option<u64> {
    v1::decode_number(batch.get(Table::Meta, layout::SEQUENCE)??).ok()
}

/// How far a store has come, as the sequence of its latest change; `None` where it holds nothing.
pub(crate) fn reached(engine: &dyn Engine) -> Result<Option<u64>, EngineError> {
    let number = |key| -> Result<Option<u64>, EngineError> {
        let value = engine.get(Table::Meta, key)?;
        let damaged = |error: plimsoll_wire::record::RecordError| EngineError::Damaged { detail: error.to_string() };
        value.map(|value| v1::decode_number(&value).map_err(damaged)).transpose()
    };
    let holds_data = number(layout::FORMAT)?.is_some();
    Ok(if holds_data { Some(number(layout::SEQUENCE)?.unwrap_or_default()) } else { None })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::memory::Memory;

    fn open() -> (Disk, Memory) {
        let disk = Memory::new();
        (Disk::new(Arc::new(disk.clone()), 0), disk)
    }

    fn put(engine: &dyn Engine, value: u8) -> Result<(), EngineError> {
        let mut batch = Batch::default();
        batch.put(Table::Head, b"key".to_vec(), vec![value]);
        engine.commit(batch)
    }

    fn read(engine: &dyn Engine) -> Option<u8> {
        engine.get(Table::Head, b"key").unwrap().map(|value| value[0])
    }

    #[test]
    fn a_batch_is_visible_at_once_and_survives_a_crash_after_the_sync() {
        let (engine, disk) = open();
        put(&engine, 1).unwrap();
        put(&engine, 2).unwrap();
        assert_eq!((read(&engine), read(&disk)), (Some(2), None));
        engine.sync().unwrap();
        disk.crash();
        assert_eq!(read(&disk), Some(2));
    }

    #[test]
    fn batches_without_a_sync_do_not_pile_up_or_stay_behind() {
        let (engine, disk) = open();
        for value in 1..=100 {
            put(&engine, value).unwrap();
            assert!(engine.unsynced.read().queued().len() <= QUEUED_MAX);
        }
        engine.check().unwrap();
        assert_eq!(read(&disk), Some(100));
    }

    #[test]
    fn a_refused_batch_stays_visible_until_the_engine_is_reopened_and_is_never_passed_on_again() {
        let (engine, disk) = open();
        put(&engine, 1).unwrap();
        engine.sync().unwrap();
        disk.fill_disk();
        put(&engine, 2).unwrap();
        assert!(matches!(engine.sync(), Err(EngineError::DiskFull)));
        assert!(engine.sync().is_err());
        assert_eq!(read(&engine), Some(2));

        disk.free_disk();
        engine.reopen().unwrap();
        engine.sync().unwrap();
        assert_eq!(read(&engine), Some(1));
        put(&engine, 3).unwrap();
        engine.sync().unwrap();
        assert_eq!(read(&disk), Some(3));
    }

    #[test]
    fn a_recovery_writes_the_batches_that_the_engine_has_lost_and_those_that_it_never_got() {
        let (engine, disk) = open();
        put(&engine, 1).unwrap();
        disk.fail_next_sync();
        assert!(engine.sync().is_err());
        let mut queued = Batch::default();
        queued.put(Table::Head, b"other".to_vec(), vec![2]);
        engine.commit(queued).unwrap();
        engine.recover(0).unwrap();
        disk.crash();
        assert_eq!((read(&disk), disk.get(Table::Head, b"other").unwrap()), (Some(1), Some(vec![2])));
    }

    #[test]
    fn a_reader_never_sees_an_older_value_while_batches_are_passed_on() {
        let (engine, _) = open();
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                for value in 0..=u8::MAX {
                    put(&engine, value).unwrap();
                    engine.sync().unwrap();
                }
            });
            let mut last = None;
            while !writer.is_finished() {
                let got = read(&engine);
                let scanned = engine.scan(Table::Head, KeyRange::prefix(b""), Direction::Forward).next();
                let scanned = scanned.map(|row| row.unwrap().1[0]);
                assert!(last <= got && got <= scanned, "{last:?}, {got:?}, {scanned:?}");
                last = scanned;
            }
        });
    }
}

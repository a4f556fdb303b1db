//! Moves the work of commits from the writer's thread to the thread that syncs.
//!
//! Inserting a batch into fjall takes a third of the writer's time, while the syncer mostly waits for the disk. So a commit here only puts
//! the batch into a queue, and reads look at that queue first. The next sync passes the queue on to the engine.
//!
//! A batch is still visible at once, and a crash still takes back only the latest unsynced ones. But an error of the disk comes from the
//! sync and not from the commit, and the first attempt to reopen the engine takes back the queued batches, even if it fails.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};

use super::compact::Compact;
use super::{BadRow, Batch, Direction, Engine, EngineError, KeyRange, Rows, Table, overlay};

/// Each read looks at all queued batches, so a commit that finds this many passes them on itself.
const QUEUED_MAX: usize = 4;

pub(crate) struct WriteBehind {
    engine: Arc<dyn Engine>,
    /// Oldest first. A batch leaves only after the engine has it, so a read always finds it in one of the two.
    queued: RwLock<VecDeque<Batch>>,
    /// Held while batches are passed on, which keeps them in order.
    state: Mutex<State>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Working,
    /// The engine has refused a batch, and must get no other until it is reopened.
    Failed,
}

impl WriteBehind {
    pub(crate) fn over(engine: Arc<dyn Engine>) -> Self {
        Self { engine, queued: RwLock::default(), state: Mutex::new(State::Working) }
    }

    /// Commits the batches that are queued now to the engine.
    fn pass_on(&self) -> Result<(), EngineError> {
        let mut state = self.state.lock();
        if *state == State::Failed {
            return Err(EngineError::failed_before());
        }
        let batches = self.queued.read().clone();
        for batch in batches {
            // A failed batch stays visible, because the writer may be in the middle of a decision that depends on it.
            self.engine.commit(batch).inspect_err(|_| *state = State::Failed)?;
            self.queued.write().pop_front();
        }
        Ok(())
    }
}

impl Drop for WriteBehind {
    fn drop(&mut self) {
        // These batches are not synced, so losing them breaks no guarantee.
        let _ = self.pass_on();
    }
}

#[deny(clippy::missing_trait_methods, reason = "a default method would not reach the inner engine")]
impl Engine for WriteBehind {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let queued = self.queued.read();
        if let Some(value) = queued.iter().rev().find_map(|batch| batch.get(table, key)) {
            return Ok(value.map(<[u8]>::to_vec));
        }
        drop(queued);
        self.engine.get(table, key)
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        // With the lock, the engine cannot get a batch that is newer than the queued ones before the scan begins.
        let queued = self.queued.read();
        let stored = self.engine.scan(table, range.clone(), direction);
        let batches = queued.clone();
        drop(queued);
        let mut writes = BTreeMap::new();
        for batch in &batches {
            writes.extend(batch.shared_range(table, range.clone()).map(|(key, value)| (key.clone(), value.clone())));
        }
        if writes.is_empty() { stored } else { Box::new(overlay(writes.into_iter(), stored, direction)) }
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        let is_full = self.queued.read().len() >= QUEUED_MAX;
        if is_full {
            self.pass_on()?;
        }
        self.queued.write().push_back(batch);
        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.pass_on()?;
        self.engine.sync()
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.engine.disk_bytes()
    }

    /// The queue is dropped even if the engine cannot be reopened yet. Readers then see the rows that are on the disk again.
    fn reopen(&self) -> Result<(), EngineError> {
        let mut state = self.state.lock();
        self.queued.write().clear();
        let reopened = self.engine.reopen();
        *state = if reopened.is_ok() { State::Working } else { State::Failed };
        reopened
    }

    /// Also passes on the queue, so that batches that need no sync do not stay in it.
    fn check(&self) -> Result<(), EngineError> {
        self.pass_on()?;
        self.engine.check()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::memory::Memory;

    fn open() -> (WriteBehind, Memory) {
        let disk = Memory::new();
        (WriteBehind::over(Arc::new(disk.clone())), disk)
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
            assert!(engine.queued.read().len() <= QUEUED_MAX);
        }
        engine.check().unwrap();
        assert_eq!(read(&disk), Some(100));
        put(&engine, 101).unwrap();
        drop(engine);
        assert_eq!(read(&disk), Some(101));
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

//! Recovers a failed engine without losing a decided write.
//!
//! A batch stays in memory until a sync has covered it. After a failure it is unknown which of the latest batches are on the disk, and
//! the failed handle cannot find out. So the engine is reopened, as after a power cut, and the kept batches are committed again as one.
//! They hold values, not deltas, so it does not matter which were there already.
//!
//! The decisions of the writer rest on those batches, so it goes on where it was.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use plimsoll_wire::record::v1;

use crate::engine::{BadRow, Batch, Engine, EngineError, Plane, Table};
use crate::projection::layout;

/// The engine, with the batches that are not synced yet.
pub(crate) struct Disk {
    engine: Arc<dyn Engine>,
    /// Held to decide and commit, and to recover: a decision depends on all earlier commits.
    write_lock: Mutex<()>,
    unsynced: Mutex<Unsynced>,
}

#[derive(Default)]
struct Unsynced {
    /// The unsynced batches, oldest first.
    batches: VecDeque<Batch>,
    /// How many of them are committed. The others are being committed, or have failed.
    committed: usize,
    /// The sequence of the latest fact that a sync has covered.
    synced: u64,
}

impl Unsynced {
    /// The store's sequence after the first `batches`.
    fn sequence_after(&self, batches: usize) -> u64 {
        self.batches.range(..batches).rev().find_map(sequence_of).unwrap_or(self.synced)
    }
}

/// The sequence that a batch brings the store to, if it changes facts.
pub(crate) fn sequence_of(batch: &Batch) -> Option<u64> {
    v1::decode_number(batch.get(Table::Meta, layout::SEQUENCE)??).ok()
}

impl Disk {
    pub(crate) fn new(engine: Arc<dyn Engine>, synced: u64) -> Self {
        Self { engine, write_lock: Mutex::default(), unsynced: Mutex::new(Unsynced { synced, ..Unsynced::default() }) }
    }

    pub(crate) fn engine(&self) -> &dyn Engine {
        &*self.engine
    }

    /// Excludes other decisions, commits and recovery while it is held.
    pub(crate) fn write_lock(&self) -> MutexGuard<'_, ()> {
        self.write_lock.lock()
    }

    /// Commits a batch. After an error it is kept, to be committed by [`Disk::recover`].
    pub(crate) fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        self.unsynced.lock().batches.push_back(batch.clone());
        self.engine.commit(batch)?;
        self.unsynced.lock().committed += 1;
        Ok(())
    }

    /// Makes all committed batches durable, and returns them: freeing them takes time.
    pub(crate) fn sync(&self) -> Result<Vec<Batch>, EngineError> {
        let committed = self.unsynced.lock().committed;
        self.engine.sync()?;
        let mut unsynced = self.unsynced.lock();
        unsynced.committed -= committed;
        unsynced.synced = unsynced.sequence_after(committed);
        Ok(unsynced.batches.drain(..committed).collect())
    }

    /// Asserts that committed >= synced >= `published`, and returns the first. A batch that is kept for recovery counts as committed.
    pub(crate) fn check(&self, published: u64) -> u64 {
        let unsynced = self.unsynced.lock();
        let committed = unsynced.sequence_after(unsynced.batches.len());
        let synced = unsynced.synced;
        assert!(unsynced.committed <= unsynced.batches.len(), "every unsynced batch is kept");
        assert!(committed >= synced, "committed {committed} >= synced {synced}");
        assert!(synced >= published, "synced {synced} >= published {published}");
        committed
    }

    /// Reopens the engine, and makes the unsynced batches durable. The disk must still have everything up to the sequence `durable`.
    ///
    /// # Errors
    /// [`EngineError`]: everything is kept, and it may be tried again.
    pub(crate) fn recover(&self, durable: u64) -> Result<(), EngineError> {
        let reopened = self.reopen(durable);
        if let Err(EngineError::Damaged { detail }) = &reopened {
            self.engine.note_damage(&BadRow { plane: Plane::Projection, detail: detail.clone() });
        }
        reopened?;
        let mut unsynced = self.unsynced.lock();
        // As one batch: an early one on top of a later one that survived would be a state that never existed.
        let mut all = Batch::default();
        unsynced.batches.iter().for_each(|batch| all.append(batch));
        self.engine.commit(all)?;
        self.engine.sync()?;
        *unsynced = Unsynced { synced: unsynced.sequence_after(unsynced.batches.len()), ..Unsynced::default() };
        Ok(())
    }

    fn reopen(&self, durable: u64) -> Result<(), EngineError> {
        self.engine.reopen()?;
        let reached = reached(&*self.engine)?.unwrap_or_default();
        if reached < durable {
            let detail = format!("the disk has lost confirmed changes: it had {durable}, and has {reached} now");
            return Err(EngineError::Damaged { detail });
        }
        Ok(())
    }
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

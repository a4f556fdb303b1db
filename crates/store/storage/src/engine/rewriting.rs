//! The full compaction of sled and redb. Neither clears the space that it frees, so the live rows are copied into a new database, which
//! then replaces the old one.
//!
//! Commits go on meanwhile. Each is also recorded, and applied to the copy after the rows that were read before it. Batches hold values,
//! not deltas, so it does not matter whether those rows had it already. Commits wait only while the copy gets the last batches and takes
//! over. Until then the old database has everything, and a crash or a full disk costs only the copy.

use std::fs;
use std::io;
use std::path::Path;

use parking_lot::{Mutex, MutexGuard};

use super::compact::{CompactionError, Limits};
use super::{Batch, Direction, Engine, EngineError, KeyRange, Row, Table, if_found, sync_directory};

/// The folder of the copy, within that of the engine. So it is on the same file system, even if the engine's folder is a mount point.
pub(super) const FOLDER: &str = "compaction";

/// The size of one step. sled makes all readers of the process wait for each batch, also for those of the copy.
const STEP_ROWS_MAX: usize = 1_000;
const STEP_BYTES_MAX: usize = 1 << 20;

/// A step begins only with this much spare room: sled writes a row several times as its page grows.
const STEP_ROOM_BYTES: u64 = 16 << 20;

/// How often the copy tries to get within one step of the commits, before they have to wait for it.
const CATCH_UP_ROUNDS_MAX: usize = 16;

/// What an engine's commits share with its compaction.
#[derive(Default)]
pub(super) struct Rewriter {
    /// The batches that the copy still needs, or `None` without a compaction. Each commit holds the lock.
    recorded: Mutex<Option<Vec<Batch>>>,
    running: Mutex<()>,
}

impl Rewriter {
    /// Runs the commit of a batch, and records the batch if there is a copy.
    pub(super) fn record(
        &self,
        batch: Batch,
        commit: impl FnOnce(&Batch) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let mut recorded = self.recorded.lock();
        commit(&batch)?;
        if let Some(recorded) = &mut *recorded {
            recorded.push(batch);
        }
        Ok(())
    }

    /// Waits until no compaction runs, and keeps the next one from beginning. Reopening needs this, because it may take back batches
    /// that the copy has. A compaction ends at its next step once the engine has failed.
    pub(super) fn exclude(&self) -> MutexGuard<'_, ()> {
        self.running.lock()
    }

    /// Runs a compaction. `tidy` removes its folder, before and after: rows of an earlier attempt must not get into this copy.
    pub(super) fn run(
        &self,
        source: &dyn Engine,
        limits: &Limits,
        tidy: impl Fn() -> Result<(), EngineError>,
        compact: impl FnOnce(&Rewrite<'_>) -> Result<(), CompactionError>,
    ) -> Result<(), CompactionError> {
        let _running = self.exclude();
        tidy()?;
        let rewrite = Rewrite { rewriter: self, source, limits };
        rewrite.check()?;
        *self.recorded.lock() = Some(Vec::new());
        let compacted = compact(&rewrite);
        drop(rewrite);
        let tidied = tidy();
        compacted?;
        Ok(tidied?)
    }
}

/// A compaction that runs.
pub(super) struct Rewrite<'a> {
    rewriter: &'a Rewriter,
    source: &'a dyn Engine,
    limits: &'a Limits,
}

impl Drop for Rewrite<'_> {
    fn drop(&mut self) {
        *self.rewriter.recorded.lock() = None;
    }
}

impl Rewrite<'_> {
    /// Copies all rows into an empty database.
    pub(super) fn copy_rows(&self, tables: &[Table], copy: &dyn Engine) -> Result<(), CompactionError> {
        for table in tables {
            let mut last_key = None;
            loop {
                self.check()?;
                let rows = self.read_step(*table, last_key)?;
                let Some((key, _)) = rows.last() else { break };
                last_key = Some(key.clone());
                let mut batch = Batch::default();
                for (key, value) in rows {
                    batch.put(*table, key, value);
                }
                write(copy, std::iter::once(batch).chain(self.take_recorded()))?;
            }
        }
        Ok(())
    }

    /// Gives the copy the remaining batches, and calls `take_over` while commits wait. The copy is then complete and durable.
    pub(super) fn finish<Copy: Engine, Old>(
        &self,
        copy: Copy,
        take_over: impl FnOnce(Copy) -> Result<Old, EngineError>,
    ) -> Result<Old, CompactionError> {
        for _ in 0..CATCH_UP_ROUNDS_MAX {
            let batches = self.take_recorded();
            let rows: usize = batches.iter().map(Batch::len).sum();
            for batch in batches {
                self.check()?;
                copy.commit(batch).map_err(of_copy)?;
            }
            copy.sync().map_err(of_copy)?;
            if rows <= STEP_ROWS_MAX {
                break;
            }
        }
        let mut recorded = self.rewriter.recorded.lock();
        self.check()?;
        write(&copy, recorded.take().unwrap_or_default())?;
        Ok(take_over(copy)?)
    }

    fn read_step(&self, table: Table, after: Option<Vec<u8>>) -> Result<Vec<Row>, CompactionError> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        for row in self.source.scan(table, KeyRange::prefix_after(&[], after), Direction::Forward) {
            // After a failed write, sled and redb may call intact data damaged.
            let (key, value) = row.map_err(|error| self.check().err().unwrap_or_else(|| error.into()))?;
            bytes += key.len() + value.len();
            rows.push((key, value));
            if rows.len() >= STEP_ROWS_MAX || bytes >= STEP_BYTES_MAX {
                break;
            }
        }
        Ok(rows)
    }

    fn take_recorded(&self) -> Vec<Batch> {
        self.rewriter.recorded.lock().as_mut().map(std::mem::take).unwrap_or_default()
    }

    fn check(&self) -> Result<(), CompactionError> {
        self.limits.check_cancelled()?;
        if !self.source.is_readable() {
            return Err(CompactionError::Cancelled);
        }
        if (self.limits.spare_bytes)() < STEP_ROOM_BYTES {
            return Err(CompactionError::NoRoomForCopy);
        }
        Ok(())
    }
}

/// Each step ends with a sync, so that the free space is known before the next.
fn write(copy: &dyn Engine, batches: impl IntoIterator<Item = Batch>) -> Result<(), CompactionError> {
    batches.into_iter().try_for_each(|batch| copy.commit(batch)).and_then(|()| copy.sync()).map_err(of_copy)
}

/// A failure of the copy says nothing about the store, so it must not be reported as damage.
pub(super) fn of_copy(error: EngineError) -> CompactionError {
    match error {
        EngineError::DiskFull => CompactionError::NoRoomForCopy,
        EngineError::Damaged { detail } => EngineError::Io(io::Error::other(detail)).into(),
        error => error.into(),
    }
}

/// Removes the folder of a compaction from that of an engine, durably.
pub(super) fn remove_folder(directory: &Path) -> Result<(), EngineError> {
    match if_found(fs::remove_dir_all(directory.join(FOLDER)))? {
        Some(()) => sync_directory(directory),
        None => Ok(()),
    }
}

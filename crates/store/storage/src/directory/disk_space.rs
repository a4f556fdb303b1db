//! Wraps an engine to handle a lack of disk space, inodes or file descriptors.
//!
//! An engine often cannot say which resource ran out: its worker has died meanwhile, or the kernel has one error for space and inodes.
//! So this asks the file system and the process.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::durable_mark::DurableMark;
use crate::engine::compact::Compact;
use crate::engine::{Batch, Direction, Engine, EngineError, KeyRange, Rows, Table};
use crate::projection::commit::disk::sequence_of;

/// The size of the ballast: enough for sled, which writes while it recovers.
const BALLAST_BYTES: usize = 32 << 20;

/// Free bytes above which there is room for a ballast.
const AMPLE_BYTES: u64 = 8 * BALLAST_BYTES as u64;

/// Free bytes below which a failure is reported as a full disk. Recovery writes less than this.
const FREE_BYTES_MIN: u64 = 16 << 20;

/// Free inodes below which nothing more is written: an engine begins a file now and then, and removes others only later.
const FREE_INODES_MIN: u64 = 64;

/// Whether a data directory reserves disk space, which lets its node start on a full disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ballast {
    /// The file `BALLAST` is written if the disk has ample room.
    Reserved,
    /// The file is never written, so a new directory opens faster. This is for disposable data.
    Omitted,
}

/// An engine that names the cause of its failures, and keeps the ballast.
pub(super) struct SpaceAwareEngine {
    engine: Arc<dyn Engine>,
    /// The data directory.
    path: PathBuf,
    reserve: Ballast,
    /// Whether the ballast was given back since it was last laid.
    lacks_ballast: AtomicBool,
    mark: Arc<DurableMark>,
}

impl SpaceAwareEngine {
    /// Opens an engine, deleting the ballast if the disk is full. A node needs space for its metadata even if it accepts no facts:
    /// otherwise the start fails, or the store soon after.
    pub(super) fn open(
        path: &Path,
        reserve: Ballast,
        mark: Arc<DurableMark>,
        open: impl Fn() -> Result<Arc<dyn Engine>, EngineError>,
    ) -> Result<Arc<dyn Engine>, EngineError> {
        if is_full(path) {
            give_back_ballast(path)?;
        }
        let engine = match open() {
            Err(EngineError::DiskFull) if give_back_ballast(path)? => open()?,
            opened => opened?,
        };
        if reserve == Ballast::Reserved {
            lay_ballast(path);
        }
        Ok(Arc::new(Self {
            engine,
            path: path.to_path_buf(),
            reserve,
            lacks_ballast: AtomicBool::new(!ballast(path).exists()),
            mark,
        }))
    }

    /// The resource that is short, if `bytes` of free space are enough.
    fn shortage(&self, bytes: u64) -> Option<EngineError> {
        if let Ok(disk) = rustix::fs::statvfs(&self.path) {
            if disk.f_bavail.saturating_mul(disk.f_frsize) < bytes {
                return Some(EngineError::DiskFull);
            }
            // Some file systems make inodes as they need them, and tell of none.
            if disk.f_files > 0 && disk.f_favail < FREE_INODES_MIN {
                return Some(EngineError::NoInodes);
            }
        }
        let opened = File::open(&self.path).map_err(EngineError::from);
        opened.err().filter(|error| matches!(error, EngineError::NoDescriptors))
    }

    /// An error with its cause, if that still lasts.
    fn explain(&self, error: EngineError) -> EngineError {
        match error {
            EngineError::DiskFull | EngineError::Io(_) | EngineError::Stuck => {
                self.shortage(FREE_BYTES_MIN).unwrap_or(error)
            }
            error => error,
        }
    }
}

impl Engine for SpaceAwareEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.engine.get(table, key)
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        self.engine.scan(table, range, direction)
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        let sequence = sequence_of(&batch);
        self.engine.commit(batch).map_err(|error| self.explain(error))?;
        self.mark.note_commit(sequence.unwrap_or_default());
        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.mark.sync(&*self.engine).map_err(|error| self.explain(error))
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.engine.disk_bytes()
    }

    /// An engine that needs room for itself is left as it is until there is some: it can be read. Others may not even be that
    /// after a failure, and need little.
    fn reopen(&self) -> Result<(), EngineError> {
        if self.engine.room_needed() == 0 && is_full(&self.path) {
            self.lacks_ballast.fetch_or(give_back_ballast(&self.path)?, Ordering::Relaxed);
        }
        if let Some(shortage) = self.shortage(FREE_BYTES_MIN.max(self.engine.room_needed())) {
            return Err(shortage);
        }
        self.engine.reopen().map_err(|error| self.explain(error))?;
        // The engine may have lost synced data, and the next start has to know.
        self.mark.renew();
        Ok(())
    }

    fn check(&self) -> Result<(), EngineError> {
        self.engine.check().map_err(|error| self.explain(error))?;
        let has_ample_room = free_bytes(&self.path).is_some_and(|free| free > AMPLE_BYTES);
        if self.reserve == Ballast::Reserved && has_ample_room && self.lacks_ballast.swap(false, Ordering::Relaxed) {
            lay_ballast(&self.path);
        }
        match self.shortage(0) {
            Some(shortage @ (EngineError::NoInodes | EngineError::NoDescriptors)) => Err(shortage),
            // With little space, new writes are refused one by one, and retries are still answered.
            _ => Ok(()),
        }
    }

    fn is_readable(&self) -> bool {
        self.engine.is_readable()
    }

    fn prefers_write_behind(&self) -> bool {
        self.engine.prefers_write_behind()
    }

    fn room_needed(&self) -> u64 {
        self.engine.room_needed()
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        self.engine.compaction()
    }
}

/// Free bytes of the file system of `path`, for an ordinary user; `None` if unknown.
pub fn free_bytes(path: &Path) -> Option<u64> {
    let room = rustix::fs::statvfs(path).ok()?;
    room.f_bavail.checked_mul(room.f_frsize)
}

fn is_full(path: &Path) -> bool {
    free_bytes(path).is_some_and(|free| free < FREE_BYTES_MIN)
}

fn ballast(path: &Path) -> PathBuf {
    path.join("BALLAST")
}

/// Frees the ballast. Returns whether there was any.
fn give_back_ballast(path: &Path) -> Result<bool, EngineError> {
    let ballast = ballast(path);
    if !ballast.exists() {
        return Ok(false);
    }
    fs::remove_file(&ballast)?;
    tracing::warn!("the data disk is full: BALLAST was deleted to make room to start");
    Ok(true)
}

/// Lays the ballast where there is ample room for it. A store without one works.
fn lay_ballast(path: &Path) {
    let ballast = ballast(path);
    let ample = || free_bytes(path).is_some_and(|free| free > AMPLE_BYTES);
    if ballast.exists() || !ample() {
        return;
    }
    let laid = File::create(&ballast).and_then(|mut file| {
        file.write_all(&vec![0_u8; BALLAST_BYTES])?;
        file.sync_all()
    });
    if let Err(error) = laid {
        tracing::warn!(%error, "cannot reserve disk space in BALLAST");
        // A partial ballast is useless; the next attempt writes it again.
        let _ = fs::remove_file(ballast);
    }
}

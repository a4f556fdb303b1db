//! Full compaction: an engine rewrites its files, so that they hold no row that was removed or replaced.

use std::sync::Arc;

use thiserror::Error;

use super::EngineError;

/// An engine that can compact all its files while it serves reads and writes.
pub trait Compact: Send + Sync {
    /// Returns once no file has a value that was removed or replaced before the call. It blocks for as long as rewriting all rows takes.
    /// One thread calls it at a time, while others commit, sync and read.
    ///
    /// # Errors
    /// See [`CompactionError`]. No row is lost or changed, and the next call starts again.
    fn compact(&self, limits: &Limits) -> Result<(), CompactionError>;
}

/// What ends a compaction early. Both functions are called many times a second.
#[derive(Clone)]
pub struct Limits {
    /// How many more bytes of the disk the compaction may fill.
    pub spare_bytes: Arc<dyn Fn() -> u64 + Send + Sync>,
    pub is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl Limits {
    /// Fails if the compaction has to stop.
    pub(super) fn check(&self) -> Result<(), CompactionError> {
        if (self.spare_bytes)() == 0 {
            return Err(CompactionError::DiskFilled);
        }
        self.check_cancelled()
    }

    pub(super) fn check_cancelled(&self) -> Result<(), CompactionError> {
        if (self.is_cancelled)() { Err(CompactionError::Cancelled) } else { Ok(()) }
    }
}

/// A compaction has ended early. All of these may be retried.
#[derive(Debug, Error)]
pub enum CompactionError {
    /// The next step was not begun.
    #[error("the data disk needs {} MiB more free space", missing_bytes.div_ceil(1 << 20))]
    NoRoom { missing_bytes: u64 },
    /// The step that ran was given up, and its files are removed.
    #[error("the data disk filled up during the compaction")]
    DiskFilled,
    /// The copy of sled or redb was given up, and is removed. Its size is not known in advance.
    #[error("the data disk has no room for a copy of the store")]
    NoRoomForCopy,
    #[error("the store was closed, or its disk failed")]
    Cancelled,
    #[error("gave up waiting for {waited_for}")]
    TimedOut { waited_for: &'static str },
    #[error(transparent)]
    Engine(#[from] EngineError),
}

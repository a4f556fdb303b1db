//! Remembers across a restart that this node has handed writes to the ledger on, and may not have them yet.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use plimsoll_cluster::consensus::Consensus;
use tokio::sync::{RwLock, RwLockReadGuard};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// How often the mark is looked at.
const MARK_INTERVAL: Duration = Duration::from_secs(2);

/// An empty file in the data directory, which tells the next start that the replica may lack writes that this node has acknowledged. The
/// ledger cannot note that itself: it has no room.
#[derive(Default)]
pub struct BehindMark {
    /// `None` without a data directory.
    path: Option<PathBuf>,
    /// Each write that is being proxied has a read lock.
    in_use: RwLock<()>,
    /// Whether the file is on the disk.
    is_set: AtomicBool,
}

impl BehindMark {
    pub fn open(directory: Option<&Path>, ledger: Option<&Consensus>) -> Self {
        let path = directory.map(|directory| directory.join("ledger-is-behind"));
        let is_set = path.as_ref().is_some_and(|path| path.exists());
        if is_set && let Some(ledger) = ledger {
            ledger.note_write_elsewhere();
        }
        Self { path, in_use: RwLock::default(), is_set: AtomicBool::new(is_set) }
    }

    /// Returns once the mark is on the disk. It stays at least as long as the guard.
    pub(super) async fn set(&self) -> io::Result<RwLockReadGuard<'_, ()>> {
        let guard = self.in_use.read().await;
        let Some(path) = self.path.clone() else { return Ok(guard) };
        if self.is_set.load(Ordering::Acquire) {
            return Ok(guard);
        }
        let creating = spawn_blocking(move || {
            File::create(&path)?;
            path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
        });
        creating.await??;
        self.is_set.store(true, Ordering::Release);
        Ok(guard)
    }

    /// Removes the mark whenever the replica has caught up. It never ends.
    pub async fn keep_clearing(&self, ledger: Option<&Consensus>) {
        let Some((path, ledger)) = self.path.as_ref().zip(ledger) else { return std::future::pending().await };
        loop {
            sleep(MARK_INTERVAL).await;
            let Ok(_unused) = self.in_use.try_write() else { continue };
            if !ledger.reads_may_go_back() && self.is_set.swap(false, Ordering::AcqRel) {
                let path = path.clone();
                // A file that stays only makes the next start read from the leader.
                drop(spawn_blocking(move || fs::remove_file(path)).await);
            }
        }
    }
}

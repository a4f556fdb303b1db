//! Remembers across a restart that this node has handed writes to the ledger on, and may not have them yet.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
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
pub(crate) struct BehindMark {
    /// `None` without a data directory.
    path: Option<PathBuf>,
    /// Each write that is being handed on has a read lock.
    in_use: RwLock<()>,
}

impl BehindMark {
    pub(crate) fn open(directory: Option<&Path>, ledger: Option<&Consensus>) -> Self {
        let path = directory.map(|directory| directory.join("ledger-is-behind"));
        if let Some(ledger) = ledger.filter(|_| path.as_ref().is_some_and(|path| path.exists())) {
            ledger.note_write_elsewhere();
        }
        Self { path, in_use: RwLock::default() }
    }

    /// Returns once the mark is on the disk. It stays at least as long as the guard.
    pub(super) async fn set(&self) -> io::Result<RwLockReadGuard<'_, ()>> {
        let guard = self.in_use.read().await;
        let Some(path) = self.path.clone() else { return Ok(guard) };
        let creating = spawn_blocking(move || {
            File::create(&path)?;
            path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
        });
        creating.await?.map(|()| guard)
    }

    /// Removes the mark whenever the replica has caught up. It never ends.
    pub(crate) async fn keep_clearing(&self, ledger: Option<&Consensus>) {
        let Some((path, ledger)) = self.path.as_ref().zip(ledger) else { return std::future::pending().await };
        loop {
            sleep(MARK_INTERVAL).await;
            let Ok(_unused) = self.in_use.try_write() else { continue };
            if !ledger.reads_may_go_back() {
                let path = path.clone();
                // There is no mark most of the time.
                drop(spawn_blocking(move || fs::remove_file(path)).await);
            }
        }
    }
}

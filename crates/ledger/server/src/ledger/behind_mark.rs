//! Remembers across a restart that this node has handed writes to the ledger on, and may not have them yet.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use plimsoll_ledger_cluster::consensus::Consensus;
use tokio::sync::{RwLock, RwLockReadGuard, watch};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// How often to check whether the replica has caught up, while the mark is set.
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
    is_set: watch::Sender<bool>,
}

impl BehindMark {
    pub fn open(directory: Option<&Path>, ledger: Option<&Consensus>) -> Self {
        let path = directory.map(|directory| directory.join("ledger-is-behind"));
        let is_set = path.as_ref().is_some_and(|path| path.exists());
        if is_set && let Some(ledger) = ledger {
            ledger.note_write_elsewhere();
        }
        Self { path, in_use: RwLock::default(), is_set: watch::Sender::new(is_set) }
    }

    /// Returns once the mark is on the disk. It stays at least as long as the guard.
    pub(super) async fn set(&self) -> io::Result<RwLockReadGuard<'_, ()>> {
        let guard = self.in_use.read().await;
        let Some(path) = self.path.clone() else { return Ok(guard) };
        if *self.is_set.borrow() {
            return Ok(guard);
        }
        let creating = spawn_blocking(move || {
            File::create(&path)?;
            path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
        });
        creating.await??;
        self.is_set.send_replace(true);
        Ok(guard)
    }

    /// Removes the mark whenever the replica has caught up. It never ends.
    pub async fn keep_clearing(&self, ledger: Option<&Consensus>) {
        let Some((path, ledger)) = self.path.as_ref().zip(ledger) else { return std::future::pending().await };
        loop {
            // `self` holds the sender, so the channel cannot close.
            drop(self.is_set.subscribe().wait_for(|is_set| *is_set).await);
            sleep(MARK_INTERVAL).await;
            let Ok(_unused) = self.in_use.try_write() else { continue };
            if !ledger.reads_may_go_back() {
                self.is_set.send_replace(false);
                let path = path.clone();
                // A file that stays only makes the next start read from the leader.
                drop(spawn_blocking(move || fs::remove_file(path)).await);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::Arc;

    use plimsoll_cluster::clock::NodeClock;
    use plimsoll_domain::id::{NodeId, Region};
    use plimsoll_domain::timestamp::UnixNanos;
    use plimsoll_ledger_cluster::consensus::{Alone, ConsensusOptions};
    use plimsoll_ledger_storage::{LedgerDisk, LedgerWriter};
    use plimsoll_storage::engine::memory::Memory;
    use tokio::time::timeout;

    use super::*;

    async fn replica_that_lacks_nothing() -> Consensus {
        let (disk, writer) = LedgerDisk::new(LedgerWriter::open(Arc::new(Memory::new())).unwrap());
        tokio::spawn(writer.run_as_task(|| async {}));
        let node = NodeId::new(1);
        let peers = Arc::new(Alone { node, region: Region::parse("eu").unwrap() });
        let clock = NodeClock::start(Arc::new(UnixNanos::default));
        Consensus::start(ConsensusOptions {
            node,
            disk,
            peers,
            clock,
            forms_alone: false,
            voter_replacement: Default::default(),
            seed: 1,
        })
        .await
        .unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn each_mark_is_removed_once_its_write_has_ended() {
        let folder = tempfile::tempdir().unwrap();
        let ledger = replica_that_lacks_nothing().await;
        let mark = BehindMark::open(Some(folder.path()), Some(&ledger));
        let mut clearing = pin!(mark.keep_clearing(Some(&ledger)));
        let mut exists_a_minute_later = async || {
            timeout(Duration::from_secs(60), &mut clearing).await.expect_err("it never ends");
            folder.path().join("ledger-is-behind").exists()
        };
        assert!(!exists_a_minute_later().await);
        for _ in 0..2 {
            let write = mark.set().await.unwrap();
            assert!(exists_a_minute_later().await);
            drop(write);
            assert!(!exists_a_minute_later().await);
        }
    }
}

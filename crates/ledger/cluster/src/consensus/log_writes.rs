//! What this node's Raft server is writing, and how long that took. Elections take account of slow disks with it.

use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::SeatId;
use tokio::time::Instant;

/// Changed by `log_store`, which writes one vote at a time.
#[derive(Debug, Default)]
pub(super) struct LogWrites {
    voting_for: Mutex<Option<SeatId>>,
    latest_sync: Mutex<Duration>,
}

impl LogWrites {
    /// The candidate of the vote that is being written. An election is under way then, and another one would only undo it.
    pub(super) fn voting_for(&self) -> Option<SeatId> {
        *self.voting_for.lock()
    }

    /// How long the latest durable write took.
    pub(super) fn latest_sync(&self) -> Duration {
        *self.latest_sync.lock()
    }

    pub(super) async fn vote<Write: Future>(&self, candidate: SeatId, write: Write) -> Write::Output {
        *self.voting_for.lock() = Some(candidate);
        let written = self.sync(write).await;
        *self.voting_for.lock() = None;
        written
    }

    pub(super) async fn sync<Write: Future>(&self, write: Write) -> Write::Output {
        let began = Instant::now();
        let written = write.await;
        *self.latest_sync.lock() = began.elapsed();
        written
    }
}

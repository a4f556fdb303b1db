//! What this node's Raft server is writing, and how long that took. Elections take account of slow disks with it.

use std::sync::Mutex;
use std::time::Duration;

use plimsoll_domain::id::SeatId;
use tokio::time::Instant;

use crate::mutex::lock;

/// Changed by `log_store`, which writes one vote at a time.
#[derive(Debug, Default)]
pub(super) struct LogWrites {
    voting_for: Mutex<Option<SeatId>>,
    latest_sync: Mutex<Duration>,
}

impl LogWrites {
    /// The candidate of the vote that is being written. An election is under way then, and another one would only undo it.
    pub(super) fn voting_for(&self) -> Option<SeatId> {
        *lock(&self.voting_for)
    }

    /// How long the latest durable write took.
    pub(super) fn latest_sync(&self) -> Duration {
        *lock(&self.latest_sync)
    }

    pub(super) async fn vote<Write: Future>(&self, candidate: SeatId, write: Write) -> Write::Output {
        *lock(&self.voting_for) = Some(candidate);
        let written = self.sync(write).await;
        *lock(&self.voting_for) = None;
        written
    }

    pub(super) async fn sync<Write: Future>(&self, write: Write) -> Write::Output {
        let began = Instant::now();
        let written = write.await;
        *lock(&self.latest_sync) = began.elapsed();
        written
    }
}

//! Whether the store accepts writes: the health of its disk, and the fence that keeps clients out.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v1;

use crate::engine::BadRow;
use crate::error::{Fence, ReadError, StoreFailure};
use crate::projection::layout;
use crate::projection::projections::Projections;
use crate::stopwatch::BUSY_MAX;

/// The shortest pause between two checks of the disk, and so their interval while it hangs.
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(500);

impl Projections {
    /// Why the store refuses writes now, if it does: it has failed, or its disk hangs.
    pub fn failure(&self) -> Option<StoreFailure> {
        self.progress().failure
    }

    /// Whether reads work. A store that refuses writes may still serve them.
    pub fn is_readable(&self) -> bool {
        self.engine.is_readable()
    }

    /// Tells all waiters when the disk hangs, which the blocked writer cannot do itself, and takes that back when the disk responds. It
    /// never ends. A writer that runs as tasks does not need it.
    pub async fn watch_disk(self) {
        let mut busy = self.busy();
        loop {
            let until_it_could_hang = BUSY_MAX.saturating_sub(busy);
            tokio::time::sleep(until_it_could_hang.max(DISK_CHECK_INTERVAL)).await;
            busy = self.busy();
            let hangs = busy > BUSY_MAX;
            // The writer logs other failures itself, and reopening an engine may take long.
            if !self.shared.set_hanging(hangs) || self.shared.failure().is_some() {
                continue;
            }
            if hangs {
                tracing::error!(seconds = busy.as_secs(), "the disk, or the storage engine, hangs: writes are refused");
            } else {
                tracing::info!("the disk responds again");
            }
        }
    }

    /// How long the disk has been at one write or one sync: nothing, while it rests.
    fn busy(&self) -> Duration {
        self.shared.writing.elapsed().max(self.shared.syncing.elapsed())
    }

    /// What the operator has to do, if damage was found in the data directory, be it in the statuses or in the ledger.
    pub fn damage(&self) -> Option<&'static str> {
        self.engine.damage()
    }

    /// Records damage that a reader has found in either plane.
    pub fn note_damage(&self, row: &BadRow) {
        self.engine.note_damage(row);
    }

    /// Free bytes that the engine needs for itself, beside what is kept in reserve.
    pub fn room_needed(&self) -> u64 {
        self.engine.room_needed()
    }

    /// Roughly how many bytes the store occupies on its disk.
    pub fn disk_bytes(&self) -> Result<u64, ReadError> {
        Ok(self.engine.disk_bytes()?)
    }

    /// The clock's stored high-water mark: the latest time that this node has stamped or seen.
    pub fn latest_time(&self) -> Result<UnixNanos, ReadError> {
        layout::read_meta(&*self.engine, layout::CLOCK, v1::decode_number).map(UnixNanos::new)
    }

    /// How far the latest stamp lies after `now`, if that is more than the drift of clocks explains.
    pub fn stamps_ahead(&self, now: UnixNanos) -> Option<Duration> {
        Some(self.latest_time().ok()?.since(now)).filter(|ahead| *ahead > self.stamps_ahead_max)
    }

    /// Refuses clients' writes from now on, or accepts them again.
    pub fn set_fence(&self, fence: Option<Fence>) {
        *self.shared.fence.write() = fence;
    }

    /// As [`Projections::set_fence`], if the fence is still `before`.
    pub fn replace_fence(&self, before: Option<Fence>, after: Option<Fence>) {
        let mut fence = self.shared.fence.write();
        if *fence == before {
            *fence = after;
        }
    }

    /// Why clients' writes are refused, if they are.
    pub fn fence(&self) -> Option<Fence> {
        self.shared.fence()
    }
}

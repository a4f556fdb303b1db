//! The state that the writer has for one group of requests.

use std::collections::BTreeSet;

use byteview::ByteView;
use indexmap::IndexMap;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::Token;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v2::StoredHead;

use crate::error::{Fence, WriteError};
use crate::projection::commit::staging::{Staging, retired_with_history};
use crate::projection::range_fingerprints::FactChange;
use crate::projection::shared::Hasher;

/// The group that is being decided: the conditions that hold for all its writes, and what they have changed so far. It is empty again
/// after each commit, and keeps its buffers.
pub(super) struct Group {
    pub(super) now: UnixNanos,
    /// When the current request arrived, if it has posts with times. Otherwise it is `now`.
    pub(super) arrived_at: UnixNanos,
    room: Room,
    fence: Option<Fence>,
    pub(super) staging: Staging,
    /// By the key of each head. The order of this map does not depend on its hashes, so a simulation repeats on any machine.
    pub(super) changed: IndexMap<ByteView, Change, Hasher>,
    pub(super) changed_usages: BTreeSet<TenantId>,
    pub(super) fact_changes: Vec<FactChange>,
    /// The oldest tombstone that has deleted an artifact with history.
    pub(super) oldest_retirement: Option<UnixNanos>,
}

/// Whether the data disk has room for new facts. Without room, retries of accepted writes are still answered.
#[derive(Debug, Clone, Copy)]
pub(super) enum Room {
    Ample,
    Short { reserve_bytes: u64 },
}

/// An artifact's state after a group.
pub(super) struct Change {
    pub(super) token: Token,
    pub(super) head: StoredHead,
}

impl Group {
    pub(super) fn new(staging: Staging, hasher: Hasher) -> Self {
        Self {
            now: UnixNanos::default(),
            arrived_at: UnixNanos::default(),
            room: Room::Ample,
            fence: None,
            staging,
            changed: IndexMap::with_hasher(hasher),
            changed_usages: BTreeSet::new(),
            fact_changes: Vec::new(),
            oldest_retirement: None,
        }
    }

    pub(super) const fn begin(&mut self, now: UnixNanos, room: Room, fence: Option<Fence>) {
        self.now = now;
        self.room = room;
        self.fence = fence;
    }

    pub(super) const fn check_room(&self) -> Result<(), WriteError> {
        match self.room {
            Room::Ample => Ok(()),
            Room::Short { reserve_bytes } => Err(WriteError::DiskFull { reserve_bytes }),
        }
    }

    /// A write that was queued before the fence is refused too. A node that leaves hands over what it has once a later request is durable,
    /// and that request can overtake the write.
    pub(super) fn check_fence(&self) -> Result<(), WriteError> {
        self.fence.map_or(Ok(()), |fence| Err(WriteError::Fenced(fence)))
    }

    /// Notes an artifact that a merge has left retired: its purge may be overdue.
    pub(super) fn note_if_retired(&mut self, head: &StoredHead) {
        self.oldest_retirement = self.oldest_retirement.into_iter().chain(retired_with_history(head)).min();
    }

    /// Stages an artifact's new head.
    pub(super) fn change(&mut self, head_key: &[u8], token: Token, head: StoredHead) {
        self.changed.insert(head_key.into(), Change { token, head });
    }
}

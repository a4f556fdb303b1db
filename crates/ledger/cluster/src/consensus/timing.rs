//! The intervals and timeouts of the consensus.

use std::time::Duration;

/// How long a peer may take to answer. The RPC is retried after that.
pub(super) const RPC_TIMEOUT: Duration = Duration::from_secs(5);

/// The same for votes and entries, which wait for the peer's disk: for a sync of 3 s that is under way, and then for their own.
pub(super) const WRITE_TIMEOUT: Duration = Duration::from_secs(7);

/// A leader steps down if none of its entries commits for this long. With syncs of 3 s, an entry can take 9 s.
pub(super) const STALL_MAX: Duration = Duration::from_secs(15);

/// How long a command may wait behind others while the ledger is slow but has a quorum. That leaves time to commit it, or to reject it for
/// certain before its caller gives up.
pub(super) const QUEUED_MAX: Duration = Duration::from_millis(6_500);

/// The values that depend on the round-trip time between the members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub heartbeat: Duration,
    /// The minimum election timeout. `election` adds the jitter.
    pub election: Duration,
    /// How long a command that is not in the log, or a read, waits for a quorum before it is rejected.
    pub quorum: Duration,
    /// How long a command that is in the log waits to commit.
    pub commit: Duration,
    /// The most batches that a follower has in flight to the leader. With a nearby leader, more would only make each smaller.
    pub forwarded_at_once: usize,
}

impl Timing {
    /// For nodes that are near each other.
    pub const WITHIN_REGION: Self = Self {
        heartbeat: Duration::from_millis(100),
        election: Duration::from_millis(500),
        quorum: Duration::from_millis(3_000),
        commit: Duration::from_millis(10_000),
        forwarded_at_once: 2,
    };

    /// For nodes on several continents.
    pub const ACROSS_REGIONS: Self = Self {
        heartbeat: Duration::from_millis(500),
        election: Duration::from_millis(2_000),
        quorum: Duration::from_millis(6_000),
        forwarded_at_once: 32,
        ..Self::WITHIN_REGION
    };

    /// The longest round trip that counts as within a region.
    const NEAR: Duration = Duration::from_millis(50);

    /// The timing for a cluster with this longest round-trip time.
    pub fn within(round_trip: Duration) -> Self {
        if round_trip <= Self::NEAR { Self::WITHIN_REGION } else { Self::ACROSS_REGIONS }
    }
}

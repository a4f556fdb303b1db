//! The intervals and timeouts of the consensus.

use std::time::Duration;

/// How long a peer may take to answer, including the sync of its disk. The RPC is retried after that.
pub(super) const RPC_TIMEOUT: Duration = Duration::from_secs(5);

/// The values that depend on the round-trip time between the members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub heartbeat: Duration,
    /// The minimum election timeout. The randomized timeout is up to twice as long.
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

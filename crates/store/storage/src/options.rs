//! The store's options.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;

/// Reads the wall clock: the only way time enters the store.
pub type WallClock = Arc<dyn Fn() -> UnixNanos + Send + Sync>;

/// Tells by how much the [`WallClock`] may be behind.
pub type ClockLag = Arc<dyn Fn() -> Duration + Send + Sync>;

/// Tells how many bytes the data disk has left; `None` if unknown.
pub type FreeBytes = Arc<dyn Fn() -> Option<u64> + Send + Sync>;

/// Limits, cache sizes, and the sources of time and free space.
#[derive(Clone)]
pub struct Options {
    /// How far ahead of this node's clock a peer's timestamp or a post's time may be. Such a post waits until its time has come.
    pub drift_max: Duration,
    /// Bytes of memory for the cursors that were read or written lately: some 140 bytes an artifact.
    pub cursor_cache_bytes: u64,
    /// Bytes of memory for the heads the writer met lately, which it needs to decide the next write: some 500 bytes an
    /// artifact. A sixteenth of it is for the filter of transition ids.
    pub head_cache_bytes: u64,
    /// Bytes of memory for the indexes of lists, of all tenants together. What does not fit is scanned.
    pub index_bytes: u64,
    /// Transitions one tenant may keep, without undone ones and remainders.
    pub tenant_facts_max: u64,
    /// Bytes of facts one tenant may keep, as stored in the log; indexes come on top.
    pub tenant_bytes_max: u64,
    /// A deleted artifact is due for its purge after twice this time.
    pub retention: Duration,
    /// Below this many free bytes on the data disk no write is taken.
    pub reserve_bytes: u64,
    /// The most writes of one group, and at least 1.
    pub group_writes_max: usize,
    pub wall_clock: WallClock,
    /// How far that clock may be behind at the moment, because it has not followed a step yet.
    pub clock_lag: ClockLag,
    /// The room on the data disk.
    pub free_bytes: FreeBytes,
}

impl Options {
    /// Enough to make the sync's share of each write small, and few enough to bound the wait.
    pub const GROUP_WRITES_USUAL: usize = 1_024;

    /// How far a stamp may lie in the future although all clocks are right: one may have been a little ahead, and this one a little behind.
    pub(crate) const fn stamps_ahead_max(&self) -> Duration {
        self.drift_max.saturating_mul(2)
    }

    /// Small caches and no limits: for offline tools, and as a base for other options.
    pub fn unlimited(wall_clock: WallClock) -> Self {
        Self {
            drift_max: Duration::from_millis(500),
            cursor_cache_bytes: 1 << 20,
            head_cache_bytes: 1 << 20,
            index_bytes: 64 << 20,
            tenant_facts_max: u64::MAX,
            tenant_bytes_max: u64::MAX,
            retention: Duration::MAX,
            reserve_bytes: 0,
            group_writes_max: Self::GROUP_WRITES_USUAL,
            wall_clock,
            clock_lag: Arc::new(Duration::default),
            free_bytes: Arc::new(|| None),
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Options")
            .field("drift_max", &self.drift_max)
            .field("cursor_cache_bytes", &self.cursor_cache_bytes)
            .field("head_cache_bytes", &self.head_cache_bytes)
            .field("index_bytes", &self.index_bytes)
            .field("tenant_facts_max", &self.tenant_facts_max)
            .field("tenant_bytes_max", &self.tenant_bytes_max)
            .field("reserve_bytes", &self.reserve_bytes)
            .finish_non_exhaustive()
    }
}

//! The requests of the simulated users. Each is recorded when it is due, and counts as failed until it has succeeded.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// How often each region writes to the ledger.
pub(crate) const LEDGER_WRITE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct UserRequests {
    pub(crate) regions: BTreeMap<String, RegionRequests>,
    /// When the judge ended. After that, users stop waiting for the ledger.
    pub(crate) judged_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct RegionRequests {
    pub(crate) posts: Vec<UserPost>,
    /// Like [`UserPost::time`].
    pub(crate) reads: Vec<Range<Duration>>,
    /// When the first write to the ledger was sent.
    pub(crate) ledger_writes_since: Option<Duration>,
    /// When writes to the ledger were acknowledged, in order.
    pub(crate) ledger_acks: Vec<Duration>,
}

#[derive(Debug)]
pub(crate) struct UserPost {
    pub(crate) id: String,
    /// The node that its client is near.
    pub(crate) nearest: u8,
    /// From its scheduled time to its success, or to `Duration::MAX`.
    pub(crate) time: Range<Duration>,
}

impl UserPost {
    pub(crate) fn acknowledged(&self) -> Option<Duration> {
        Some(self.time.end).filter(|end| *end != Duration::MAX)
    }
}

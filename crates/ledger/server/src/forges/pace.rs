//! Keeps the polls of one repository frugal, however many environments and queues it has.

use std::time::Duration;

use tokio::time::Instant;

/// What a repository without news may cost in each interval: 360 requests an hour at the default of 30 seconds.
const IDLE_REQUESTS: u32 = 3;

/// After this many requests in a row, the other topics wait for a moment.
const BURST_MAX: u32 = 10;

/// The pause that ends a burst, unless the interval is short.
const BURST_PAUSE: Duration = Duration::from_secs(3);

/// The time until the next poll, if the latest polls of all topics have spent `idle_requests` on finding nothing new.
pub(super) fn stretched(interval: Duration, idle_requests: u32) -> Duration {
    interval * idle_requests.max(IDLE_REQUESTS) / IDLE_REQUESTS
}

/// The requests since the last pause.
#[derive(Clone, Default)]
pub(super) struct Burst {
    requests: u32,
    ends_at: Option<Instant>,
}

impl Burst {
    /// When the next topic may be polled, if it has to wait.
    pub(super) fn blocks_until(&mut self) -> Option<Instant> {
        if self.ends_at.take_if(|end| *end <= Instant::now()).is_some() {
            self.requests = 0;
        }
        self.ends_at.filter(|_| self.requests >= BURST_MAX)
    }

    pub(super) fn add(&mut self, requests: u32, interval: Duration) {
        self.requests = self.requests.saturating_add(requests);
        self.ends_at = Some(Instant::now() + BURST_PAUSE.min(interval / 10));
    }
}

//! How long events wait between the node and their reader, on a slow link or for a slow reader. The node cannot see that.

use std::time::Duration;

use plimsoll_wire::http::v1::FeedHeartbeat;
use tokio::time::Instant;

/// The reader is behind once the last heartbeat that it has handled was sent this many intervals ago.
const HEARTBEATS_BEHIND_MAX: u32 = 3;

/// This clock may run faster than the node's by a twentieth. In some virtual machines the drift is several percent.
const CLOCK_DRIFT_DIVISOR: u32 = 20;

/// The delay of the last heartbeat of one connection.
pub(super) struct Delay {
    handled_at: Instant,
    /// The age of the stream at that heartbeat, by the node's clock.
    elapsed: Duration,
    interval: Duration,
    pub(super) duration: Duration,
}

impl Delay {
    pub(super) fn begin() -> Self {
        Self { handled_at: Instant::now(), elapsed: Duration::ZERO, interval: Duration::ZERO, duration: Duration::ZERO }
    }

    pub(super) fn note_heartbeat(&mut self, heartbeat: &FeedHeartbeat) {
        let elapsed = Duration::from_millis(heartbeat.elapsed_ms);
        let passed_here = self.handled_at.elapsed();
        let passed_at_node = elapsed.saturating_sub(self.elapsed);
        let drift = passed_here / CLOCK_DRIFT_DIVISOR;
        self.duration = (self.duration + passed_here).saturating_sub(passed_at_node + drift);
        self.handled_at = Instant::now();
        self.elapsed = elapsed;
        self.interval = Duration::from_millis(heartbeat.heartbeat_ms);
    }

    /// The time since the node sent the last heartbeat.
    pub(super) fn age(&self) -> Duration {
        self.duration + self.handled_at.elapsed()
    }

    /// The wait for the next heartbeat always counts in full, so that the verdict does not flicker.
    pub(super) fn is_excessive(&self) -> bool {
        self.duration + self.handled_at.elapsed().max(self.interval)
            >= self.interval.saturating_mul(HEARTBEATS_BEHIND_MAX)
    }
}

//! Timer coalescing for the periodic checks of a node.
//!
//! Waking a thread costs more than most checks do. Tasks that each sleep for their interval drift apart, and each wakes the node separately.
//! Tasks that wait for a tick wake it once.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// Ticks at the multiples of an interval, counted from a common origin. So each tick of 2 s is also a tick of 500 ms.
#[derive(Debug, Clone, Copy)]
pub struct Ticker {
    origin: Instant,
}

impl Ticker {
    pub const fn since(origin: Instant) -> Self {
        Self { origin }
    }

    /// Waits for the next tick. That may come at once, so this is no back-off.
    ///
    /// # Panics
    /// The interval is zero.
    pub async fn tick(self, interval: Duration) {
        sleep_until(self.next_tick(interval)).await;
    }

    /// The first tick after now.
    pub fn next_tick(self, interval: Duration) -> Instant {
        let now = Instant::now();
        let since_origin = now.saturating_duration_since(self.origin);
        let since_last_tick = Duration::from_nanos_u128(since_origin.as_nanos() % interval.as_nanos());
        now + (interval - since_last_tick)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    /// The milliseconds since the origin at which a task wakes, if it works for some time before each wait.
    async fn wakeups(ticker: Ticker, interval_ms: u64, work_ms: [u64; 4]) -> Vec<u128> {
        let mut wakeups = Vec::new();
        for work in work_ms {
            sleep(Duration::from_millis(work)).await;
            ticker.tick(Duration::from_millis(interval_ms)).await;
            wakeups.push(ticker.origin.elapsed().as_millis());
        }
        wakeups
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_wake_together_however_long_they_work() {
        let ticker = Ticker::since(Instant::now());
        let (frequent, rare) =
            tokio::join!(wakeups(ticker, 500, [3, 0, 499, 70]), wakeups(ticker, 1_000, [620, 1, 0, 40]));
        assert_eq!(frequent, [500, 1_000, 1_500, 2_000]);
        assert_eq!(rare, [1_000, 2_000, 3_000, 4_000]);
    }

    #[tokio::test(start_paused = true)]
    async fn missed_ticks_are_skipped() {
        let ticker = Ticker::since(Instant::now());
        assert_eq!(wakeups(ticker, 1_000, [0, 5_300, 0, 0]).await, [1_000, 7_000, 8_000, 9_000]);
    }
}

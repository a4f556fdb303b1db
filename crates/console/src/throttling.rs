//! Limits the processor time that keeps open pages current.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, sleep};

/// From this many writes a second, the node counts as busy.
const BUSY_WRITES_PER_SECOND: u128 = 200;

/// Fewer writes between two renderings are a burst, and no load.
const BUSY_WRITES_MIN: u64 = 20;

/// All open pages together take about a fiftieth of one core while the node is busy, and a quarter otherwise.
const BUSY_PAUSE_FACTOR: u32 = 50;
const PAUSE_FACTOR: u32 = 4;

pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A pause is computed again this often.
const PAUSE_STEP: Duration = Duration::from_secs(1);

/// Runs a future, and adds up the time of its polls. Its wall time would include the work of all other pages that woke with it.
pub(crate) async fn with_busy_time<Output>(future: impl Future<Output = Output>) -> (Output, Duration) {
    let mut future = pin!(future);
    let mut busy = Duration::ZERO;
    let output = poll_fn(|context| {
        let begun = Instant::now();
        let polled = future.as_mut().poll(context);
        busy += begun.elapsed();
        polled
    })
    .await;
    (output, busy)
}

/// One rendering of a page.
#[derive(Clone, Copy)]
pub(crate) struct Run {
    begun: Instant,
    took: Duration,
    /// The shorter time of this run and the one before, and zero for the first. A cold cache or a descheduled thread must not delay the
    /// next run.
    cost: Duration,
    /// The node's number of writes when it began.
    writes: u64,
}

impl Run {
    pub(crate) fn after(last: Option<Self>, begun: Instant, took: Duration, writes: u64) -> Self {
        let cost = last.map_or(Duration::ZERO, |last| last.took.min(took));
        Self { begun, took, cost, writes }
    }

    /// Waits until the job is within its share of time, given the number of such `jobs` and the node's number of `writes`. Both are read
    /// again on the way, because a load may begin or end.
    pub(crate) async fn throttle(self, jobs: impl Fn() -> u32, writes: impl Fn() -> u64) {
        loop {
            let elapsed = self.begun.elapsed();
            let new_writes = writes().saturating_sub(self.writes);
            let left = pause(self.cost, jobs(), new_writes, elapsed).saturating_sub(elapsed);
            if left.is_zero() {
                return;
            }
            sleep(left.min(PAUSE_STEP)).await;
        }
    }
}

/// The time from one rendering of a page to the next, given the node's `writes` in the time that has `elapsed` since.
fn pause(cost: Duration, pages: u32, writes: u64, elapsed: Duration) -> Duration {
    let is_busy =
        writes >= BUSY_WRITES_MIN && u128::from(writes) * 1_000 >= BUSY_WRITES_PER_SECOND * elapsed.as_millis();
    let factor = if is_busy { BUSY_PAUSE_FACTOR } else { PAUSE_FACTOR };
    cost.saturating_mul(pages).saturating_mul(factor).clamp(PAUSE_MIN, PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_time_that_a_rendering_waits_does_not_count() {
        assert_eq!(with_busy_time(sleep(PAUSE_MAX)).await, ((), Duration::ZERO));
    }

    #[test]
    fn a_job_is_throttled_only_after_two_slow_runs_in_a_row() {
        let mut last = None;
        let costs = [300, 2, 2, 300, 2, 300, 300].map(|millis| {
            let run = Run::after(last, Instant::now(), Duration::from_millis(millis), 0);
            last = Some(run);
            run.cost.as_millis()
        });
        assert_eq!(costs, [0, 2, 2, 2, 2, 2, 300]);
    }

    #[test]
    fn pages_slow_down_under_a_load_of_writes_and_not_after_a_few() {
        let millis = Duration::from_millis;
        assert_eq!(pause(millis(1), 1, 1, millis(0)), PAUSE_MIN);
        assert_eq!(pause(millis(1), 50, 19, millis(1)), millis(200));
        assert_eq!(pause(millis(1), 50, 200, millis(1_000)), millis(2_500));
        assert_eq!(pause(millis(1), 50, 200, millis(1_001)), millis(200));
        assert_eq!(pause(millis(100), 50, 200, millis(1_000)), PAUSE_MAX);
    }
}

//! When to send a request again.
//!
//! The delay before attempt *n* is drawn evenly from zero to `min(cap, base · 2ⁿ)`: "full jitter", of Marc Brooker,
//! *Exponential Backoff And Jitter*, AWS Architecture Blog, 2015. It needs the fewest calls of the ways compared there,
//! and keeps clients that failed together from coming back together. A `Retry-After` is a floor under the delay: what
//! is drawn comes on top of it, for the same reason.
//!
//! A pure decision: the driver brings the time and the draw.

use std::num::NonZeroU32;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;

/// The limits for retries. The first attempts at different endpoints follow each other without a delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetryPolicy {
    /// The upper limit of the first delay. It doubles with each attempt.
    pub base: Duration,
    /// The upper limit of all delays.
    pub cap: Duration,
    /// The time after which no further attempt begins, counted from the first one. A longer `Retry-After` ends the
    /// request at once, because an earlier retry would ignore it.
    pub budget: Duration,
    /// The maximum number of attempts at each endpoint, including the first one.
    pub attempts_max: NonZeroU32,
}

impl Default for RetryPolicy {
    /// 100 ms, doubling to 10 s; 60 s and 10 attempts at most.
    fn default() -> Self {
        Self {
            base: Duration::from_millis(100),
            cap: Duration::from_secs(10),
            budget: Duration::from_mins(1),
            attempts_max: const { NonZeroU32::new(10).expect("ten is not zero") },
        }
    }
}

impl RetryPolicy {
    /// Only one attempt; with several endpoints, one at each.
    #[must_use]
    pub fn never() -> Self {
        Self { attempts_max: NonZeroU32::MIN, ..Self::default() }
    }

    /// The back-off, or `None` to give up: `failed` attempts at each endpoint have failed, the first began `elapsed` ago.
    pub(crate) fn decide(
        &self,
        failed: u32,
        elapsed: Duration,
        retry_after: Option<Duration>,
        draw: u64,
    ) -> Option<Duration> {
        let floor = retry_after.unwrap_or_default();
        let left = self.budget.saturating_sub(elapsed);
        if failed >= self.attempts_max.get() || floor > left || left.is_zero() {
            return None;
        }
        let ceiling = BackOff::new(self.base, self.cap).after(failed.max(1));
        let delay = floor.saturating_add(fraction(ceiling, draw));
        Some(delay.min(left))
    }
}

/// When [`RetryPolicy::attempts_max`] ends a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AttemptsLimit {
    Always,
    /// Only while no server has accepted a connection.
    UntilConnected,
}

/// A failed request that is about to be retried.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Retry {
    /// The URL of the node at which it failed.
    pub url: String,
    /// The cause, for people.
    pub detail: String,
    /// The time from its first attempt to the next one.
    pub elapsed: Duration,
}

/// `draw` of 2^64 parts of a duration.
fn fraction(whole: Duration, draw: u64) -> Duration {
    let nanoseconds = (whole.as_nanos() * u128::from(draw)) >> 64;
    Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const LARGEST_DRAW: u64 = u64::MAX;

    fn after(delay: Option<Duration>) -> Duration {
        delay.expect("gave up")
    }

    #[test]
    fn the_bound_of_the_delay_doubles_up_to_the_cap() {
        let policy = RetryPolicy { attempts_max: NonZeroU32::new(100).unwrap(), ..RetryPolicy::default() };
        let ceilings: Vec<u128> = (1..=9)
            .map(|failed| after(policy.decide(failed, Duration::ZERO, None, LARGEST_DRAW)).as_millis() + 1)
            .collect();
        assert_eq!(ceilings, [100, 200, 400, 800, 1600, 3200, 6400, 10_000, 10_000]);
        assert_eq!(after(policy.decide(99, Duration::ZERO, None, 0)), Duration::ZERO);
    }

    #[test]
    fn it_gives_up_at_the_last_attempt_and_at_the_end_of_the_budget() {
        let policy = RetryPolicy::default();
        assert_eq!(policy.decide(10, Duration::ZERO, None, 0), None);
        assert_eq!(policy.decide(1, policy.budget, None, 0), None);
        assert_eq!(RetryPolicy::never().decide(1, Duration::ZERO, None, 0), None);
    }

    #[test]
    fn a_retry_after_beyond_the_budget_ends_the_request() {
        let policy = RetryPolicy::default();
        let asked = Some(Duration::from_secs(31));
        assert_eq!(policy.decide(1, Duration::from_secs(30), asked, 0), None);
        assert_eq!(after(policy.decide(1, Duration::from_secs(29), asked, 0)), Duration::from_secs(31));
    }

    #[test]
    fn jitter_is_determined_by_its_seed() {
        let draws = |seed| {
            let jitter = crate::SplitMix64::new(seed);
            [jitter.draw(), jitter.draw(), jitter.draw()]
        };
        assert_eq!(draws(7), draws(7));
        assert_ne!(draws(7), draws(8));
        assert_eq!(draws(0)[0], 0xe220_a839_7b1d_cdaf, "the published first output of seed 0");
    }

    proptest! {
        #[test]
        fn a_delay_is_never_below_retry_after_nor_beyond_the_budget(
            failed in 1..200_u32,
            elapsed_ms in 0..120_000_u64,
            asked_secs in proptest::option::of(0..120_u64),
            draw: u64,
        ) {
            let policy = RetryPolicy { attempts_max: NonZeroU32::MAX, ..RetryPolicy::default() };
            let elapsed = Duration::from_millis(elapsed_ms);
            let asked = asked_secs.map(Duration::from_secs);
            if let Some(delay) = policy.decide(failed, elapsed, asked, draw) {
                prop_assert!(delay >= asked.unwrap_or_default());
                prop_assert!(elapsed + delay <= policy.budget);
                prop_assert!(delay <= asked.unwrap_or_default() + policy.cap);
            }
        }
    }
}

//! Exponential back-off: the pause after a failure doubles with each further failure, up to a limit.

use std::time::Duration;

/// Counts the failures in a row, and says how long to pause. From 1 s to 5 s, the pauses are 1, 2, 4, 5, 5, … seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackOff {
    first: Duration,
    longest: Duration,
    failures: u32,
}

impl BackOff {
    /// A back-off that has seen no failure.
    #[must_use]
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, failures: 0 }
    }

    /// The pause after `failures` in a row, for callers that keep their own count. It is zero for zero failures.
    #[must_use]
    pub fn after(&self, failures: u32) -> Duration {
        let Some(doublings) = failures.checked_sub(1) else { return Duration::ZERO };
        self.first.saturating_mul(2_u32.saturating_pow(doublings)).min(self.longest)
    }

    /// Counts a failure, and returns the pause after it.
    pub fn failed(&mut self) -> Duration {
        self.failures = self.failures.saturating_add(1);
        self.after(self.failures)
    }

    /// The pause that the next failure will get, for callers that wait before they know of one.
    #[must_use]
    pub fn next_pause(&self) -> Duration {
        self.after(self.failures.saturating_add(1))
    }

    /// Whether the next pause is the longest.
    #[must_use]
    pub fn is_at_limit(&self) -> bool {
        self.next_pause() == self.longest
    }

    /// The failures since the last reset.
    #[must_use]
    pub const fn failures(&self) -> u32 {
        self.failures
    }

    /// Forgets the failures.
    pub const fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: BackOff = BackOff::new(Duration::from_secs(1), Duration::from_secs(5));

    #[test]
    fn the_pause_doubles_up_to_the_limit_and_starts_over_after_a_reset() {
        let mut back_off = SHORT;
        assert_eq!([(); 5].map(|()| back_off.failed().as_secs()), [1, 2, 4, 5, 5]);
        back_off.reset();
        assert_eq!(back_off.failed().as_secs(), 1);
    }

    #[test]
    fn the_next_pause_is_known_before_the_failure() {
        let mut back_off = SHORT;
        for (seconds, is_at_limit) in [(1, false), (2, false), (4, false), (5, true), (5, true)] {
            assert_eq!((back_off.next_pause().as_secs(), back_off.is_at_limit()), (seconds, is_at_limit));
            assert_eq!(back_off.failed().as_secs(), seconds);
        }
    }

    #[test]
    fn any_number_of_failures_has_a_pause() {
        assert_eq!([0, 33, u32::MAX].map(|failures| SHORT.after(failures).as_secs()), [0, 5, 5]);
    }
}

//! Clock skew: measures the offset to a peer's clock.
//!
//! Two nodes exchange four readings, as in NTP (RFC 5905, section 8). The error of such a sample is at most half the round trip,
//! however asymmetric the path, so the recent sample with the shortest trip is used. `checked_clock` draws the conclusions.

use std::collections::VecDeque;
use std::ops::{Add, Sub};
use std::time::Duration;

use crate::timestamp::UnixNanos;

/// How many readings are kept: NTP's clock filter keeps as many (RFC 5905, section 10).
const READINGS_MAX: usize = 8;

/// How far free-running clocks may drift apart over the kept samples: 100 ppm for a few minutes.
const WANDER_MAX: Duration = Duration::from_millis(25);

/// A reading of a node's steady clock: its wall clock at the start of the process, plus the monotonic time since.
///
/// Setting the wall clock does not move it, and it stands still while the machine is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SteadyNanos(pub u64);

impl SteadyNanos {
    /// What a clock shows now that is so far ahead of the steady clock.
    pub const fn plus(self, ahead: Skew) -> UnixNanos {
        UnixNanos::new(self.0.saturating_add_signed(ahead.0))
    }

    /// The time since an earlier reading, or zero.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// How far one clock is ahead of another, in nanoseconds. Negative if it is behind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Skew(pub i64);

impl Skew {
    /// How far a wall clock is ahead of a steady clock.
    pub fn between(wall: UnixNanos, steady: SteadyNanos) -> Self {
        let limit = if wall.get() > steady.0 { i64::MAX } else { i64::MIN };
        Self(wall.get().checked_signed_diff(steady.0).unwrap_or(limit))
    }

    /// The distance between the clocks.
    pub const fn abs(self) -> Duration {
        Duration::from_nanos(self.0.unsigned_abs())
    }
}

impl Add for Skew {
    type Output = Self;

    /// Saturates, because peers can report any time.
    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl Sub for Skew {
    type Output = Self;

    /// Saturates, because peers can report any time.
    fn sub(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }
}

/// A moment by both clocks of a node. If `wall_ahead` differs between two moments, the machine was suspended or its wall clock was
/// set in between.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    pub steady: SteadyNanos,
    /// How far the wall clock was ahead of it.
    pub wall_ahead: Skew,
}

impl Moment {
    /// An upper bound of the time since an earlier moment: a forward jump of the wall clock counts, because it may be a suspend.
    pub fn since(self, earlier: Self) -> Duration {
        let suspended = (self.wall_ahead - earlier.wall_ahead).max(Skew(0));
        self.steady.since(earlier.steady) + suspended.abs()
    }
}

/// How another clock differs from one's own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offset {
    /// How far the other clock is ahead. A [`RoundTrip`] measures that against this node's steady clock.
    pub skew: Skew,
    /// By how much that may be wrong, either way.
    pub error: Duration,
}

impl Offset {
    pub fn lower_bound(self) -> Skew {
        self.skew - self.error_as_skew()
    }

    pub fn upper_bound(self) -> Skew {
        self.skew + self.error_as_skew()
    }

    /// The part of the offset that its error cannot explain: 600 ms for 1,000 ± 400 ms, and zero for 300 ± 400 ms.
    pub fn least(self) -> Skew {
        Skew(0).clamp(self.lower_bound(), self.upper_bound())
    }

    fn error_as_skew(self) -> Skew {
        Skew(i64::try_from(self.error.as_nanos()).unwrap_or(i64::MAX))
    }

    /// Converts a reading of the peer's clock to the earliest steady time at which it can have been taken.
    ///
    /// Returns `None` if that is in the future: the peer's clock was set after this offset was measured.
    pub fn to_steady(self, reading: UnixNanos, now: SteadyNanos) -> Option<SteadyNanos> {
        let error = u64::try_from(self.error.as_nanos()).ok()?;
        let steady = reading.get().checked_sub_signed(self.skew.0)?.checked_sub(error)?;
        (Duration::from_nanos(steady.saturating_sub(now.0)) <= WANDER_MAX).then(|| SteadyNanos(steady).min(now))
    }
}

/// NTP's four readings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoundTrip {
    /// When the message left, by one's own clock.
    pub sent: SteadyNanos,
    /// When the message arrived, by the other clock.
    pub received: UnixNanos,
    /// When the answer left, by the other clock.
    pub answered: UnixNanos,
    /// When the answer arrived, by one's own clock.
    pub returned: SteadyNanos,
}

impl RoundTrip {
    /// The measured offset, or `None` if a clock was set during the exchange.
    pub fn offset(self) -> Option<Offset> {
        let [sent, received, answered, returned] =
            [self.sent.0, self.received.get(), self.answered.get(), self.returned.0].map(i128::from);
        let nanos = ((received - sent) + (answered - returned)) / 2;
        let trip = (returned - sent) - (answered - received);
        let error = Duration::from_nanos(u64::try_from(trip).ok()?.div_ceil(2));
        Some(Offset { skew: Skew(i64::try_from(nanos).ok()?), error })
    }
}

/// The latest readings of another clock.
#[derive(Debug, Clone, Default)]
pub struct ClockFilter {
    readings: VecDeque<Offset>,
}

impl ClockFilter {
    /// Adds a sample. If it contradicts the best one, a clock was set, and the earlier samples are discarded.
    pub fn add(&mut self, offset: Offset) {
        if self.best().is_some_and(|best| contradict(best, offset)) {
            self.readings.clear();
        }
        if self.readings.len() == READINGS_MAX {
            self.readings.pop_front();
        }
        self.readings.push_back(offset);
    }

    /// The latest of the samples with the shortest round trip.
    pub fn best(&self) -> Option<Offset> {
        self.readings.iter().rev().min_by_key(|offset| offset.error).copied()
    }
}

/// Whether two readings cannot both have been right of clocks that were left alone.
fn contradict(one: Offset, other: Offset) -> bool {
    let difference = (one.skew - other.skew).abs();
    difference > one.error + other.error + WANDER_MAX
}

/// Detects that the machine was suspended, or its wall clock was set.
///
/// A round trip that spans a suspend looks short in steady time, and must be discarded.
#[derive(Debug, Clone, Default)]
pub struct SuspendDetector {
    latest: Option<Moment>,
    /// The last observation before the latest suspend.
    suspended_after: Option<SteadyNanos>,
}

impl SuspendDetector {
    /// Call this whenever a message is sent or received.
    pub fn observe(&mut self, now: Moment) {
        if let Some(before) = self.latest.replace(now)
            && (now.wall_ahead - before.wall_ahead).abs() > WANDER_MAX
        {
            self.suspended_after = Some(before.steady);
        }
    }

    /// Whether this time is after the latest suspend.
    pub fn is_since(&self, steady: SteadyNanos) -> bool {
        self.suspended_after.is_none_or(|suspended_after| steady > suspended_after)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Whatever the two ways take, the true offset lies within the error.
        #[test]
        fn the_true_offset_lies_within_the_error_bound(
            offset in -2_000_000_000_i64..2_000_000_000,
            there in 0..500_000_000_u64,
            back in 0..500_000_000_u64,
            wait in 0..1_000_000_000_u64,
        ) {
            let start = 1_776_000_000_000_000_000_u64;
            let other = |own: u64| UnixNanos::new(own.checked_add_signed(offset).unwrap());
            let trip = RoundTrip {
                sent: SteadyNanos(start),
                received: other(start + there),
                answered: other(start + there + wait),
                returned: SteadyNanos(start + there + wait + back),
            };
            let measured = trip.offset().unwrap();
            let wrong = (measured.skew - Skew(offset)).abs();
            prop_assert!(wrong <= measured.error + Duration::from_nanos(1), "{measured:?}, and it is {offset}");
            prop_assert_eq!(measured.error, Duration::from_nanos((there + back).div_ceil(2)));
            let answered = measured.to_steady(trip.answered, trip.returned).unwrap();
            prop_assert!(answered <= SteadyNanos(start + there + wait), "data never seems newer than it is");
            let after_a_jump = other(trip.returned.0 + 2_000_000_000);
            prop_assert_eq!(measured.to_steady(after_a_jump, trip.returned), None);
        }
    }

    fn moment(steady_ms: u64, wall_ahead_ms: i64) -> Moment {
        Moment { steady: SteadyNanos(steady_ms * 1_000_000), wall_ahead: Skew(wall_ahead_ms * 1_000_000) }
    }

    #[test]
    fn messages_from_before_a_suspend_are_recognised() {
        let mut suspends = SuspendDetector::default();
        let (first, before, after) = (moment(1_000, 0), moment(2_000, 1), moment(2_001, 25_000));
        suspends.observe(first);
        suspends.observe(before);
        assert!(suspends.is_since(first.steady), "clocks wander a little");
        suspends.observe(after);
        assert!(!suspends.is_since(before.steady) && suspends.is_since(after.steady));
    }

    #[test]
    fn elapsed_time_includes_a_suspend_and_ignores_a_backward_step() {
        assert_eq!(moment(3_000, 25_000).since(moment(1_000, 0)), Duration::from_secs(27));
        assert_eq!(moment(3_000, -25_000).since(moment(1_000, 0)), Duration::from_secs(2));
    }

    #[test]
    fn a_round_trip_that_ends_before_it_began_gives_no_offset() {
        let theirs = UnixNanos::new(1_000);
        let trip =
            RoundTrip { sent: SteadyNanos(1_000), received: theirs, answered: theirs, returned: SteadyNanos(999) };
        assert_eq!(trip.offset(), None);
    }

    #[test]
    fn the_filter_picks_the_recent_sample_with_the_smallest_error() {
        let reading = |nanos, error| Offset { skew: Skew(nanos), error: Duration::from_nanos(error) };
        let mut filter = ClockFilter::default();
        assert_eq!(filter.best(), None);
        filter.add(reading(7, 10));
        filter.add(reading(8, 30));
        assert_eq!(filter.best(), Some(reading(7, 10)));
        for _ in 0..8 {
            filter.add(reading(9, 20));
        }
        assert_eq!(filter.best(), Some(reading(9, 20)));
    }

    #[test]
    fn the_filter_follows_a_clock_step_at_once() {
        let reading = |nanos, millis| Offset { skew: Skew(nanos), error: Duration::from_millis(millis) };
        let mut filter = ClockFilter::default();
        filter.add(reading(30_000_000_000, 1));
        filter.add(reading(40_000_000, 50));
        assert_eq!(filter.best(), Some(reading(40_000_000, 50)));
        filter.add(reading(10_000_000, 20));
        assert_eq!(filter.best(), Some(reading(10_000_000, 20)));
    }
}

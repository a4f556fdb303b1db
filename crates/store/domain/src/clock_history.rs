//! Which times are past for sure, though the wall clock may jump.
//!
//! A wall clock can be days ahead for a while: a machine is resumed, or its time server is wrong. Data would then expire early and be lost.
//! So a time counts as past for two hours only if the wall clock has shown no earlier one in the last two hours, as measured by a monotonic
//! clock.

use std::collections::VecDeque;
use std::time::Duration;

use crate::timestamp::UnixNanos;

/// Readings older than this are dropped, but for the latest of them.
pub const REMEMBERED_FOR: Duration = Duration::from_secs(2 * 3_600);

/// Readings of the wall clock, each with that of a monotonic clock.
#[derive(Debug, Clone, Default)]
pub struct ClockHistory {
    /// The monotonic clock at the first reading.
    since: Option<Duration>,
    /// The monotonic clock, and the earliest time that the wall clock has shown from then on. Both increase.
    readings: VecDeque<(Duration, UnixNanos)>,
}

impl ClockHistory {
    pub fn record(&mut self, monotonic: Duration, wall: UnixNanos) {
        self.since.get_or_insert(monotonic);
        while self.readings.back().is_some_and(|(_, before)| *before >= wall) {
            self.readings.pop_back();
        }
        self.readings.push_back((monotonic, wall));
        while self.readings.get(1).is_some_and(|(at, _)| monotonic.saturating_sub(*at) >= REMEMBERED_FOR) {
            self.readings.pop_front();
        }
    }

    /// The latest time that has been past for this long, which is at most [`REMEMBERED_FOR`]. `None` until the readings go back that far.
    pub fn past_for(&self, duration: Duration) -> Option<UnixNanos> {
        let (now, _) = self.readings.back()?;
        let from = now.checked_sub(duration).filter(|from| self.since.is_some_and(|since| since <= *from))?;
        let later = self.readings.partition_point(|(at, _)| *at <= from);
        Some(self.readings[later.saturating_sub(1)].1)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    const fn time(seconds: u64) -> UnixNanos {
        UnixNanos::new(seconds * 1_000_000_000)
    }

    #[test]
    fn a_temporary_forward_clock_jump_does_not_advance_the_past_time() {
        let mut history = ClockHistory::default();
        let (hour, month) = (3_600, 30 * 86_400);
        for second in 0..3 * hour {
            let jump = if (hour..hour + 1_800).contains(&second) { month } else { 0 };
            history.record(Duration::from_secs(second), time(1_000 + second + jump));
            let (past, an_hour_ago) = (history.past_for(HOUR), second.checked_sub(hour));
            assert_eq!(past.is_some(), an_hour_ago.is_some());
            assert!(past <= an_hour_ago.map(|second| time(1_000 + second)), "{past:?} is past after {second} s");
        }
        assert_eq!(history.past_for(HOUR), Some(time(1_000 + 2 * hour - 1)));
        assert!(history.readings.len() <= 7_202);
    }

    proptest! {
        #[test]
        fn the_past_time_never_exceeds_a_reading_within_the_wait(
            readings in prop::collection::vec((0_u64..900, 0_u64..20), 1..60),
            wait in 0_u64..=7_200,
        ) {
            let (mut history, mut monotonic, mut all) = (ClockHistory::default(), 0, Vec::new());
            for (passed, clock) in readings {
                monotonic += passed;
                history.record(Duration::from_secs(monotonic), time(clock));
                all.push((monotonic, time(clock)));
            }
            // From the last reading on that is old enough.
            let first = all.iter().rposition(|(at, _)| at + wait <= monotonic);
            let expected = first.and_then(|first| all[first..].iter().map(|(_, clock)| *clock).min());
            let past = history.past_for(Duration::from_secs(wait));
            prop_assert_eq!(past.is_some(), expected.is_some());
            prop_assert!(past <= expected, "{:?} is past, and {:?} was shown", past, expected);
        }
    }
}

//! The clock of the ledger: the wall clock without its jumps.
//!
//! Event times never decrease. One event from a clock that was briefly days ahead would drag all later ones along: idempotency keys would
//! expire early, and new data would have wrong dates. So a jump of more than a day is accepted only after it has lasted an hour.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;

/// The largest jump that is accepted at once. It is shorter than any lifetime in the ledger.
pub const SET_BY_MAX: Duration = Duration::from_secs(24 * 3_600);

/// How long a larger jump has to last before it is accepted.
pub const BELIEVED_AFTER: Duration = Duration::from_secs(3_600);

/// Filters large jumps out of the wall clock.
#[derive(Debug, Clone, Default)]
pub struct LedgerClock {
    /// The steady clock and the wall clock at the last accepted reading.
    accepted: Option<(Duration, UnixNanos)>,
    /// The steady clock at the start of a jump that is not accepted yet.
    jumped_at: Option<Duration>,
}

impl LedgerClock {
    /// The current time, given readings of the steady clock and of the wall clock.
    pub fn read(&mut self, steady: Duration, wall: UnixNanos) -> UnixNanos {
        let Some((at, before)) = self.accepted else {
            self.accepted = Some((steady, wall));
            return wall;
        };
        let passed = u64::try_from(steady.saturating_sub(at).as_nanos()).unwrap_or(u64::MAX);
        let expected = UnixNanos::new(before.get().saturating_add(passed));
        let jump = Duration::from_nanos(wall.get().abs_diff(expected.get()));
        if jump > SET_BY_MAX && steady.saturating_sub(*self.jumped_at.get_or_insert(steady)) < BELIEVED_AFTER {
            return expected;
        }
        (self.accepted, self.jumped_at) = (Some((steady, wall)), None);
        wall
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400;

    /// Reads the clock after some seconds, with the wall clock ahead by a given offset.
    fn read(clock: &mut LedgerClock, steady: u64, ahead: i64) -> i64 {
        let wall = (100 * DAY + steady).saturating_add_signed(ahead);
        let shown = clock.read(Duration::from_secs(steady), UnixNanos::new(wall * 1_000_000_000));
        i64::try_from(shown.get() / 1_000_000_000).unwrap() - i64::try_from(100 * DAY + steady).unwrap()
    }

    #[test]
    fn a_brief_large_clock_jump_is_ignored() {
        for month in [30 * DAY as i64, -30 * DAY as i64] {
            let mut clock = LedgerClock::default();
            let shown = [(0, 0), (10, month), (13, month), (14, 0), (20, 7), (3_700, month), (3_701, 5)];
            let shown = shown.map(|(steady, ahead)| read(&mut clock, steady, ahead));
            assert_eq!(shown, [0, 0, 0, 0, 7, 7, 5]);
        }
    }

    #[test]
    fn a_large_clock_jump_is_accepted_after_an_hour() {
        let mut clock = LedgerClock::default();
        let week = 7 * DAY as i64;
        let shown = [(0, 0), (10, week), (3_609, week), (3_610, week), (3_611, week + 1)];
        assert_eq!(shown.map(|(steady, ahead)| read(&mut clock, steady, ahead)), [0, 0, 0, week, week + 1]);
    }

    #[test]
    fn a_clock_jump_of_hours_is_accepted_at_once() {
        let mut clock = LedgerClock::default();
        let shown = [(0, 0), (10, 36_000), (11, -36_000)];
        assert_eq!(shown.map(|(steady, ahead)| read(&mut clock, steady, ahead)), [0, 36_000, -36_000]);
    }
}

//! New times for a backup that has stamps from a clock that was ahead.
//!
//! A restore first only notes the times that lie in the future. If there are any, it starts over, and moves them to just after the latest
//! sound time, a nanosecond apart. So all that was in order stays in order, and what happens after the restore comes later.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_domain::projection::Fact;
use plimsoll_domain::timestamp::UnixNanos;

/// A time counts as wrong if it is this much later than both the backup and the restore. A node simply waits for less to pass.
const AHEAD_MAX: Duration = Duration::from_secs(60);

pub(super) enum Times {
    /// The first pass, which changes nothing.
    Noting { latest_sound: UnixNanos, sound_up_to: UnixNanos, ahead: BTreeSet<UnixNanos> },
    /// The second pass. `ahead` is sorted.
    Moving { after: UnixNanos, ahead: Vec<UnixNanos> },
}

impl Times {
    /// For a restore that keeps all times.
    pub(super) const fn kept() -> Self {
        Self::Moving { after: UnixNanos::new(0), ahead: Vec::new() }
    }

    /// The later of the two times sets the limit, because this machine's clock may be behind.
    pub(super) fn noting(backup_time: UnixNanos, now: UnixNanos) -> Self {
        let sound_up_to = backup_time.max(now).after(AHEAD_MAX);
        Self::Noting { latest_sound: backup_time.min(now), sound_up_to, ahead: BTreeSet::new() }
    }

    /// The latest time in the future that was noted.
    pub(super) fn farthest(&self) -> Option<UnixNanos> {
        match self {
            Self::Noting { ahead, .. } => ahead.last().copied(),
            Self::Moving { .. } => None,
        }
    }

    pub(super) fn into_second_pass(self) -> Self {
        match self {
            Self::Noting { latest_sound, ahead, .. } => {
                Self::Moving { after: latest_sound, ahead: Vec::from_iter(ahead) }
            }
            Self::Moving { .. } => self,
        }
    }

    /// Whether the restored data differs from the backup.
    pub(super) const fn are_moved(&self) -> bool {
        matches!(self, Self::Moving { ahead, .. } if !ahead.is_empty())
    }

    /// The time to store in place of `time`.
    pub(super) fn pass(&mut self, time: UnixNanos) -> UnixNanos {
        match self {
            Self::Noting { sound_up_to, ahead, .. } if time > *sound_up_to => drop(ahead.insert(time)),
            Self::Noting { latest_sound, .. } => *latest_sound = time.max(*latest_sound),
            Self::Moving { after, ahead } => {
                if let Ok(rank) = ahead.binary_search(&time) {
                    return after.after(Duration::from_nanos(rank as u64 + 1));
                }
            }
        }
        time
    }

    /// A posted `since` stays: it is content, which a retry repeats, and readers never see it later than the new place.
    pub(super) fn pass_fact(&mut self, fact: &mut Fact) {
        let previous = fact.provenance.as_mut().and_then(|provenance| provenance.previous_tombstone.as_mut());
        let stamps = [&mut fact.first, &mut fact.last].into_iter().chain(previous).chain(fact.amendments.stamps_mut());
        for time in stamps.map(|stamp| &mut stamp.time).chain(&mut fact.occurred_at).chain(fact.acceptances.times_mut())
        {
            *time = self.pass(*time);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    proptest! {
        #[test]
        fn new_times_keep_the_order_and_leave_sound_times_alone(seconds in proptest::collection::vec(0..2_000_u64, 0..20)) {
            let (backup_time, now) = (UnixNanos::new(900 * SECOND), UnixNanos::new(1_000 * SECOND));
            let old = Vec::from_iter(seconds.iter().map(|second| UnixNanos::new(second * SECOND)));
            let mut times = Times::noting(backup_time, now);
            for time in &old {
                prop_assert_eq!(times.pass(*time), *time);
            }
            let mut times = times.into_second_pass();
            let new = Vec::from_iter(old.iter().map(|time| times.pass(*time)));
            for (old_time, new_time) in old.iter().zip(&new) {
                prop_assert!(*new_time <= now.after(AHEAD_MAX + Duration::from_micros(1)));
                prop_assert!(new_time == old_time || *old_time > now.after(AHEAD_MAX));
                prop_assert!(old.iter().zip(&new).all(|(old, new)| old.cmp(old_time) == new.cmp(new_time)));
            }
        }
    }
}

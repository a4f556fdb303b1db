//! Decides when a voter has been away for long enough to lose its vote.
//!
//! Only time during which one leader has kept polling counts. So a change of leader, or a leader that was itself suspended, can delay a
//! replacement but never cause one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_cluster::cluster::VoterReplacement;
use plimsoll_domain::id::SeatId;
use tokio::time::Instant;

/// The longest time between two polls of a leader that runs. A round may wait for three timeouts of RPCs, and for a commit.
const POLL_GAP_MAX: Duration = Duration::from_secs(35);

/// One poll of the voters.
pub(super) struct Poll {
    pub(super) term: u64,
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// The voters that have not answered.
    pub(super) absent: BTreeSet<SeatId>,
}

#[derive(Default)]
pub(super) struct Absences {
    /// The term and the end of the latest poll.
    latest: Option<(u64, Instant)>,
    /// For each absent voter, the end of the first poll that it has missed.
    since: BTreeMap<SeatId, Instant>,
}

impl Absences {
    /// Records a poll. Returns the voters that should be replaced.
    pub(super) fn record(&mut self, poll: Poll, replacement: VoterReplacement) -> BTreeSet<SeatId> {
        let is_continuous = |(term, ended): (u64, Instant)| term == poll.term && poll.ended - ended <= POLL_GAP_MAX;
        if !self.latest.is_some_and(is_continuous) {
            self.since.clear();
        }
        self.latest = Some((poll.term, poll.ended));
        let since = |seat| (seat, self.since.get(&seat).copied().unwrap_or(poll.ended));
        self.since = poll.absent.into_iter().map(since).collect();
        let VoterReplacement::After(grace) = replacement else { return BTreeSet::new() };
        self.since.iter().filter(|(_, since)| poll.began >= **since + grace).map(|(seat, _)| *seat).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each poll has its second, its term, and whether the voter is absent. Returns the seconds at which it counts as dead.
    fn dead_at(replacement: VoterReplacement, polls: impl IntoIterator<Item = (u64, u64, bool)>) -> Vec<u64> {
        let start = Instant::now();
        let mut absences = Absences::default();
        let mut is_dead = |(second, term, is_absent): &(u64, u64, bool)| {
            let now = start + Duration::from_secs(*second);
            let absent = BTreeSet::from_iter(is_absent.then_some(SeatId::new(1)));
            !absences.record(Poll { term: *term, began: now, ended: now, absent }, replacement).is_empty()
        };
        polls.into_iter().filter(|poll| is_dead(poll)).map(|(second, ..)| second).collect()
    }

    #[test]
    fn a_voter_is_dead_after_the_grace_period_unless_that_is_turned_off() {
        let polls = || (0..=61).map(|second| (second, 1, true));
        assert_eq!(dead_at(VoterReplacement::default(), polls()), [60, 61]);
        assert!(dead_at(VoterReplacement::Never, polls()).is_empty());
    }

    #[test]
    fn short_outages_do_not_add_up() {
        let polls = (0..300).map(|second| (second, 1, second % 60 != 0));
        assert!(dead_at(VoterReplacement::default(), polls).is_empty());
    }

    #[test]
    fn time_during_which_the_leader_did_not_poll_does_not_count() {
        assert!(dead_at(VoterReplacement::default(), [(0, 1, true), (100, 1, true)]).is_empty());
        let reelected = (0..=90).map(|second| (second, if second < 30 { 1 } else { 2 }, true));
        assert_eq!(dead_at(VoterReplacement::default(), reelected), [90]);
    }
}

//! Which members answer probes. The rules are here, and `members::probing` sends the probes.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::NodeId;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

pub(crate) const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Rounds are counted instead of time, so a node that stalls does not blame its members.
const MISSED_ROUNDS_MAX: u32 = 4;

/// A member is silent after this time without an answer.
pub(crate) const SILENT_AFTER: Duration = PROBE_INTERVAL.saturating_mul(MISSED_ROUNDS_MAX);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contact {
    Answering,
    /// Since the first probe that it has not answered.
    SilentSince(Instant),
}

/// A member has no entry until it has answered or fallen silent, and none has one while no probes run.
pub type Contacts = BTreeMap<NodeId, Contact>;

#[derive(Default)]
pub(crate) struct Probes {
    /// Only `probing` changes it. Probes run for as long as it has a receiver.
    pub(crate) contacts: watch::Sender<Contacts>,
    /// When somebody last asked for probes.
    pub(crate) asked_at: Mutex<Option<Instant>>,
    pub(crate) asked: Notify,
}

/// Turns rounds of probes and their answers into contacts.
#[derive(Default)]
pub(crate) struct ContactTracker {
    pub(crate) contacts: Contacts,
    unanswered: BTreeMap<NodeId, Unanswered>,
}

struct Unanswered {
    since: Instant,
    missed_rounds: u32,
}

impl ContactTracker {
    pub(crate) fn begin_round(&mut self, members: &[NodeId], now: Instant) {
        self.contacts.retain(|node, _| members.contains(node));
        self.unanswered.retain(|node, _| members.contains(node));
        for (node, unanswered) in &mut self.unanswered {
            unanswered.missed_rounds = unanswered.missed_rounds.saturating_add(1);
            if unanswered.missed_rounds >= MISSED_ROUNDS_MAX {
                self.contacts.insert(*node, Contact::SilentSince(unanswered.since));
            }
        }
        for node in members {
            self.unanswered.entry(*node).or_insert(Unanswered { since: now, missed_rounds: 0 });
        }
    }

    pub(crate) fn record_answer(&mut self, node: NodeId) {
        self.unanswered.remove(&node);
        self.contacts.insert(node, Contact::Answering);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId::new(7);

    fn run_rounds(tracker: &mut ContactTracker, first: Instant, rounds: u32) -> Option<Contact> {
        for round in 0..rounds {
            tracker.begin_round(&[NODE], first + PROBE_INTERVAL * round);
        }
        tracker.contacts.get(&NODE).copied()
    }

    #[test]
    fn silence_counts_from_the_first_probe_without_an_answer() {
        let mut tracker = ContactTracker::default();
        let start = Instant::now();
        assert_eq!(run_rounds(&mut tracker, start, 1), None);
        tracker.record_answer(NODE);
        let cut = start + PROBE_INTERVAL;
        assert_eq!(run_rounds(&mut tracker, cut, 4), Some(Contact::Answering));
        assert_eq!(run_rounds(&mut tracker, cut + SILENT_AFTER, 1), Some(Contact::SilentSince(cut)));
        tracker.record_answer(NODE);
        assert_eq!(run_rounds(&mut tracker, cut + SILENT_AFTER * 2, 1), Some(Contact::Answering));
    }

    #[test]
    fn a_node_that_stalls_for_a_minute_calls_no_member_silent() {
        let mut tracker = ContactTracker::default();
        let start = Instant::now();
        run_rounds(&mut tracker, start, 1);
        assert_eq!(run_rounds(&mut tracker, start + Duration::from_mins(1), 1), None);
    }

    #[test]
    fn a_member_that_is_gone_has_no_contact() {
        let mut tracker = ContactTracker::default();
        run_rounds(&mut tracker, Instant::now(), 9);
        tracker.begin_round(&[], Instant::now());
        assert_eq!(tracker.contacts, Contacts::new());
    }
}

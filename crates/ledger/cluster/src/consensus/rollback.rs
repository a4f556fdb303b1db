//! Notices a seat that was started on an older copy of its disk, as after the rollback of a virtual machine.
//!
//! Raft trusts a seat to keep its vote and the entries that it has acknowledged. A rolled-back seat cannot know what it has lost, so the
//! others tell it, and it takes a new seat. They notice in two ways:
//!
//! - The leader remembers what each follower has acknowledged in its term.
//! - Each seat is a `witness`: it stores how much of the committed log it has seen at each voter. That outlives leaders and restarts.
//!
//! If no witness that knows better is up, the seat may help to elect a leader that lacks committed entries. A node that has those entries
//! then refuses that leader's log, keeps its own, and reports that it has diverged.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use plimsoll_domain::id::{NodeId, SeatId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::peer::Question;
use plimsoll_ledger_wire::record::{Ballot, LogPlace, StoredSeat};
use tokio::time::timeout;

use super::peers::Peers;
use super::shared::Shared;
use super::timing::RPC_TIMEOUT;

/// The highest index that each follower has acknowledged to this leader in its latest term.
#[derive(Default)]
pub(super) struct Acknowledged(Mutex<(u64, BTreeMap<SeatId, u64>)>);

impl Acknowledged {
    pub(super) fn by(&self, follower: SeatId, leader: Ballot) -> Option<u64> {
        let (term, indexes) = &*self.0.lock();
        if *term == leader.term { indexes.get(&follower).copied() } else { None }
    }

    pub(super) fn record(&self, follower: SeatId, leader: Ballot, index: u64) {
        let (term, indexes) = &mut *self.0.lock();
        if leader.term > *term {
            *term = leader.term;
            indexes.clear();
        }
        if leader.term == *term {
            let highest = indexes.entry(follower).or_default();
            *highest = index.max(*highest);
        }
    }
}

/// Up to which index this node has seen the committed log at a seat. A later report of less proves a rollback.
pub(super) fn witnessed(shared: &Shared, seat: SeatId) -> u64 {
    if planted::has(Bug::RollbackUnnoticed) {
        return 0;
    }
    shared.ledger().witnessed(seat).unwrap_or_default()
}

/// Tells a seat that it was rolled back. The caller does not count it until it has a new seat.
pub(super) async fn tell(peers: &dyn Peers, node: NodeId, seat: StoredSeat) {
    tracing::debug!(%node, seat = %seat.seat, "a member runs on an older copy of its ledger");
    drop(timeout(RPC_TIMEOUT, peers.ask(node, Question::RolledBack(seat))).await);
}

/// Whether a log with this end has gone on under a later leader, without entries that this node has applied. Its seat is then part of the
/// others' quorum, and taking it away would stop them too.
pub(super) fn has_other_history(shared: &Shared, last: Option<LogPlace>) -> bool {
    let applied = shared.progress.borrow().place;
    last.zip(applied).is_some_and(|(last, applied)| {
        (last.term, last.leader) > (applied.term, applied.leader) && last.index <= applied.index
    })
}

/// The simulation reads this line to check that no sound node is taken for a rolled-back one.
pub(super) fn log_own_rollback() {
    tracing::warn!(
        "this node was started on an older copy of its ledger: it fetches what it lacks, and votes again. Next time, start a restored \
         disk with --restored"
    );
}

/// Whether a leader's log contradicts an entry that this node has applied. `places` are entries of that log, in order.
pub(super) fn contradicts_applied(shared: &Shared, places: &[LogPlace]) -> Result<bool, LedgerError> {
    let Some(applied) = shared.progress.borrow().place else { return Ok(false) };
    if places.iter().any(|place| !can_share_a_log(*place, applied)) {
        return Ok(true);
    }
    // Logs that agree on an entry agree on all before it, so the last applied one among them decides.
    let Some(place) = places.iter().rfind(|place| place.index <= applied.index) else { return Ok(false) };
    if *place == applied {
        return Ok(false);
    }
    let own_at =
        |index: u64| Ok::<_, LedgerError>(shared.ledger().log_entries(index, index + 1, 0)?.pop().map(|own| own.place));
    // Just after a snapshot, the log may still have entries that never committed.
    let is_log_current = own_at(applied.index)? == Some(applied);
    Ok(is_log_current && own_at(place.index)?.is_some_and(|own| own != *place))
}

/// Within a log, the leaders of the entries never go back. For example, entry 7 of term 3 cannot precede entry 9 of term 2.
fn can_share_a_log(one: LogPlace, other: LogPlace) -> bool {
    let by_leader = (one.term, one.leader).cmp(&(other.term, other.leader));
    by_leader.is_eq() || by_leader == one.index.cmp(&other.index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_share_a_log_only_if_their_terms_are_in_the_order_of_their_indexes() {
        let place = |term, index| LogPlace { term, leader: SeatId::new(1), index };
        assert!(can_share_a_log(place(2, 7), place(2, 9)));
        assert!(can_share_a_log(place(2, 7), place(3, 9)));
        assert!(can_share_a_log(place(3, 9), place(2, 7)));
        assert!(!can_share_a_log(place(3, 7), place(2, 9)));
        assert!(!can_share_a_log(place(3, 7), place(2, 7)));
    }
}

//! A seat, which is this node's Raft server in one ledger, and its view of roles and membership.

use std::collections::{BTreeMap, BTreeSet};

use openraft::metrics::RaftServerMetrics;
use openraft::{RaftMetrics, ServerState};
use plimsoll_domain::id::{NodeId, SeatId};
use plimsoll_wire::record::ledger::StoredSeat;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::translate::Raft;

/// The number of voters if there are enough members. It tolerates one failure.
pub(super) const VOTERS: usize = 3;

pub(super) struct Seat {
    pub(super) id: StoredSeat,
    pub(super) raft: Raft,
    metrics: watch::Receiver<RaftMetrics<u64, u64>>,
}

impl Seat {
    pub(super) fn new(id: StoredSeat, raft: Raft) -> Self {
        Self { id, metrics: raft.metrics(), raft }
    }

    /// The result holds a read lock: calling another method of the seat meanwhile can deadlock.
    pub(super) fn metrics(&self) -> watch::Ref<'_, RaftMetrics<u64, u64>> {
        self.metrics.borrow()
    }

    /// Whether this seat believes that it is the leader. After a fatal error, openraft's metrics keep their last role.
    pub(super) fn is_leader(&self) -> bool {
        let metrics = self.metrics();
        metrics.state == ServerState::Leader && metrics.running_state.is_ok()
    }

    /// Whether this seat is the leader and the only voter.
    pub(super) fn leads_alone(&self) -> bool {
        let metrics = self.metrics();
        metrics.state == ServerState::Leader && metrics.membership_config.voter_ids().eq([self.id.seat.number()])
    }

    pub(super) fn is_voter(&self) -> bool {
        self.metrics().membership_config.voter_ids().any(|voter| voter == self.id.seat.number())
    }

    /// Whether the membership in the local log includes this seat, as a voter or as a learner.
    pub(super) fn is_admitted(&self) -> bool {
        self.node_of(self.id.seat).is_some()
    }

    /// The node that has a seat according to the membership.
    pub(super) fn node_of(&self, seat: SeatId) -> Option<NodeId> {
        self.metrics().membership_config.membership().get_node(&seat.number()).copied().map(NodeId::new)
    }

    /// Whether a membership with several voters is applied. Until it commits, a successor's log may still have the previous one.
    pub(super) fn has_several_committed_voters(&self) -> bool {
        let metrics = self.metrics();
        let config = &metrics.membership_config;
        config.membership().get_joint_config().iter().all(|voters| voters.len() > 1)
            && *config.log_id() <= metrics.last_applied
    }

    pub(super) fn voters(&self) -> Voters {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let voter = |seat: &u64| Some((SeatId::new(*seat), NodeId::new(*membership.get_node(seat)?)));
        Voters(membership.get_joint_config().iter().map(|set| set.iter().filter_map(voter).collect()).collect())
    }

    pub(super) fn other_voters(&self) -> BTreeSet<NodeId> {
        self.voters().all().into_iter().filter(|(voter, _)| *voter != self.id.seat).map(|(_, node)| node).collect()
    }

    /// Whether this seat and those of `others` are a quorum.
    pub(super) fn has_quorum_with(&self, others: &BTreeSet<NodeId>) -> bool {
        self.voters().have_quorum(|voter, node| voter == self.id.seat || others.contains(&node))
    }

    /// The read index, or `None` unless a quorum confirms this seat's leadership in time.
    pub(super) async fn read_index(&self, deadline: Instant) -> Option<u64> {
        let (log_id, _) = timeout_at(deadline, self.raft.get_read_log_id()).await.ok()?.ok()?;
        Some(log_id.map_or(0, |log_id| log_id.index))
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        leader_in(&self.raft.server_metrics().borrow())
    }

    pub(super) async fn wait_for_successor_of(&self, leader: NodeId) {
        let mut metrics = self.raft.server_metrics();
        drop(metrics.wait_for(|metrics| leader_in(metrics).is_some_and(|current| current != leader)).await);
    }
}

fn leader_in(metrics: &RaftServerMetrics<u64, u64>) -> Option<NodeId> {
    metrics.membership_config.membership().get_node(&metrics.current_leader?).copied().map(NodeId::new)
}

/// One set of voters, or the old and the new set during joint consensus.
pub(super) struct Voters(Vec<Vec<(SeatId, NodeId)>>);

impl Voters {
    pub(super) fn all(&self) -> BTreeMap<SeatId, NodeId> {
        self.0.iter().flatten().copied().collect()
    }

    /// Whether the voters that `agree` are a majority of each set.
    pub(super) fn have_quorum(&self, agree: impl Fn(SeatId, NodeId) -> bool) -> bool {
        let votes = |set: &[(SeatId, NodeId)]| set.iter().filter(|(seat, node)| agree(*seat, *node)).count();
        !self.0.is_empty() && self.0.iter().all(|set| votes(set) > set.len() / 2)
    }
}

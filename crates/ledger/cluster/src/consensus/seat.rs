//! A seat, which is this node's Raft server in one ledger, and its view of roles and membership.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::Fatal;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{Config, Instant as _, LinearizerOption, RaftMetrics, ReadPolicy, ServerState, SnapshotPolicy};
use plimsoll_domain::id::{NodeId, SeatId};
use plimsoll_ledger_wire::record::StoredSeat;
use tokio::time::{Instant, timeout_at};

use super::runtime::PanicWatch;
use super::translate::{Raft, StoredMembership, Types};

/// The number of voters if there are enough members. It tolerates one failure.
pub(super) const VOTERS: usize = 3;

/// openraft's leader lease. A leader refuses writes once it lapses, so it outlasts every pause that `leadership` tolerates. It does not
/// delay elections: see `raft_handlers::request_vote`.
const LEASE_MS: u64 = 60_000;

pub(super) struct Seat {
    pub(super) id: StoredSeat,
    pub(super) raft: Raft,
    pub(super) started: Instant,
    metrics: WatchReceiverOf<Types, RaftMetrics<Types>>,
    panics: PanicWatch,
    is_rolled_back: AtomicBool,
    is_failure_logged: AtomicBool,
}

impl Seat {
    pub(super) fn new(id: StoredSeat, raft: Raft, panics: PanicWatch) -> Self {
        let started = Instant::now();
        let is_rolled_back = AtomicBool::new(false);
        Self {
            id,
            metrics: raft.metrics(),
            raft,
            started,
            panics,
            is_rolled_back,
            is_failure_logged: AtomicBool::new(false),
        }
    }

    /// The result holds a read lock: calling another method of the seat meanwhile can deadlock.
    pub(super) fn metrics(&self) -> impl std::ops::Deref<Target = RaftMetrics<Types>> {
        self.metrics.borrow_watched()
    }

    /// Whether the Raft server has ended, after a failure of the disk or a panic. Its metrics keep their last role.
    pub(super) fn has_failed(&self) -> bool {
        self.panics.has_panicked() || self.metrics().running_state.is_err()
    }

    /// Logs the error that has ended the Raft server, if one has. openraft's own log is off by default.
    pub(super) fn log_failure_once(&self) {
        let Err(error) = self.metrics().running_state.clone() else { return };
        if !matches!(error, Fatal::Stopped) && !self.is_failure_logged.swap(true, Ordering::Relaxed) {
            tracing::error!(%error, "the Raft server has stopped: this node does not take part in the ledger until it is restarted");
        }
    }

    /// Whether a member has told this seat that its disk was rolled back. `bootstrap` replaces it then.
    pub(super) fn is_rolled_back(&self) -> bool {
        self.is_rolled_back.load(Ordering::Relaxed)
    }

    pub(super) fn mark_rolled_back(&self) {
        self.is_rolled_back.store(true, Ordering::Relaxed);
    }

    /// Whether this seat may campaign, vote and acknowledge entries.
    pub(super) fn takes_part(&self) -> bool {
        !self.has_failed() && !self.is_rolled_back()
    }

    /// Whether this seat believes that it is the leader.
    pub(super) fn is_leader(&self) -> bool {
        self.takes_part() && self.metrics().state == ServerState::Leader
    }

    /// Whether this seat is the leader and the only voter.
    pub(super) fn leads_alone(&self) -> bool {
        self.is_leader() && self.metrics().membership_config.voter_ids().eq([self.id.seat.number()])
    }

    /// The time since a quorum last acknowledged this leader, if one has.
    pub(super) fn quorum_silence(&self) -> Option<Duration> {
        if self.leads_alone() {
            return Some(Duration::ZERO);
        }
        self.metrics().last_quorum_acked.map(|acknowledged| acknowledged.into_inner().elapsed())
    }

    pub(super) fn is_voter(&self) -> bool {
        self.votes_in(&self.metrics().membership_config)
    }

    /// Whether this seat votes, or its removal from the voters has not committed yet. Until then it may have the only log that can win an
    /// election (Ongaro's thesis, section 4.2.2).
    pub(super) fn may_campaign(&self) -> bool {
        self.is_voter() || self.votes_in(&self.metrics().committed_membership_config)
    }

    pub(super) fn is_needed(&self) -> bool {
        self.is_leader() || self.may_campaign()
    }

    fn votes_in(&self, membership: &StoredMembership) -> bool {
        membership.voter_ids().any(|voter| voter == self.id.seat.number())
    }

    /// Whether the membership in the local log includes this seat, as a voter or as a learner.
    pub(super) fn is_admitted(&self) -> bool {
        self.node_of(self.id.seat).is_some()
    }

    /// The node that has a seat according to the membership.
    pub(super) fn node_of(&self, seat: SeatId) -> Option<NodeId> {
        self.metrics().membership_config.get_node(&seat.number()).copied().map(NodeId::new)
    }

    /// The voters and learners, with their nodes according to the membership.
    pub(super) fn seats(&self) -> BTreeMap<SeatId, NodeId> {
        self.metrics().membership_config.nodes().map(|(seat, node)| (SeatId::new(*seat), NodeId::new(*node))).collect()
    }

    /// Up to which index each follower has the log of this leader.
    pub(super) fn replicated(&self) -> BTreeMap<SeatId, u64> {
        let metrics = self.metrics();
        let followers = metrics.replication.iter().flatten();
        followers.filter_map(|(seat, matched)| Some((SeatId::new(*seat), matched.as_ref()?.index))).collect()
    }

    /// Whether a membership with several voters is applied. Until it commits, a successor's log may still have the previous one.
    pub(super) fn has_several_committed_voters(&self) -> bool {
        let metrics = self.metrics();
        let config = &metrics.membership_config;
        config.get_joint_config().iter().all(|voters| voters.len() > 1) && *config.log_id() <= metrics.last_applied
    }

    pub(super) fn voters(&self) -> Voters {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let voter = |seat: &u64| Some((SeatId::new(*seat), NodeId::new(*membership.get_node(seat)?)));
        Voters(membership.get_joint_config().iter().map(|set| set.iter().filter_map(voter).collect()).collect())
    }

    pub(super) fn learners(&self) -> BTreeSet<SeatId> {
        self.metrics().membership_config.membership().non_write_voter_ids().map(SeatId::new).collect()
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
        let wait = deadline.saturating_duration_since(Instant::now());
        let policy = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(wait);
        let linearizer = timeout_at(deadline, self.raft.get_read_linearizer(policy)).await.ok()?.ok()?;
        Some(linearizer.read_log_id().index())
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        leader_in(&self.raft.server_metrics().borrow_watched())
    }

    /// Returns once another node leads, or the Raft server has ended.
    pub(super) async fn wait_for_successor_of(&self, leader: NodeId) {
        let mut metrics = self.raft.server_metrics();
        let has_successor = |metrics: &_| leader_in(metrics).is_some_and(|current| current != leader);
        while !has_successor(&metrics.borrow_and_update()) && metrics.changed().await.is_ok() {}
    }
}

fn leader_in(metrics: &RaftServerMetrics<Types>) -> Option<NodeId> {
    metrics.membership_config.get_node(&metrics.current_leader?).copied().map(NodeId::new)
}

pub(super) fn raft_config(seat: StoredSeat, log_kept: u64) -> Config {
    Config {
        cluster_name: seat.ledger.to_string(),
        // `election` has the timers, and `raft_network` the RPC timeouts.
        enable_tick: false,
        enable_heartbeat: false,
        enable_elect: false,
        // All that is left of this interval: how long a removed leader waits for its successor before it steps down anyway.
        heartbeat_interval: 1_000,
        // The range has one value, so no random generator decides anything.
        election_timeout_min: LEASE_MS - 1,
        election_timeout_max: LEASE_MS,
        // A restarted leader has to win a new election. It would otherwise serve a read index as old as the start of its term.
        enable_leader_restore: Some(false),
        // A voter whose log went back may also have forgotten its vote. It gets a new seat instead: see `rollback`.
        allow_log_reversion: Some(false),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(log_kept),
        max_in_snapshot_log_to_keep: log_kept,
        purge_batch_size: (log_kept / 4).max(1),
        replication_lag_threshold: log_kept,
        ..Config::default()
    }
}

/// One set of voters, or the old and the new set during joint consensus.
pub(super) struct Voters(Vec<Vec<(SeatId, NodeId)>>);

impl Voters {
    pub(super) fn all(&self) -> BTreeMap<SeatId, NodeId> {
        self.0.iter().flatten().copied().collect()
    }

    pub(super) const fn is_joint(&self) -> bool {
        self.0.len() > 1
    }

    /// Whether the voters that `agree` are a majority of each set.
    pub(super) fn have_quorum(&self, agree: impl Fn(SeatId, NodeId) -> bool) -> bool {
        let votes = |set: &[(SeatId, NodeId)]| set.iter().filter(|(seat, node)| agree(*seat, *node)).count();
        !self.0.is_empty() && self.0.iter().all(|set| votes(set) > set.len() / 2)
    }
}

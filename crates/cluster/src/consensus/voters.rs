//! Membership changes on the leader: it adds learners, promotes and demotes voters, and removes abandoned seats.
//!
//! There is one voter until three members have seats, and then there are three, in different regions if possible. A change never
//! leaves voters of which the majority is down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use plimsoll_domain::id::{NodeId, Region, SeatId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_wire::peer::ledger::Answer;
use tokio::time::{Instant, timeout};

use super::peer_status;
use super::seat::{Seat, VOTERS};
use super::shared::Shared;
use super::split_brain;
use super::timing::RPC_TIMEOUT;

/// How long the replacement of a voter waits for a member that has never answered. That member may be the voter, with a new node id.
const UNKNOWN_MEMBER_PATIENCE: Duration = Duration::from_secs(5);

/// Polls the members and makes one membership change at a time, while this node is the leader.
pub(super) async fn run(shared: Arc<Shared>) {
    let mut waiting_since = None;
    loop {
        shared.seat.taken().await;
        // Clients wait for the voters of a new ledger. Its founder may not have been elected yet.
        let heartbeats = if shared.seat.get().is_some_and(|seat| shared.lacks_voters(&seat)) { 1 } else { 10 };
        shared.clock.ticker().tick(shared.timing().heartbeat * heartbeats).await;
        let Some(seat) = shared.seat.get().filter(|seat| seat.is_leader()) else { continue };
        let before = shared.reported_seats.get();
        let (statuses, fit) = tokio::join!(peer_status::poll_all(&shared), fit_members(&shared, &seat, RPC_TIMEOUT));
        split_brain::detect(&shared, seat.id.ledger, &statuses);
        for peer in statuses {
            let reported = peer.seat.filter(|id| id.ledger == seat.id.ledger).map(|id| id.seat);
            shared.reported_seats.record_poll(peer.node, reported, &before);
        }
        let table = Table::read(&shared, &seat, fit);
        waiting_since = table.awaits_unknown_member().then(|| waiting_since.unwrap_or_else(Instant::now));
        if waiting_since.is_some_and(|since| since.elapsed() < UNKNOWN_MEMBER_PATIENCE) {
            continue;
        }
        let Some(change) = table.next_change() else { continue };
        tracing::info!(?change, "changing the members of the ledger");
        let numbers = |seats: BTreeSet<SeatId>| seats.into_iter().map(SeatId::number).collect();
        let change = match change {
            Change::SetVoters(seats) => ChangeMembers::ReplaceAllVoters(numbers(seats)),
            Change::Remove(seats) => ChangeMembers::RemoveNodes(numbers(seats)),
        };
        // The call may never return if this leader is deposed meanwhile.
        match timeout(shared.timing().commit, seat.raft.change_membership(change, true)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::info!(%error, "cannot change the members of the ledger yet"),
            Err(_) => tracing::info!("the change of the ledger's members is not committed yet"),
        }
    }
}

/// Whether the other members could take over if this node left now.
pub(super) async fn could_do_without(shared: &Shared, seat: &Seat) -> bool {
    let mut table = Table::read(shared, seat, fit_members(shared, seat, shared.timing().election).await);
    table.members.remove(&shared.node);
    // Only the leader knows how far the learners are. One that is up will catch up.
    table.caught_up = table.seats.keys().copied().collect();
    table.choose_voters(&table.occupied()).is_some()
}

async fn fit_members(shared: &Shared, seat: &Seat, limit: Duration) -> BTreeSet<NodeId> {
    let mut fit = peer_status::fit_to_lead(shared, seat.id.ledger, shared.other_members(), limit).await;
    fit.extend(shared.is_fit_successor(seat).then_some(shared.node));
    fit
}

/// Adds a member's seat as a learner, or updates the node id of a known seat.
pub(super) async fn admit(shared: &Shared, leader: &Seat, node: NodeId, seat: SeatId) -> Answer {
    if !shared.is_member(node) {
        return Answer::No;
    }
    shared.reported_seats.record_join(node, seat);
    let changing = async {
        match leader.node_of(seat) {
            None => leader.raft.add_learner(seat.number(), node.number(), false).await.map(drop),
            Some(known) if known == node => Ok(()),
            Some(_) => {
                let renamed = BTreeMap::from([(seat.number(), node.number())]);
                leader.raft.change_membership(ChangeMembers::SetNodes(renamed), true).await.map(drop)
            }
        }
    };
    // The call may never return if this leader is deposed meanwhile.
    match timeout(shared.timing().commit, changing).await {
        Ok(Ok(())) => return Answer::Yes,
        Ok(Err(error)) => tracing::debug!(%error, %node, "a node was not admitted to the ledger"),
        Err(_) => tracing::debug!(%node, "the admission of a node to the ledger was not decided in time"),
    }
    Answer::No
}

/// The leader's view of the Raft membership and of the cluster.
#[derive(Debug)]
struct Table {
    /// The voters and learners, with their nodes according to the log.
    seats: BTreeMap<SeatId, NodeId>,
    voters: BTreeSet<SeatId>,
    /// The seats that have nearly all of the log.
    caught_up: BTreeSet<SeatId>,
    members: BTreeMap<NodeId, Region>,
    /// The members that are up, and could lead.
    fit: BTreeSet<NodeId>,
    leader: SeatId,
    /// Whether an interrupted change has left a joint configuration.
    is_joint: bool,
    /// The seat that each node reports. Any other seat of that node is abandoned.
    reported: BTreeMap<NodeId, Option<SeatId>>,
}

#[derive(Debug, PartialEq, Eq)]
enum Change {
    /// Makes these seats the voters, and all others learners.
    SetVoters(BTreeSet<SeatId>),
    Remove(BTreeSet<SeatId>),
}

impl Table {
    fn read(shared: &Shared, leader: &Seat, fit: BTreeSet<NodeId>) -> Self {
        let last = leader.metrics().last_log_index.unwrap_or_default();
        let index_min = last.saturating_sub(shared.disk.log_kept() / 2);
        let caught_up = leader.replicated().into_iter().filter(|(_, index)| *index >= index_min);
        let mut reported = shared.reported_seats.get();
        reported.insert(shared.node, Some(leader.id.seat));
        let voters = leader.voters();
        Self {
            seats: leader.seats(),
            voters: voters.all().into_keys().collect(),
            caught_up: caught_up.map(|(seat, _)| seat).chain([leader.id.seat]).collect(),
            members: shared.peers.members().into_iter().collect(),
            fit,
            leader: leader.id.seat,
            is_joint: voters.is_joint(),
            reported,
        }
    }

    fn next_change(&self) -> Option<Change> {
        let occupied = self.occupied();
        let voters = self.choose_voters(&occupied)?;
        let abandoned: BTreeSet<_> = self.seats.keys().copied().filter(|seat| !occupied.contains_key(seat)).collect();
        let change = if voters != self.voters || self.is_joint {
            Some(Change::SetVoters(voters))
        } else {
            (!abandoned.is_empty()).then_some(Change::Remove(abandoned))
        };
        change.inspect(|change| self.check(change))
    }

    /// The best set of voters, or `None` if it is better to wait.
    fn choose_voters(&self, occupied: &BTreeMap<SeatId, NodeId>) -> Option<BTreeSet<SeatId>> {
        let is_fit = |seat: &SeatId| self.fit.contains(&occupied[seat]) || planted::has(Bug::DeadVoterChosen);
        // Current voters come first, because each change is a risk.
        let (mut voters, learners): (Vec<_>, Vec<_>) = occupied.keys().partition(|seat| self.voters.contains(seat));
        if !planted::has(Bug::DeadVoterChosen) {
            voters.sort_by_key(|seat| (!is_fit(seat), *seat != self.leader));
        }
        let learners = learners.into_iter().filter(|seat| self.caught_up.contains(seat) && is_fit(seat));
        let candidates = voters.into_iter().chain(learners);
        let mut regions = BTreeSet::new();
        let (first_in_region, others): (Vec<SeatId>, Vec<SeatId>) =
            candidates.partition(|seat| regions.insert(&self.members[&occupied[seat]]));
        let count = if occupied.len() < VOTERS { 1 } else { VOTERS };
        let chosen: Vec<SeatId> = first_in_region.into_iter().chain(others).take(count).collect();
        let chosen = match chosen[..] {
            // A learner is catching up to replace a lost disk. Until then three voters stay, so that each write is on two disks.
            [_, _] if self.voters.len() >= VOTERS && !self.is_joint => return None,
            // Two voters tolerate no more failures than one, and are twice as likely to have one.
            [first, _] => BTreeSet::from([first]),
            _ => BTreeSet::from_iter(chosen),
        };
        let has_quorum = chosen.iter().filter(|seat| is_fit(seat)).count() > chosen.len() / 2;
        let is_unchanged = !chosen.is_empty() && chosen == self.voters && !self.is_joint;
        (has_quorum || is_unchanged).then_some(chosen)
    }

    /// The seats that members have.
    fn occupied(&self) -> BTreeMap<SeatId, NodeId> {
        self.seats.keys().filter_map(|seat| Some((*seat, self.occupant(*seat)?))).collect()
    }

    /// The member that reports a seat, or else the one in the log if that has not reported yet. They differ if a node has a new id.
    fn occupant(&self, seat: SeatId) -> Option<NodeId> {
        // Only members count: the last report of a removed node may name the seat that its successor has now.
        let reporters = self.members.keys().filter(|node| self.reported.get(node) == Some(&Some(seat)));
        // So may that of a node's former id, which is a member until it is forgotten.
        let reporter = reporters.max_by_key(|node| self.fit.contains(node));
        let node = reporter.or_else(|| self.seats.get(&seat).filter(|node| !self.reported.contains_key(node)))?;
        self.members.contains_key(node).then_some(*node)
    }

    /// Whether a voter seems abandoned, while a member has not reported yet and is not in the Raft membership either.
    fn awaits_unknown_member(&self) -> bool {
        let is_known = |node| self.reported.contains_key(node) || self.seats.values().any(|known| known == node);
        !self.members.keys().all(is_known) && self.voters.iter().any(|voter| self.occupant(*voter).is_none())
    }

    /// Asserts that a change is safe. This holds for every table, regardless of the peers' reports.
    fn check(&self, change: &Change) {
        match change {
            Change::SetVoters(voters) => {
                assert!(matches!(voters.len(), 1 | VOTERS), "one or three seats vote: {voters:?}");
                assert!(voters.iter().all(|seat| self.occupant(*seat).is_some()), "voters are members: {self:?}");
                assert!((voters - &self.voters).is_subset(&self.caught_up), "new voters have caught up: {self:?}");
                let fit = voters.iter().filter_map(|seat| self.occupant(*seat)).filter(|node| self.fit.contains(node));
                let has_quorum = fit.count() > voters.len() / 2 || planted::has(Bug::DeadVoterChosen);
                assert!(has_quorum, "most voters are up: {self:?}");
            }
            Change::Remove(seats) => assert!(seats.is_disjoint(&self.voters), "only learners are removed: {self:?}"),
        }
    }
}

#[cfg(test)]
mod tests;

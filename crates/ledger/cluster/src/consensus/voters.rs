//! Membership changes on the leader: it promotes and demotes voters, and removes abandoned seats.
//!
//! There is one voter until three members have seats, and then there are three, in different regions if possible. A change never
//! leaves voters of which the majority is down. The vote of a dead voter moves only within its region, or to a region without a voter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use plimsoll_domain::id::{NodeId, Region, SeatId};
use plimsoll_domain::planted::{self, Bug};
use tokio::time::{Instant, timeout};

use super::dead_voters::{Absences, Poll};
use super::peer_status::{self, PeerStatus};
use super::seat::{Seat, VOTERS};
use super::shared::Shared;
use super::split_brain;
use super::timing::RPC_TIMEOUT;

/// How long the replacement of a voter waits for a member that has never answered. That member may be the voter, with a new node id.
const UNKNOWN_MEMBER_PATIENCE: Duration = Duration::from_secs(5);

/// Polls the members and makes one membership change at a time, while this node is the leader.
pub(super) async fn run(shared: Arc<Shared>) {
    let mut waiting_since = None;
    let mut absences = Absences::default();
    loop {
        shared.seat.taken().await;
        // Clients wait for the voters of a new ledger. Its founder may not have been elected yet.
        let heartbeats = if shared.seat.get().is_some_and(|seat| shared.lacks_voters(&seat)) { 1 } else { 10 };
        shared.clock.ticker().tick(shared.timing().heartbeat * heartbeats).await;
        let Some(seat) = shared.seat.get().filter(|seat| seat.is_leader()) else { continue };
        let Some(table) = survey(&shared, &seat, &mut absences).await else {
            waiting_since = None;
            continue;
        };
        waiting_since = table.awaits_unknown_member().then(|| waiting_since.unwrap_or_else(Instant::now));
        if waiting_since.is_some_and(|since| since.elapsed() < UNKNOWN_MEMBER_PATIENCE) {
            continue;
        }
        let Some(change) = table.next_change() else { continue };
        tracing::info!(?change, "changing the members of the ledger");
        let replaced = table.replaced_by(&change);
        let numbers = |seats: BTreeSet<SeatId>| seats.into_iter().map(SeatId::number).collect();
        let change = match change {
            Change::SetVoters(seats) => ChangeMembers::ReplaceAllVoters(numbers(seats)),
            Change::Remove(seats) => ChangeMembers::RemoveNodes(numbers(seats)),
        };
        // The call may never return if this leader is deposed meanwhile.
        match timeout(shared.timing().commit, seat.raft.change_membership(change, true)).await {
            Ok(Ok(_)) => {
                for (dead, successor) in replaced {
                    shared.voters_replaced.add(1);
                    tracing::warn!(%dead, %successor, "a voter of the ledger is down, so its vote has moved to another member");
                }
            }
            Ok(Err(error)) => tracing::info!(%error, "cannot change the members of the ledger yet"),
            Err(_) => tracing::info!("the change of the ledger's members is not committed yet"),
        }
    }
}

/// Polls the members. While nothing needs to change, it asks only the voters and a sample, and returns `None`.
async fn survey(shared: &Shared, seat: &Seat, absences: &mut Absences) -> Option<Table> {
    let ledger = seat.id.ledger;
    let began = Instant::now();
    let is_news = |peer: &PeerStatus| peer.is_in_other_than(ledger) || shared.divergence.other_ledger().is_some();
    let answered = record_statuses(shared, seat, peer_status::poll_sample(shared, is_news)).await;
    let mut absent = BTreeSet::from_iter(seat.voters().all().into_keys());
    // A leader without a quorum may be the one that is cut off.
    absent.retain(|voter| *voter != seat.id.seat && !answered.contains(voter) && shared.leads());
    let term = seat.metrics().current_term;
    let dead = absences.record(Poll { term, began, ended: Instant::now(), absent }, shared.voter_replacement);
    if dead.is_empty() && Table::read(shared, seat, BTreeSet::new()).is_settled() {
        return None;
    }
    let polling = record_statuses(shared, seat, peer_status::poll_all(shared));
    let (answered, fit) = tokio::join!(polling, fit_members(shared, seat, RPC_TIMEOUT));
    Some(Table { dead: &dead - &answered, ..Table::read(shared, seat, fit) })
}

/// Records what the members of a poll report. Returns the seats that have answered.
async fn record_statuses(
    shared: &Shared,
    seat: &Seat,
    polling: impl Future<Output = Vec<PeerStatus>>,
) -> BTreeSet<SeatId> {
    let before = shared.reported_seats.get();
    let statuses = polling.await;
    split_brain::detect(shared, seat.id.ledger, &statuses);
    let mut answered = BTreeSet::new();
    for peer in statuses {
        let reported = peer.seat.filter(|id| id.ledger == seat.id.ledger).map(|id| id.seat);
        shared.reported_seats.record_poll(peer.node, reported, &before);
        answered.extend(reported);
    }
    answered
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
    /// The members that are long dead. They are not about to get a vote.
    long_dead: BTreeSet<NodeId>,
    /// The voters that have not answered for the whole grace period.
    dead: BTreeSet<SeatId>,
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
        let members = BTreeMap::from_iter(shared.peers.members());
        Self {
            seats: leader.seats(),
            voters: voters.all().into_keys().collect(),
            caught_up: caught_up.map(|(seat, _)| seat).chain([leader.id.seat]).collect(),
            long_dead: members.keys().copied().filter(|node| shared.peers.is_long_dead(*node)).collect(),
            members,
            fit,
            dead: BTreeSet::new(),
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
        } else if let Some(voters) = self.without_dead_voter(&occupied) {
            Some(Change::SetVoters(voters))
        } else {
            (!abandoned.is_empty()).then_some(Change::Remove(abandoned))
        };
        change.inspect(|change| self.check(change))
    }

    /// Whether no change is due, whichever members are fit: all seats are occupied, and three voters cover all regions that they can.
    fn is_settled(&self) -> bool {
        let occupied = self.occupied();
        if self.is_joint || self.voters.len() != VOTERS || occupied.len() != self.seats.len() {
            return false;
        }
        let regions = BTreeSet::from_iter(self.possible_voters(&occupied).map(|node| &self.members[node]));
        self.regions_of_voters(&occupied).len() == regions.len().min(VOTERS)
    }

    /// The members that vote, or could soon.
    fn possible_voters<'a>(&self, occupied: &'a BTreeMap<SeatId, NodeId>) -> impl Iterator<Item = &'a NodeId> {
        let could_vote =
            |(seat, node): &(&SeatId, &NodeId)| self.voters.contains(seat) || !self.long_dead.contains(node);
        occupied.iter().filter(could_vote).map(|(_, node)| node)
    }

    fn regions_of_voters(&self, occupied: &BTreeMap<SeatId, NodeId>) -> BTreeSet<&Region> {
        self.voters.iter().filter_map(|seat| self.members.get(occupied.get(seat)?)).collect()
    }

    /// The voters after one dead voter has been replaced: by a learner of its own region, or else of a region without a voter.
    fn without_dead_voter(&self, occupied: &BTreeMap<SeatId, NodeId>) -> Option<BTreeSet<SeatId>> {
        let dead = *self.dead.intersection(&self.voters).next()?;
        let region_of = |seat: &SeatId| &self.members[&occupied[seat]];
        let is_fit = |seat: &SeatId| self.fit.contains(&occupied[seat]);
        let learners = occupied.keys().copied().filter(|seat| !self.voters.contains(seat));
        let candidates = Vec::from_iter(learners.filter(|seat| self.caught_up.contains(seat) && is_fit(seat)));
        let taken = self.regions_of_voters(occupied);
        let neighbour = candidates.iter().find(|seat| region_of(seat) == region_of(&dead));
        let is_allowed = |seat: &&SeatId| !taken.contains(region_of(seat)) || planted::has(Bug::VoteLeavesRegion);
        let successor = neighbour.or_else(|| candidates.iter().find(is_allowed))?;
        let voters = BTreeSet::from_iter(self.voters.iter().copied().filter(|seat| *seat != dead).chain([*successor]));
        let has_quorum = voters.iter().filter(|seat| is_fit(seat)).count() > voters.len() / 2;
        has_quorum.then_some(voters)
    }

    /// The dead members that lose their votes by a change, each with the member that gets the vote.
    fn replaced_by(&self, change: &Change) -> Vec<(NodeId, NodeId)> {
        let Change::SetVoters(voters) = change else { return Vec::new() };
        let dead = self.dead.difference(voters).filter_map(|seat| self.occupant(*seat));
        let successors = voters.difference(&self.voters).filter_map(|seat| self.occupant(*seat));
        dead.zip(successors).collect()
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
        let count = if self.possible_voters(occupied).count() < VOTERS { 1 } else { VOTERS };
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
        let mut living = self.members.keys().filter(|node| !self.long_dead.contains(node));
        !living.all(is_known) && self.voters.iter().any(|voter| self.occupant(*voter).is_none())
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

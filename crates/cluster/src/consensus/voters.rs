//! Membership changes on the leader: it adds learners, promotes and demotes voters, and removes abandoned seats.
//!
//! There is one voter until three members have seats, and then there are three, in different regions if possible.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::ChangeMembers;
use plimsoll_domain::id::{NodeId, Region, SeatId};
use plimsoll_wire::peer::ledger::Answer;
use tokio::time::{sleep, timeout};

use super::peer_status;
use super::seat::{Seat, VOTERS};
use super::shared::Shared;
use super::split_brain;

/// Polls the members and makes one membership change at a time, while this node is the leader.
pub(super) async fn run(shared: Arc<Shared>) {
    loop {
        // Clients wait for the voters of a new ledger.
        let heartbeats = if shared.seat.get().is_some_and(|seat| shared.awaits_voters(&seat)) { 1 } else { 10 };
        sleep(shared.timing().heartbeat * heartbeats).await;
        let Some(seat) = shared.seat.get().filter(|seat| seat.is_leader()) else { continue };
        let before = shared.reported_seats.get();
        let statuses = peer_status::poll_all(&shared).await;
        split_brain::detect(&shared, seat.id.ledger, &statuses);
        for peer in statuses {
            let reported = peer.seat.filter(|id| id.ledger == seat.id.ledger).map(|id| id.seat);
            shared.reported_seats.record_poll(peer.node, reported, &before);
        }
        let Some(change) = Table::read(&shared, &seat).next_change() else { continue };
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
    fn read(shared: &Shared, leader: &Seat) -> Self {
        let metrics = leader.metrics();
        let membership = metrics.membership_config.membership();
        let index_min = metrics.last_log_index.unwrap_or_default().saturating_sub(shared.disk.log_kept() / 2);
        let followers = metrics.replication.iter().flatten();
        let caught_up = followers.filter(|(_, matched)| matched.is_some_and(|matched| matched.index >= index_min));
        let mut reported = shared.reported_seats.get();
        reported.insert(shared.node, Some(leader.id.seat));
        Self {
            seats: membership.nodes().map(|(seat, node)| (SeatId::new(*seat), NodeId::new(*node))).collect(),
            voters: membership.voter_ids().map(SeatId::new).collect(),
            caught_up: caught_up.map(|(seat, _)| SeatId::new(*seat)).chain([leader.id.seat]).collect(),
            members: shared.peers.members().into_iter().collect(),
            is_joint: membership.get_joint_config().len() > 1,
            reported,
        }
    }

    fn next_change(&self) -> Option<Change> {
        let occupied: BTreeMap<SeatId, NodeId> =
            self.seats.keys().filter_map(|seat| Some((*seat, self.occupant(*seat)?))).collect();
        // A voter that seems abandoned may belong to a member that has not reported yet.
        if self.has_unknown_members() && !self.voters.iter().all(|voter| occupied.contains_key(voter)) {
            return None;
        }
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
        // Current voters come first, because each change is a risk.
        let (voters, learners): (Vec<_>, Vec<_>) = occupied.keys().partition(|seat| self.voters.contains(seat));
        let candidates = voters.into_iter().chain(learners.into_iter().filter(|seat| self.caught_up.contains(seat)));
        let mut regions = BTreeSet::new();
        let (first_in_region, others): (Vec<SeatId>, Vec<SeatId>) =
            candidates.partition(|seat| regions.insert(&self.members[&occupied[seat]]));
        let count = if occupied.len() < VOTERS { 1 } else { VOTERS };
        let chosen: Vec<SeatId> = first_in_region.into_iter().chain(others).take(count).collect();
        match chosen[..] {
            [] => None,
            // A learner is catching up to replace a lost disk. Until then three voters stay, so that each write is on two disks.
            [_, _] if self.voters.len() >= VOTERS && !self.is_joint => None,
            // Two voters tolerate no more failures than one, and are twice as likely to have one.
            [first, _] => Some(BTreeSet::from([first])),
            _ => Some(chosen.into_iter().collect()),
        }
    }

    /// The member that reports a seat, or else the one in the log if that has not reported yet. They differ if a node has a new id.
    fn occupant(&self, seat: SeatId) -> Option<NodeId> {
        // Only members count: the last report of a removed node may name the seat that its successor has now.
        let reporter = self.members.keys().find(|node| self.reported.get(node) == Some(&Some(seat)));
        let node = reporter.or_else(|| self.seats.get(&seat).filter(|node| !self.reported.contains_key(node)))?;
        self.members.contains_key(node).then_some(*node)
    }

    /// Whether a member has not reported yet, and is not in the Raft membership either.
    fn has_unknown_members(&self) -> bool {
        let is_known = |node| self.reported.contains_key(node) || self.seats.values().any(|known| known == node);
        !self.members.keys().all(is_known)
    }

    /// Asserts that a change is safe. This holds for every table, regardless of the peers' reports.
    fn check(&self, change: &Change) {
        match change {
            Change::SetVoters(voters) => {
                assert!(matches!(voters.len(), 1 | VOTERS), "one or three seats vote: {voters:?}");
                assert!(voters.iter().all(|seat| self.occupant(*seat).is_some()), "voters are members: {self:?}");
                assert!((voters - &self.voters).is_subset(&self.caught_up), "new voters have caught up: {self:?}");
            }
            Change::Remove(seats) => assert!(seats.is_disjoint(&self.voters), "only learners are removed: {self:?}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, btree_set};
    use proptest::prelude::*;

    use super::*;

    /// Nodes 1 and so on, each with the seat of its number, in these regions.
    fn table(regions: &[&str], voters: &[u64]) -> Table {
        let nodes = || (1..).zip(regions);
        Table {
            seats: nodes().map(|(number, _)| (SeatId::new(number), NodeId::new(number))).collect(),
            voters: voters.iter().copied().map(SeatId::new).collect(),
            caught_up: nodes().map(|(number, _)| SeatId::new(number)).collect(),
            members: nodes().map(|(number, region)| (NodeId::new(number), Region::parse(*region).unwrap())).collect(),
            is_joint: false,
            reported: BTreeMap::new(),
        }
    }

    fn set_voters(seats: &[u64]) -> Option<Change> {
        Some(Change::SetVoters(seats.iter().copied().map(SeatId::new).collect()))
    }

    fn any_table() -> impl Strategy<Value = Table> {
        let (seat, node) = (|| (0..7_u64).prop_map(SeatId::new), || (0..7_u64).prop_map(NodeId::new));
        let region = (0..3).prop_map(|number| Region::parse(format!("region-{number}")).unwrap());
        let raft = (btree_map(seat(), node(), 0..7), btree_set(seat(), 0..5), btree_set(seat(), 0..7), any::<bool>());
        let cluster = (btree_map(node(), region, 3..7), btree_map(node(), proptest::option::of(seat()), 0..7));
        (raft, cluster).prop_map(|((seats, voters, caught_up, is_joint), (members, reported))| Table {
            seats,
            voters,
            caught_up,
            members,
            is_joint,
            reported,
        })
    }

    proptest! {
        #[test]
        fn no_report_of_a_peer_leads_to_an_unsafe_change(table in any_table()) {
            table.next_change().inspect(|change| table.check(change));
        }
    }

    #[test]
    #[should_panic(expected = "only learners are removed")]
    fn the_check_finds_the_removal_of_a_voter() {
        table(&["eu", "us", "ap"], &[1, 2, 3]).check(&Change::Remove(BTreeSet::from([SeatId::new(2)])));
    }

    #[test]
    fn there_is_one_voter_until_the_cluster_has_three_nodes() {
        assert_eq!(table(&["eu"], &[1]).next_change(), None);
        assert_eq!(table(&["eu", "us"], &[1]).next_change(), None);
        assert_eq!(table(&["eu", "us", "ap"], &[1]).next_change(), set_voters(&[1, 2, 3]));
        assert_eq!(table(&["eu", "us", "ap"], &[1, 2, 3]).next_change(), None);
    }

    #[test]
    fn voters_are_spread_over_as_many_regions_as_possible() {
        assert_eq!(table(&["eu", "eu", "eu", "us", "ap"], &[1]).next_change(), set_voters(&[1, 4, 5]));
        assert_eq!(table(&["eu", "eu", "eu", "us"], &[1, 2, 3]).next_change(), set_voters(&[1, 2, 4]));
        assert_eq!(table(&["eu", "eu", "eu"], &[1]).next_change(), set_voters(&[1, 2, 3]));
    }

    #[test]
    fn a_lagging_learner_is_not_promoted() {
        let mut table = table(&["eu", "us", "ap"], &[1]);
        table.caught_up.remove(&SeatId::new(3));
        assert_eq!(table.next_change(), None);
    }

    #[test]
    fn a_member_that_is_gone_is_replaced_and_then_removed() {
        let mut table = table(&["eu", "us", "ap", "sa"], &[1, 2, 3]);
        table.members.remove(&NodeId::new(2));
        assert_eq!(table.next_change(), set_voters(&[1, 3, 4]));
        table.voters = [1, 3, 4].into_iter().map(SeatId::new).collect();
        assert_eq!(table.next_change(), Some(Change::Remove(BTreeSet::from([SeatId::new(2)]))));
    }

    #[test]
    fn a_node_that_lost_its_disk_votes_only_with_its_new_seat() {
        let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
        table.seats.insert(SeatId::new(9), NodeId::new(2));
        table.caught_up.insert(SeatId::new(9));
        table.reported.insert(NodeId::new(2), Some(SeatId::new(9)));
        assert_eq!(table.next_change(), set_voters(&[1, 3, 9]));
    }

    #[test]
    fn a_voter_with_a_new_node_id_keeps_its_vote() {
        let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
        table.members = [1, 12, 13].map(|node| (NodeId::new(node), Region::parse("eu").unwrap())).into();
        assert_eq!(table.next_change(), None, "they have not been asked yet");
        table.reported.insert(NodeId::new(12), Some(SeatId::new(2)));
        assert_eq!(table.next_change(), None);
        table.reported.insert(NodeId::new(13), Some(SeatId::new(3)));
        assert_eq!(table.next_change(), None);
        table.reported.insert(NodeId::new(13), None);
        assert_eq!(table.next_change(), set_voters(&[1]));
    }

    #[test]
    fn voters_are_unchanged_until_the_replacement_seat_has_caught_up() {
        let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
        table.seats.insert(SeatId::new(9), NodeId::new(2));
        table.reported.insert(NodeId::new(2), Some(SeatId::new(9)));
        assert_eq!(table.next_change(), None);
    }

    #[test]
    fn a_node_that_leaves_does_not_vote_any_more() {
        let mut table = table(&["eu", "us", "ap", "sa"], &[1, 2, 3]);
        table.reported.insert(NodeId::new(2), None);
        assert_eq!(table.next_change(), set_voters(&[1, 3, 4]));
    }

    #[test]
    fn a_change_that_was_interrupted_is_finished() {
        let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
        table.is_joint = true;
        assert_eq!(table.next_change(), set_voters(&[1, 2, 3]));
    }

    #[test]
    fn a_removed_node_does_not_cost_its_successor_the_seat() {
        let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
        let (removed, successor, seat) = (NodeId::new(0), NodeId::new(3), Some(SeatId::new(3)));
        table.reported = BTreeMap::from([(removed, seat), (successor, seat)]);
        assert_eq!(table.next_change(), None);
    }
}

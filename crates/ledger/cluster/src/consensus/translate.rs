//! Conversions between openraft's types and those of `wire`, which are stored and sent.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::type_config::alias::{
    CommittedLeaderIdOf, EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use plimsoll_domain::id::{NodeId, SeatId};
use plimsoll_ledger_domain::Applied;
use plimsoll_ledger_wire::record::{Ballot, LogBody, LogEntry, LogPlace, Seats};

use super::runtime::Runtime;
use super::state_machine::StateMachine;

/// The encoded payload of a log entry.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Proposal(pub(super) Arc<[u8]>);

impl fmt::Display for Proposal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} bytes", self.0.len())
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// The result of applying each event of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Outcome(pub(super) Vec<Applied>);

openraft::declare_raft_types!(
    /// openraft's `NodeId` is our [`SeatId`], and its `Node`, the address, is our [`NodeId`].
    pub(super) Types:
        D = Proposal,
        R = Outcome,
        NodeId = u64,
        Node = u64,
        AsyncRuntime = Runtime,
);

pub(super) type Raft = openraft::Raft<Types, StateMachine>;
pub(super) type Entry = EntryOf<Types>;
pub(super) type LogId = LogIdOf<Types>;
pub(super) type Vote = VoteOf<Types>;
pub(super) type Membership = openraft::Membership<u64, u64>;
pub(super) type StoredMembership = StoredMembershipOf<Types>;
pub(super) type Snapshot = SnapshotOf<Types, ()>;
pub(super) type SnapshotMeta = SnapshotMetaOf<Types>;

pub(super) const fn place_of(id: &LogId) -> LogPlace {
    LogPlace { term: id.leader_id.term, leader: SeatId::new(id.leader_id.node_id), index: id.index }
}

pub(super) fn log_id(place: LogPlace) -> LogId {
    LogId::new(CommittedLeaderIdOf::<Types> { term: place.term, node_id: place.leader.number() }, place.index)
}

pub(super) const fn ballot_of(vote: &Vote) -> Ballot {
    let leader = &vote.leader_id;
    Ballot { term: leader.term, candidate: SeatId::new(leader.node_id), is_elected: vote.committed }
}

pub(super) fn vote(ballot: Ballot) -> Vote {
    let candidate = ballot.candidate.number();
    if ballot.is_elected { Vote::new_committed(ballot.term, candidate) } else { Vote::new(ballot.term, candidate) }
}

pub(super) fn seats_of(membership: &Membership) -> Seats {
    let group = |group: &BTreeSet<u64>| group.iter().copied().map(SeatId::new).collect();
    Seats {
        voters: membership.get_joint_config().iter().map(group).collect(),
        nodes: membership.nodes().map(|(seat, node)| (SeatId::new(*seat), NodeId::new(*node))).collect(),
    }
}

fn membership(seats: &Seats) -> Membership {
    let group = |group: &Vec<SeatId>| group.iter().map(|seat| seat.number()).collect();
    // openraft wants a node for each voter. A peer's message may lack one.
    let mut nodes: BTreeMap<u64, u64> = seats.voters.iter().flatten().map(|voter| (voter.number(), 0)).collect();
    nodes.extend(seats.nodes.iter().map(|(seat, node)| (seat.number(), node.number())));
    Membership::new(seats.voters.iter().map(group).collect(), nodes).expect("each voter has a node")
}

/// The snapshot up to the entry `last`, with the membership that the entry `seats_by` has set.
pub(super) fn snapshot(last: Option<LogPlace>, seats: &Seats, seats_by: Option<LogPlace>) -> Snapshot {
    let meta = SnapshotMeta {
        last_log_id: last.map(log_id),
        last_membership: StoredMembership::new(seats_by.map(log_id), membership(seats)),
    };
    Snapshot { meta, snapshot: () }
}

pub(super) fn log_entry_of(entry: &Entry) -> LogEntry {
    let body = match &entry.payload {
        EntryPayload::Blank => LogBody::Blank,
        EntryPayload::Normal(Proposal(bytes)) => LogBody::Entry(bytes.to_vec()),
        EntryPayload::Membership(membership) => LogBody::Seats(seats_of(membership)),
    };
    LogEntry { place: place_of(&entry.log_id), body }
}

pub(super) fn entry(entry: LogEntry) -> Entry {
    let payload = match entry.body {
        LogBody::Blank => EntryPayload::Blank,
        LogBody::Entry(bytes) => EntryPayload::Normal(Proposal(bytes.into())),
        LogBody::Seats(seats) => EntryPayload::Membership(membership(&seats)),
    };
    Entry { log_id: log_id(entry.place), payload }
}

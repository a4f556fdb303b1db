//! The Raft log, as it is stored and sent: log ids, votes, and membership.

use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::projection::{FactHash, Fingerprint};
use serde::{Deserialize, Serialize};

use super::SCHEMA;
use crate::peer::Blob;
use crate::record::{RecordError, decode, encode};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPlace {
    /// In which term it was proposed.
    pub term: u64,
    /// The leader of that term.
    pub leader: SeatId,
    /// The number of the entry.
    pub index: u64,
}

impl LogPlace {
    /// The place of the entry that begins a log: it has no leader.
    pub const FIRST: Self = Self { term: 0, leader: SeatId::new(0), index: 0 };
}

/// A seat's last vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ballot {
    pub term: u64,
    pub candidate: SeatId,
    /// Whether a majority has voted alike.
    pub is_elected: bool,
}

/// The voters and the learners.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seats {
    /// Seats that vote; two groups while one takes the place of the other: then a majority of each decides.
    pub voters: Vec<Vec<SeatId>>,
    /// All seats, with their nodes.
    pub nodes: Vec<(SeatId, NodeId)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEntry {
    pub place: LogPlace,
    pub body: LogBody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogBody {
    /// Nothing: a new leader shows with it that it leads.
    Blank,
    /// A change of membership.
    Seats(Seats),
    /// An [`Entry`](super::Entry), as bytes.
    Entry(Vec<u8>),
}

/// The ledger and the seat of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredSeat {
    pub ledger: LedgerId,
    pub seat: SeatId,
}

/// A ledger that another one went on from, as its majority was lost or a backup was put back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FormerLedger {
    pub ledger: LedgerId,
    /// The last entry of its log that was carried over. A node with a longer log has events that the new ledger lacks.
    pub last: Option<LogPlace>,
}

/// How far a store has applied the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredApplied {
    /// The latest entry.
    pub place: Option<LogPlace>,
    pub seats: Seats,
    /// The log entry that set the seats.
    pub seats_by: Option<LogPlace>,
    /// The events of all tenants.
    pub events: u64,
    /// The fingerprint of the rows of the state.
    pub state: Fingerprint,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PlaceV1(u64, u64, u64);

#[derive(Serialize, Deserialize)]
pub(crate) struct BallotV1(u64, u64, bool);

#[derive(Serialize, Deserialize)]
pub(crate) struct SeatsV1 {
    voters: Vec<Vec<u64>>,
    nodes: Vec<(u64, u64)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct LogEntryV1(PlaceV1, LogBodyV1);

#[derive(Serialize, Deserialize)]
enum LogBodyV1 {
    Blank,
    Seats(SeatsV1),
    Entry(Blob),
}

#[derive(Serialize, Deserialize)]
struct SeatV1(u64, u64);

#[derive(Serialize, Deserialize)]
pub(crate) struct FormerV1(u64, Option<PlaceV1>);

#[derive(Serialize, Deserialize)]
struct AppliedV1 {
    place: Option<PlaceV1>,
    seats: SeatsV1,
    seats_by: Option<PlaceV1>,
    events: u64,
    state: (u128, u64),
}

impl From<LogPlace> for PlaceV1 {
    fn from(place: LogPlace) -> Self {
        Self(place.term, place.leader.number(), place.index)
    }
}

impl From<PlaceV1> for LogPlace {
    fn from(PlaceV1(term, leader, index): PlaceV1) -> Self {
        Self { term, leader: SeatId::new(leader), index }
    }
}

impl From<Ballot> for BallotV1 {
    fn from(ballot: Ballot) -> Self {
        Self(ballot.term, ballot.candidate.number(), ballot.is_elected)
    }
}

impl From<BallotV1> for Ballot {
    fn from(BallotV1(term, candidate, is_elected): BallotV1) -> Self {
        Self { term, candidate: SeatId::new(candidate), is_elected }
    }
}

impl From<&Seats> for SeatsV1 {
    fn from(seats: &Seats) -> Self {
        let group = |group: &Vec<SeatId>| group.iter().map(|seat| seat.number()).collect();
        Self {
            voters: seats.voters.iter().map(group).collect(),
            nodes: seats.nodes.iter().map(|(seat, node)| (seat.number(), node.number())).collect(),
        }
    }
}

impl From<SeatsV1> for Seats {
    fn from(seats: SeatsV1) -> Self {
        let group = |group: Vec<u64>| group.into_iter().map(SeatId::new).collect();
        Self {
            voters: seats.voters.into_iter().map(group).collect(),
            nodes: seats.nodes.into_iter().map(|(seat, node)| (SeatId::new(seat), NodeId::new(node))).collect(),
        }
    }
}

impl From<&LogEntry> for LogEntryV1 {
    fn from(entry: &LogEntry) -> Self {
        let body = match &entry.body {
            LogBody::Blank => LogBodyV1::Blank,
            LogBody::Seats(seats) => LogBodyV1::Seats(seats.into()),
            LogBody::Entry(bytes) => LogBodyV1::Entry(Blob(bytes.clone())),
        };
        Self(entry.place.into(), body)
    }
}

impl From<LogEntryV1> for LogEntry {
    fn from(LogEntryV1(place, body): LogEntryV1) -> Self {
        let body = match body {
            LogBodyV1::Blank => LogBody::Blank,
            LogBodyV1::Seats(seats) => LogBody::Seats(seats.into()),
            LogBodyV1::Entry(Blob(bytes)) => LogBody::Entry(bytes),
        };
        Self { place: place.into(), body }
    }
}

macro_rules! records {
    ($($(#[$doc:meta])* $encode:ident, $decode:ident: $type:ty, $stored:ty;)*) => {
        $(
            $(#[$doc])*
            pub fn $encode(value: &$type) -> Vec<u8> {
                encode(SCHEMA, &<$stored>::from(value))
            }

            pub fn $decode(value: &[u8]) -> Result<$type, RecordError> {
                Ok(decode::<$stored>(SCHEMA, value)?.into())
            }
        )*
    };
}

records! {
    encode_log_entry, decode_log_entry: LogEntry, LogEntryV1;
    encode_log_place, decode_log_place: LogPlace, PlaceV1;
    encode_ballot, decode_ballot: Ballot, BallotV1;
    encode_seat, decode_seat: StoredSeat, SeatV1;
    encode_applied, decode_applied: StoredApplied, AppliedV1;
}

impl From<&LogPlace> for PlaceV1 {
    fn from(place: &LogPlace) -> Self {
        (*place).into()
    }
}

impl From<&Ballot> for BallotV1 {
    fn from(ballot: &Ballot) -> Self {
        (*ballot).into()
    }
}

impl From<&StoredSeat> for SeatV1 {
    fn from(stored: &StoredSeat) -> Self {
        Self(stored.ledger.number(), stored.seat.number())
    }
}

impl From<SeatV1> for StoredSeat {
    fn from(SeatV1(ledger, seat): SeatV1) -> Self {
        Self { ledger: LedgerId::new(ledger), seat: SeatId::new(seat) }
    }
}

impl From<&FormerLedger> for FormerV1 {
    fn from(former: &FormerLedger) -> Self {
        Self(former.ledger.number(), former.last.map(Into::into))
    }
}

impl From<FormerV1> for FormerLedger {
    fn from(FormerV1(ledger, last): FormerV1) -> Self {
        Self { ledger: LedgerId::new(ledger), last: last.map(Into::into) }
    }
}

/// Writes which ledgers one went on from, the latest last.
pub fn encode_former(former: &[FormerLedger]) -> Vec<u8> {
    encode(SCHEMA, &former.iter().map(FormerV1::from).collect::<Vec<_>>())
}

pub fn decode_former(value: &[u8]) -> Result<Vec<FormerLedger>, RecordError> {
    Ok(decode::<Vec<FormerV1>>(SCHEMA, value)?.into_iter().map(Into::into).collect())
}

impl From<&StoredApplied> for AppliedV1 {
    fn from(applied: &StoredApplied) -> Self {
        Self {
            place: applied.place.map(Into::into),
            seats: (&applied.seats).into(),
            seats_by: applied.seats_by.map(Into::into),
            events: applied.events,
            state: (applied.state.sum, applied.state.count),
        }
    }
}

impl From<AppliedV1> for StoredApplied {
    fn from(applied: AppliedV1) -> Self {
        let (sum, count) = applied.state;
        Self {
            place: applied.place.map(Into::into),
            seats: applied.seats.into(),
            seats_by: applied.seats_by.map(Into::into),
            events: applied.events,
            state: Fingerprint { sum, count },
        }
    }
}

/// The part that one row of the state has in [`StoredApplied::state`].
pub fn row_hash(key: &[u8], value: &[u8]) -> FactHash {
    let mut bytes = Vec::with_capacity(8 + key.len() + value.len());
    bytes.extend((key.len() as u64).to_be_bytes());
    bytes.extend_from_slice(key);
    bytes.extend_from_slice(value);
    let digest = plimsoll_domain::ledger::Digest::of(&bytes);
    let (first, _) = digest.bytes().split_at(16);
    FactHash::new(u128::from_be_bytes(first.try_into().expect("it was cut to 16 bytes")))
}

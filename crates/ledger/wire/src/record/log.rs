//! The Raft log, as it is stored and sent: log ids, votes, and membership.
//!
//! The order of the fields and variants here is the format, on disks and between nodes.

use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::projection::{FactHash, Fingerprint};
use plimsoll_wire::compact;
use plimsoll_wire::record::{RecordError, decode, encode};
use serde::{Deserialize, Serialize};

use super::SCHEMA;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPlace {
    /// In which term it was proposed.
    pub term: u64,
    /// The leader of that term.
    #[serde(with = "compact")]
    pub leader: SeatId,
    /// The number of the entry.
    pub index: u64,
}

impl LogPlace {
    /// The place of the entry that begins a log: it has no leader.
    pub const FIRST: Self = Self { term: 0, leader: SeatId::new(0), index: 0 };
}

/// A seat's last vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    pub term: u64,
    #[serde(with = "compact")]
    pub candidate: SeatId,
    /// Whether a majority has voted alike.
    pub is_elected: bool,
}

/// The voters and the learners.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seats {
    /// Seats that vote; two groups while one takes the place of the other: then a majority of each decides.
    #[serde(with = "compact")]
    pub voters: Vec<Vec<SeatId>>,
    /// All seats, with their nodes.
    #[serde(with = "compact")]
    pub nodes: Vec<(SeatId, NodeId)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    pub place: LogPlace,
    pub body: LogBody,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogBody {
    /// Nothing: a new leader shows with it that it leads.
    Blank,
    /// A change of membership.
    Seats(Seats),
    /// An [`Entry`](super::Entry), as bytes.
    Entry(#[serde(with = "compact")] Vec<u8>),
}

/// The ledger and the seat of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSeat {
    #[serde(with = "compact")]
    pub ledger: LedgerId,
    #[serde(with = "compact")]
    pub seat: SeatId,
}

/// A ledger that another one went on from, as its majority was lost or a backup was put back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerLedger {
    #[serde(with = "compact")]
    pub ledger: LedgerId,
    /// The last entry of its log that was carried over. A node with a longer log has events that the new ledger lacks.
    pub last: Option<LogPlace>,
}

/// How far a store has applied the log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredApplied {
    /// The latest entry.
    pub place: Option<LogPlace>,
    pub seats: Seats,
    /// The log entry that set the seats.
    pub seats_by: Option<LogPlace>,
    /// The events of all tenants.
    pub events: u64,
    /// The fingerprint of the rows of the state.
    #[serde(with = "compact")]
    pub state: Fingerprint,
}

macro_rules! records {
    ($($(#[$doc:meta])* $encode:ident, $decode:ident: $type:ty;)*) => {
        $(
            $(#[$doc])*
            pub fn $encode(value: &$type) -> Vec<u8> {
                encode(SCHEMA, value)
            }

            pub fn $decode(value: &[u8]) -> Result<$type, RecordError> {
                decode(SCHEMA, value)
            }
        )*
    };
}

records! {
    encode_log_entry, decode_log_entry: LogEntry;
    encode_log_place, decode_log_place: LogPlace;
    encode_ballot, decode_ballot: Ballot;
    encode_seat, decode_seat: StoredSeat;
    encode_applied, decode_applied: StoredApplied;
}

/// Writes which ledgers one went on from, the latest last.
pub fn encode_former(former: &[FormerLedger]) -> Vec<u8> {
    encode(SCHEMA, &former)
}

pub fn decode_former(value: &[u8]) -> Result<Vec<FormerLedger>, RecordError> {
    decode(SCHEMA, value)
}

/// The part that one row of the state has in [`StoredApplied::state`].
pub fn row_hash(key: &[u8], value: &[u8]) -> FactHash {
    let mut bytes = Vec::with_capacity(8 + key.len() + value.len());
    bytes.extend((key.len() as u64).to_be_bytes());
    bytes.extend_from_slice(key);
    bytes.extend_from_slice(value);
    let digest = plimsoll_domain::digest::Digest::of(&bytes);
    let (first, _) = digest.bytes().split_at(16);
    FactHash::new(u128::from_be_bytes(first.try_into().expect("it was cut to 16 bytes")))
}

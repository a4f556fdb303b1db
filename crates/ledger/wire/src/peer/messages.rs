//! The questions and answers.
//!
//! The order of the variants and fields here is the format: a new variant goes to the end.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{LedgerId, NodeId, SeatId, TenantId};
use plimsoll_ledger_domain::validation::Mark;
use plimsoll_ledger_domain::{Command, CommandBody, Sequence};
use plimsoll_wire::compact::{self, Compact};
use plimsoll_wire::peer::{Blob, FrameError, OLDEST, decode, encode};
use serde::{Deserialize, Serialize};

use super::command_list;
use super::decided::Decided;
use crate::compact_values::Ledger;
use crate::record::{
    Ballot, FormerLedger, LogEntry, LogPlace, RecordedEvent, Seats, StoredSeat, TextPart, decode_event, encode_event,
};

/// From this version of the protocol on nodes speak of the ledger.
const SCHEMA: u8 = 6;

/// A question of one node to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the node's ledger and its leader.
    Standing,
    /// Will you be of this ledger? It is being formed, and the answer binds for a while.
    Accept(#[serde(with = "compact")] LedgerId),
    /// Asks the leader to replicate its log to the asker.
    Join {
        #[serde(with = "compact")]
        ledger: LedgerId,
        #[serde(with = "compact")]
        seat: SeatId,
    },
    /// A candidate asks for a vote.
    Vote {
        to: StoredSeat,
        ballot: Ballot,
        /// The end of the candidate's log.
        last: Option<LogPlace>,
    },
    /// The leader brings entries of the log, or shows that it leads.
    Append {
        to: StoredSeat,
        /// The leader and its term.
        ballot: Ballot,
        /// The place before the entries.
        previous: Option<LogPlace>,
        entries: Vec<LogEntry>,
        /// Up to where the log is decided.
        committed: Option<LogPlace>,
    },
    /// The log begins later than the seat has it: the events up to there have to be fetched.
    CatchUp {
        to: StoredSeat,
        /// The leader and its term.
        ballot: Ballot,
        /// The state to catch up to.
        reached: Reached,
    },
    /// Asks for the next events of a tenant.
    Events {
        #[serde(with = "compact")]
        ledger: LedgerId,
        #[serde(with = "compact")]
        tenant: TenantId,
        /// The last one that is known.
        #[serde(with = "compact")]
        after: Sequence,
    },
    /// Asks for the digests of the next long texts.
    Texts {
        #[serde(with = "compact")]
        ledger: LedgerId,
        #[serde(with = "compact")]
        tenant: TenantId,
        /// The last one that was named.
        #[serde(with = "compact")]
        after: Option<Digest>,
    },
    Text {
        #[serde(with = "compact")]
        ledger: LedgerId,
        #[serde(with = "compact")]
        tenant: TenantId,
        #[serde(with = "compact")]
        text: Digest,
    },
    /// Commands that clients gave to another node. For the leader.
    Commands {
        #[serde(with = "compact")]
        ledger: LedgerId,
        #[serde(with = "command_list")]
        commands: Vec<Command>,
    },
    /// Up to where must a read have applied the log, to see all that was answered before now? For the leader.
    ReadFrom(#[serde(with = "compact")] LedgerId),
    /// Asks for the latest event number of each tenant.
    Tenants(#[serde(with = "compact")] LedgerId),
    /// A call about the lease on an attempt. For the leader.
    Lease(#[serde(with = "compact")] LedgerId, #[serde(with = "compact")] Mark, LeaseCall),
    /// Asks whether the node is fit to lead this ledger.
    MayLead(#[serde(with = "compact")] LedgerId),
    /// The leader asks its successor to start an election at once: Raft's `TimeoutNow`.
    HandOver {
        to: StoredSeat,
        /// The leader and its term.
        ballot: Ballot,
        /// The end of the leader's log, which the successor must have first.
        last: Option<LogPlace>,
    },
    /// Tells a seat that it lacks entries which it had stored: its disk was put back to an older copy.
    RolledBack(StoredSeat),
}

/// A call about a worker's lease. The caller has checked the client's right to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseCall {
    /// Renews the lease.
    Renew {
        /// Where `output` begins in the whole output of the build.
        offset: u64,
        #[serde(with = "compact")]
        output: Vec<u8>,
    },
    /// Reads the output so far.
    ReadOutput,
}

/// A summary of a ledger at an entry of its log: Raft's snapshot metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reached {
    pub place: LogPlace,
    pub seats: Seats,
    /// The log entry that set the seats.
    pub seats_by: Option<LogPlace>,
    /// The number of the latest event of each tenant.
    #[serde(with = "compact")]
    pub tenants: Vec<(TenantId, Sequence)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// To [`Question::Standing`].
    Standing {
        /// The seat of the node; `None` where it is of no ledger.
        seat: Option<StoredSeat>,
        /// The leader, as far as the node knows.
        #[serde(with = "compact")]
        leader: Option<NodeId>,
        /// The ledgers that its own went on from, the latest last.
        former: Vec<FormerLedger>,
        /// The last entry of its log.
        last: Option<LogPlace>,
        /// Up to which entry of the log it has applied all.
        applied: u64,
        /// How many events it has.
        events: u64,
        /// The digest of its state.
        digest: u128,
        /// The version of the rules by which events lead to a state.
        fold_version: u64,
    },
    /// It is so, or will be.
    Yes,
    /// It is not so, or will not be.
    No,
    /// Ask this node, if any: the one that was asked does not lead.
    Elsewhere(#[serde(with = "compact")] Option<NodeId>),
    /// To [`Question::Vote`].
    Vote {
        /// The seat's last vote.
        ballot: Ballot,
        /// Whether this candidate has its vote.
        is_granted: bool,
        /// The end of its log.
        last: Option<LogPlace>,
    },
    /// To [`Question::Append`]: the entries are on its disk, all or up to a place.
    Appended(Option<Option<LogPlace>>),
    /// To [`Question::Append`]: its log has another entry at the place before these.
    Conflict,
    /// To Raft requests: another seat was elected.
    Outvoted(Ballot),
    /// To [`Question::Texts`]. None where there are no more.
    Texts(#[serde(with = "compact")] Vec<Digest>),
    /// To [`Question::Events`]: the next ones, with the long texts that they name. None where there are no more. To [`Question::Text`]: that
    /// text, as far as it is there.
    Events {
        texts: Vec<TextPart>,
        #[serde(with = "compact")]
        events: Vec<RecordedEvent>,
    },
    /// To [`Question::Commands`]: the outcome of each.
    Decided(Vec<Decided>),
    /// To [`Question::ReadFrom`]: the index of the log.
    Index(u64),
    /// To [`Question::Tenants`]: the number of the latest event of each.
    Tenants(#[serde(with = "compact")] Vec<(TenantId, Sequence)>),
    /// To [`Question::Lease`]: the output of the build; empty for a renewal.
    Output(#[serde(with = "compact")] Vec<u8>),
}

/// An answer carries an event as its whole record, with the record's own format and schema.
impl Compact<Ledger> for RecordedEvent {
    type Packed = Blob;

    fn pack(&self) -> Blob {
        Blob(encode_event(self))
    }

    fn unpack<E: serde::de::Error>(Blob(record): Blob) -> Result<Self, E> {
        decode_event(&record).map_err(E::custom)
    }
}

pub fn encode_question(question: &Question) -> Vec<u8> {
    encode(SCHEMA, question)
}

/// Reads a question, given without the length of its frame.
pub fn decode_question(frame: &[u8]) -> Result<Question, FrameError> {
    decode(SCHEMA, frame)
}

pub fn encode_answer(answer: &Answer) -> Vec<u8> {
    encode(SCHEMA, answer)
}

/// Reads an answer, given without the length of its frame.
pub fn decode_answer(frame: &[u8]) -> Result<Answer, FrameError> {
    decode(SCHEMA, frame)
}

/// The version of the protocol from which on nodes know a command, and the events that it may lead to.
///
/// A node that meets an unknown event stops following the ledger. So a command is refused as long as any member speaks older versions only.
/// All spoken versions know all of today's commands.
pub const fn known_since(_: &CommandBody) -> u16 {
    OLDEST
}

//! The ledger's stored records.
//!
//! - An *event* has its payload as canonical CBOR ([`crate::canonical`]): clients read these bytes too, and its digest names them.
//! - A *row* is one of the state. It can be made again from the events.
//! - The *log* of the consensus says who led, who votes, and what has happened.
//! - An *entry* of the log brings events, or a part of a long text that the events after it name.

mod entry;
mod environments;
mod event;
pub(crate) mod form;
mod log;
mod payload;
mod row;
pub(crate) mod validation;

use std::borrow::Cow;

use plimsoll_domain::ledger::{Actor, CommandId, Digest, IdempotencyKey};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::RecordError;

pub use entry::{Entry, TextPart, decode_entry, encode_entry};
pub use event::{RecordedEvent, decode_event, encode_event};
pub use log::{
    Ballot, FormerLedger, LogBody, LogEntry, LogPlace, Seats, StoredApplied, StoredSeat, decode_applied, decode_ballot,
    decode_former, decode_log_entry, decode_log_place, decode_seat, encode_applied, encode_ballot, encode_former,
    encode_log_entry, encode_log_place, encode_seat, row_hash,
};
pub(crate) use log::{BallotV1, FormerV1, LogEntryV1, PlaceV1, SeatsV1};
pub use payload::{EventError, EventKind, PACKAGE_FINALIZED, QUEUE_SUBJECT};
pub use row::{decode_row, encode_row};

const SCHEMA: u8 = 1;

/// Borrowed when it is written, owned when it was read.
type TextV1<'a> = Cow<'a, str>;

#[derive(Serialize, Deserialize)]
enum CommandIdV1<'a> {
    Given(TextV1<'a>),
    Drawn(u128),
}

impl<'a> From<&'a CommandId> for CommandIdV1<'a> {
    fn from(id: &'a CommandId) -> Self {
        match id {
            CommandId::Given(key) => Self::Given(Cow::Borrowed(key.as_str())),
            CommandId::Drawn(number) => Self::Drawn(*number),
        }
    }
}

impl TryFrom<CommandIdV1<'_>> for CommandId {
    type Error = RecordError;

    fn try_from(id: CommandIdV1<'_>) -> Result<Self, RecordError> {
        Ok(match id {
            CommandIdV1::Given(key) => Self::Given(IdempotencyKey::parse(key.into_owned())?),
            CommandIdV1::Drawn(number) => Self::Drawn(number),
        })
    }
}

#[derive(Serialize, Deserialize)]
struct OriginV1<'a> {
    actor: TextV1<'a>,
    command: CommandIdV1<'a>,
    command_digest: u128,
    created_at: u64,
}

impl<'a> From<&'a plimsoll_domain::ledger::Origin> for OriginV1<'a> {
    fn from(origin: &'a plimsoll_domain::ledger::Origin) -> Self {
        Self {
            actor: Cow::Borrowed(origin.actor.as_str()),
            command: (&origin.command).into(),
            command_digest: origin.command_digest,
            created_at: origin.created_at.get(),
        }
    }
}

impl TryFrom<OriginV1<'_>> for plimsoll_domain::ledger::Origin {
    type Error = RecordError;

    fn try_from(origin: OriginV1<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            actor: Actor::parse(origin.actor.into_owned())?,
            command: origin.command.try_into()?,
            command_digest: origin.command_digest,
            created_at: UnixNanos::new(origin.created_at),
        })
    }
}

#[derive(Serialize, Deserialize)]
struct DigestV1([u8; 32]);

impl From<Digest> for DigestV1 {
    fn from(digest: Digest) -> Self {
        Self(*digest.bytes())
    }
}

impl From<DigestV1> for Digest {
    fn from(DigestV1(bytes): DigestV1) -> Self {
        Self::new(bytes)
    }
}

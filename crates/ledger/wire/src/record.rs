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

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::Actor;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::{CommandId, IdempotencyKey, Origin};
use plimsoll_wire::compact;
use serde::{Deserialize, Serialize};

pub use entry::{Entry, TextPart, decode_entry, encode_entry};
pub use event::{RecordedEvent, decode_event, encode_event};
pub use log::{
    Ballot, FormerLedger, LogBody, LogEntry, LogPlace, Seats, StoredApplied, StoredSeat, decode_applied, decode_ballot,
    decode_former, decode_log_entry, decode_log_place, decode_seat, encode_applied, encode_ballot, encode_former,
    encode_log_entry, encode_log_place, encode_seat, row_hash,
};
pub use payload::{EventError, EventKind, PACKAGE_FINALIZED, QUEUE_SUBJECT};
pub use row::{decode_row, encode_row};

const SCHEMA: u8 = 1;

/// Borrowed when it is written, owned when it was read.
type TextV1<'a> = Cow<'a, str>;

#[derive(Serialize, Deserialize)]
#[serde(remote = "CommandId")]
pub(crate) enum CommandIdV1 {
    Given(#[serde(with = "compact")] IdempotencyKey),
    Drawn(u128),
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Origin")]
struct OriginV1 {
    #[serde(with = "compact")]
    actor: Actor,
    #[serde(with = "CommandIdV1")]
    command: CommandId,
    command_digest: u128,
    #[serde(with = "compact")]
    created_at: UnixNanos,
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

//! The payloads of log entries, without Raft's metadata.

use std::borrow::Cow;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::Digest;
use serde::{Deserialize, Serialize};

use super::event::{EventV1, RecordedEvent};
use super::{DigestV1, SCHEMA, TextV1};
use crate::peer::Blob;
use crate::record::{RecordError, decode, encode};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// Events of tenants, in their order.
    Events(Vec<(TenantId, RecordedEvent)>),
    /// A part of a text that is too long for an event. The event that names the text comes after all of its parts.
    Text(TextPart),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextPart {
    pub tenant: TenantId,
    pub text: Digest,
    /// Where in the text it begins.
    pub offset: u64,
    /// Its bytes. They may end within a character.
    pub bytes: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
enum EntryV1<'a> {
    Events(Vec<(TextV1<'a>, EventV1<'a>)>),
    Text { tenant: TextV1<'a>, text: DigestV1, offset: u64, bytes: Blob },
}

pub fn encode_entry(entry: &Entry) -> Vec<u8> {
    let entry = match entry {
        Entry::Events(events) => {
            let events = events.iter().map(|(tenant, event)| (Cow::Borrowed(tenant.as_str()), event.into()));
            EntryV1::Events(events.collect())
        }
        Entry::Text(part) => EntryV1::Text {
            tenant: Cow::Borrowed(part.tenant.as_str()),
            text: part.text.into(),
            offset: part.offset,
            bytes: Blob(part.bytes.clone()),
        },
    };
    encode(SCHEMA, &entry)
}

pub fn decode_entry(value: &[u8]) -> Result<Entry, RecordError> {
    Ok(match decode::<EntryV1<'_>>(SCHEMA, value)? {
        EntryV1::Events(events) => {
            let event = |(tenant, event): (TextV1<'_>, EventV1<'_>)| {
                Ok((TenantId::parse(tenant.into_owned())?, event.try_into()?))
            };
            Entry::Events(events.into_iter().map(event).collect::<Result<_, RecordError>>()?)
        }
        EntryV1::Text { tenant, text, offset, bytes } => {
            let tenant = TenantId::parse(tenant.into_owned())?;
            Entry::Text(TextPart { tenant, text: text.into(), offset, bytes: bytes.0 })
        }
    })
}

//! The payloads of log entries, without Raft's metadata.

use std::borrow::Cow;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_wire::compact;
use plimsoll_wire::record::{RecordError, decode, encode};
use serde::{Deserialize, Serialize};

use super::SCHEMA;
use super::event::RecordedEvent;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// Events of tenants, in their order.
    Events(Vec<(TenantId, RecordedEvent)>),
    /// A part of a text that is too long for an event. The event that names the text comes after all of its parts.
    Text(TextPart),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextPart {
    #[serde(with = "compact")]
    pub tenant: TenantId,
    #[serde(with = "compact")]
    pub text: Digest,
    /// Where in the text it begins.
    pub offset: u64,
    /// Its bytes. They may end within a character.
    #[serde(with = "compact")]
    pub bytes: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
enum EntryV1<'a> {
    Events(Vec<TenantEventV1<'a>>),
    Text(Cow<'a, TextPart>),
}

#[derive(Serialize, Deserialize)]
struct TenantEventV1<'a>(#[serde(with = "compact")] TenantId, Cow<'a, RecordedEvent>);

pub fn encode_entry(entry: &Entry) -> Vec<u8> {
    let entry = match entry {
        Entry::Events(events) => {
            let events = events.iter().map(|(tenant, event)| TenantEventV1(tenant.clone(), Cow::Borrowed(event)));
            EntryV1::Events(events.collect())
        }
        Entry::Text(part) => EntryV1::Text(Cow::Borrowed(part)),
    };
    encode(SCHEMA, &entry)
}

pub fn decode_entry(value: &[u8]) -> Result<Entry, RecordError> {
    Ok(match decode(SCHEMA, value)? {
        EntryV1::Events(events) => {
            Entry::Events(events.into_iter().map(|TenantEventV1(tenant, event)| (tenant, event.into_owned())).collect())
        }
        EntryV1::Text(part) => Entry::Text(part.into_owned()),
    })
}

//! Events, as they are kept and sent.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::Region;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::{Event, EventBody, Origin, Sequence, Text, packages};
use plimsoll_wire::compact;
use plimsoll_wire::record::{RecordError, decode, encode};
use serde::{Deserialize, Serialize};

use super::payload::{self, EventError, EventKind};
use super::{OriginV1, SCHEMA};
use crate::canonical::Value;

/// The optional field of a payload that names the region in which the command was accepted. Readers of all versions ignore fields that they
/// do not know, so it needs no new type or format.
const REGION: &str = "region";

/// An event with its payload as bytes: one of a newer version is kept and passed on too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedEvent {
    /// Its number among those of its tenant.
    #[serde(with = "compact")]
    pub sequence: Sequence,
    #[serde(with = "OriginV1")]
    pub origin: Origin,
    pub kind: EventKind,
    #[serde(with = "compact")]
    pub payload_digest: Digest,
    /// The payload, as canonical CBOR.
    #[serde(with = "compact")]
    pub payload: Vec<u8>,
}

/// The fields of payloads that say when something has happened, by a clock of the cluster.
const TIME_FIELDS: [&str; 11] = [
    "accepted_at",
    "admitted_at",
    "at",
    "created_at",
    "deployed_at",
    "ended_at",
    "recorded_at",
    "since",
    "started_at",
    "state_since",
    "taken_at",
];

fn change_times(value: &mut Value, change: &mut dyn FnMut(UnixNanos) -> UnixNanos) {
    match value {
        Value::List(items) => items.iter_mut().for_each(|item| change_times(item, change)),
        Value::Map(fields) => {
            for (name, field) in fields {
                if let Value::Text(text) = field
                    && TIME_FIELDS.contains(&name.as_str())
                    && let Some(time) = UnixNanos::parse(text)
                {
                    *text = change(time).to_text();
                }
                change_times(field, change);
            }
        }
        Value::Boolean(_) | Value::Integer(_) | Value::Text(_) => {}
    }
}

impl From<&Event> for RecordedEvent {
    fn from(event: &Event) -> Self {
        Self::new(event, None)
    }
}

impl RecordedEvent {
    /// Records an event with the region in which its command was accepted. The payload of a finalized package is its manifest, and has no
    /// region.
    pub fn new(event: &Event, region: Option<&Region>) -> Self {
        let (kind, mut payload) = payload::write(&event.body);
        let is_manifest = matches!(event.body, EventBody::Packages(packages::Event::Finalized { .. }));
        if let (Value::Map(fields), Some(region), false) = (&mut payload, region, is_manifest) {
            fields.insert(REGION.to_owned(), Value::Text(region.to_string()));
        }
        let payload = payload.to_cbor();
        let payload_digest = Digest::of(&payload);
        Self { sequence: event.sequence, origin: event.origin.clone(), kind, payload_digest, payload }
    }

    /// The region in which its command was accepted, if that was recorded.
    pub fn region(&self) -> Option<Region> {
        let Value::Map(mut fields) = Value::from_cbor(&self.payload).ok()? else { return None };
        let Value::Text(region) = fields.remove(REGION)? else { return None };
        Region::parse(region).ok()
    }

    /// Replaces each time that a clock of the cluster has given it. Times of git and of forges stay, and so do all in the payloads of
    /// packages, whose manifests have digests.
    pub fn change_times(&mut self, change: &mut dyn FnMut(UnixNanos) -> UnixNanos) -> Result<(), EventError> {
        let is_of_package = matches!(self.event()?.body, EventBody::Packages(_));
        self.origin.created_at = change(self.origin.created_at);
        if let (Ok(mut payload), false) = (Value::from_cbor(&self.payload), is_of_package) {
            change_times(&mut payload, change);
            self.payload = payload.to_cbor();
            self.payload_digest = Digest::of(&self.payload);
        }
        Ok(())
    }

    /// The long text that it names, if it names one. Most events are not read for that.
    pub fn text_apart(&self) -> Option<Digest> {
        let is_named =
            self.payload.windows(payload::TEXT_APART.len()).any(|part| part == payload::TEXT_APART.as_bytes());
        if !is_named {
            return None;
        }
        match self.event().ok()?.text()? {
            Text::Apart { digest, .. } => Some(*digest),
            Text::Within(_) => None,
        }
    }

    /// The payload.
    ///
    /// # Errors
    /// [`EventError::UnknownType`] for one of a newer version.
    pub fn event(&self) -> Result<Event, EventError> {
        let body = payload::read(self)?;
        Ok(Event { sequence: self.sequence, origin: self.origin.clone(), body })
    }
}

pub fn encode_event(event: &RecordedEvent) -> Vec<u8> {
    encode(SCHEMA, event)
}

pub fn decode_event(value: &[u8]) -> Result<RecordedEvent, RecordError> {
    decode(SCHEMA, value)
}

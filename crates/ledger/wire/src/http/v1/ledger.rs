//! The ledger itself: its events, and its check.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Events of the tenant, in order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EventPage {
    /// The ledger to which the events belong: 16 hex digits.
    pub ledger: String,
    /// The events.
    pub events: Vec<LedgerEvent>,
    /// The `since` for the next request.
    pub next_since: u64,
    /// Whether this page has the latest event.
    pub caught_up: bool,
}

/// A change of one subject.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LedgerEvent {
    /// Its number among the events of the tenant: 1, 2, 3, without gaps.
    #[schema(minimum = 1)]
    pub sequence: u64,
    /// The time of the event, never earlier than that of the event before it.
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The type of the event, with its version.
    #[schema(example = "v1.directive.written")]
    pub event_type: String,
    /// The kind of the subject.
    #[schema(example = "directive")]
    pub subject_kind: String,
    /// The id of the subject.
    #[schema(example = "login")]
    pub subject_id: String,
    /// The author: the name of the API token in the configuration.
    pub actor: String,
    /// The details, which depend on the type.
    #[schema(value_type = Object)]
    pub payload: serde_json::Value,
    /// `blake3:` and the digest of the payload as canonical CBOR (RFC 8949, section 4.2.1).
    pub payload_digest: String,
}

/// The result of a check of the ledger on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LedgerVerification {
    /// Whether the two digests are equal.
    pub is_sound: bool,
    /// The number of events, of all tenants.
    pub events: u64,
    /// The digest of the stored state.
    pub digest: String,
    /// The digest of the state after a replay of all events.
    pub folded_digest: String,
}

/// A new ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LedgerFormed {
    /// Its id: 16 hex digits.
    pub id: String,
}

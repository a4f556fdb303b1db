//! The ledger itself: its events, and how it is.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::{LedgerState, typed_fields};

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

/// The ledger, as a node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LedgerStatus {
    /// The id of the ledger; `null` if there is none.
    #[schema(required = true)]
    pub id: Option<String>,
    /// A different ledger that another member has: the two stay separate. Normally omitted.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub other_id: Option<String>,
    /// `none`, `forming`, `ready`, `no_majority`, `upgrade_needed`, `failed` or `apart`.
    #[schema(value_type = LedgerState)]
    pub state: String,
    /// The leader, if there is one.
    #[schema(required = true)]
    pub leader: Option<String>,
    /// The voters: 1 or 3 nodes.
    pub voters: Vec<String>,
    /// The voters that are not connected to this node, or take no part in the ledger. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent_voters: Vec<String>,
    /// The number of events on this node, of all tenants.
    pub applied: u64,
    /// The tenants whose pull requests this node polls while it is the leader. Empty if it has no GitHub token.
    #[serde(default)]
    pub github_tenants: Vec<String>,
    /// A hash of the resulting state: equal on two nodes that have applied the same events.
    pub digest: String,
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

typed_fields! {
    LedgerStatus.state: LedgerState;
}

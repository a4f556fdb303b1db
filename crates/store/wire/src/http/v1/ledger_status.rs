//! The parts of a node's status that describe its ledger.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::{LedgerState, SourceKind};
use crate::typed_fields;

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

/// How a source has delivered to one node since its start. Only the leader of the ledger polls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourceStatus {
    /// Its tenant.
    pub tenant: String,
    /// `webhook`, `poll`, `version_url` or `announcer`.
    #[schema(value_type = SourceKind)]
    pub kind: String,
    /// The forge, the repository or the environment.
    pub name: String,
    /// When it last delivered; `null` if it has not.
    #[schema(required = true)]
    pub delivered_at: Option<String>,
    /// Why it has failed since.
    #[schema(required = true)]
    pub error: Option<String>,
}

/// The reports that a node has accepted without a quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BacklogStatus {
    /// How many wait on its disk.
    pub reports: u64,
    /// When the oldest of them has arrived.
    #[schema(required = true)]
    pub oldest_at: Option<String>,
    /// Why they wait.
    #[schema(required = true)]
    pub error: Option<String>,
    /// How many the ledger has refused later, since the node's start.
    pub refused: u64,
    /// The latest of those, with the reason.
    #[schema(required = true)]
    pub last_refusal: Option<String>,
}

typed_fields! {
    LedgerStatus.state: LedgerState;
    SourceStatus.kind: SourceKind;
}

//! The JSON of the reads that give an overview of a tenant. Times are RFC 3339. Kinds and states are texts, and may get new values.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::{ActivityKind, ActivityState, LedgerState, MemberState};
use super::{Conflict, LostDecision};
use crate::typed_fields;

/// A node, and how current its data is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeList {
    /// The id of this node.
    pub node_id: String,
    /// Its region.
    pub region: String,
    /// The time by its clock.
    #[schema(format = DateTime)]
    pub time: String,
    /// Why it refuses transitions, as the name of a problem: `disk-full`, `clock-fenced`, `not-ready` and so on. `null` if it accepts them.
    #[schema(required = true)]
    pub refusal: Option<String>,
    /// `none`, `forming`, `ready`, `no_majority`, `upgrade_needed`, `failed` or `apart`; `null` if the node does not take part.
    #[schema(value_type = Option<LedgerState>, required = true)]
    pub ledger_state: Option<String>,
    /// Changes of the ledger that are older than this many milliseconds are here; `null` if the node cannot tell.
    #[schema(required = true)]
    pub ledger_staleness_ms: Option<u64>,
    /// The time between two heartbeats, in milliseconds. The lag of a healthy member is up to three times this. Absent for a single node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub heartbeat_ms: Option<u64>,
    /// The other members.
    pub members: Vec<NodeSummary>,
}

/// Another member, as a node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeSummary {
    /// Its id, which is also the end of the timestamps that it gives.
    pub node_id: String,
    /// Its region.
    pub region: String,
    /// `alive`, `suspect` or `down`, according to the failure detector; `gone` if it has left or was removed.
    #[schema(value_type = MemberState)]
    pub state: String,
    /// Its address for clients: host and port. `null` for a request without an API token.
    #[schema(required = true)]
    pub http: Option<String>,
    /// All data that it had this many milliseconds ago has arrived here; `null` if nothing is known since the start.
    #[schema(required = true)]
    pub lag_ms: Option<u64>,
    /// The time of its last message; `null` if there was none since the start.
    #[schema(required = true, format = DateTime)]
    pub last_seen: Option<String>,
    /// For how many milliseconds it has not answered. Absent below two seconds. Without `probe`, it appears only once the connection is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub silent_ms: Option<u64>,
}

/// The latest changes of a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ActivityList {
    /// The changes, newest first.
    pub items: Vec<Activity>,
}

/// One change of an artifact, or of the ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Activity {
    /// `artifact`, `retirement` (of an artifact), `directive`, `pull_request`, `commit`, `validation`, `package` or `environment`.
    #[schema(value_type = ActivityKind)]
    pub kind: String,
    /// The artifact, the directive, the URL of the pull request, the queue of the commit or validation, the package, or the environment.
    pub name: String,
    /// By kind. `artifact`: its status. `retirement`: `retired`. `directive`: `written`, `frozen` or `retired`. `pull_request`: `open`, `closed` or `merged`.
    /// `commit`: `pushed`. `validation`: `green` or `red`. `package`: `finalized`. `environment`: `deployed`.
    #[schema(value_type = ActivityState)]
    pub state: String,
    /// When it happened.
    #[schema(format = DateTime)]
    pub at: String,
    /// The region in which it was accepted, if that is known.
    #[schema(required = true)]
    pub region: Option<String>,
    /// The title of the artifact, directive or commit, or the subject of the package or deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// The revision that was frozen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The commit that became the head of the branch, or that was validated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The package that was finalized or deployed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_id: Option<String>,
    /// The URL of a resolved ref in the artifact's transition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pr_url: Option<String>,
    /// Present, and `true`, if the artifact's transition only linked a ref. The artifact had its status before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub linked: bool,
    /// The name of the API token that posted the artifact's transition, or deleted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

/// A page of the artifacts that have conflicts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConflictList {
    /// The artifacts of this page, the one with the newest conflict first. A page can have fewer than `limit` items, or none, and still
    /// have a next one.
    pub items: Vec<ArtifactConflicts>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// An artifact with its conflicts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ArtifactConflicts {
    /// The artifact.
    pub artifact_id: String,
    /// Its refs that were resolved twice, and its transition ids that were used twice. It is empty if there are only lost decisions.
    pub conflicts: Vec<Conflict>,
    /// The decisions that are lost and not settled yet: at most 8, the latest first. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub lost: Vec<LostDecision>,
    /// Present, and `true`, if the artifact is deleted: the deletion has won over the decisions in `lost`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleted: bool,
}

/// Names that a list can be filtered by.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NameList {
    /// At most 1,000 names, sorted by their bytes.
    pub items: Vec<String>,
}

typed_fields! {
    NodeList.ledger_state: Option<LedgerState>;
    NodeSummary.state: MemberState;
    Activity.kind: ActivityKind;
}

impl Activity {
    /// The field `state` as an enum. The status of an artifact is a user's text, and so [`ActivityState::Other`].
    #[must_use]
    pub fn state(&self) -> ActivityState {
        if self.kind() == ActivityKind::Artifact { ActivityState::Other } else { ActivityState::of(&self.state) }
    }
}

//! The JSON of `GET /cluster`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ledger_status::{BacklogStatus, LedgerStatus, SourceStatus};
use super::states::{MemberState, NodeState};
use crate::typed_fields;

/// A node, and its cluster as the node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterStatus {
    /// The id of this node.
    pub node_id: String,
    /// Its region.
    pub region: String,
    /// The state of the node: `starting`, `catching_up`, `ready`, `clock_fenced`, `read_only` or `leaving`.
    #[schema(value_type = NodeState)]
    pub state: String,
    /// The number of writes on this node: transitions and tombstones of all tenants.
    pub facts: u64,
    /// A hash of all writes: two nodes have the same data if and only if their hashes are equal.
    pub digest: String,
    /// The name of the cluster; `null` for a single node.
    #[schema(required = true)]
    pub cluster: Option<String>,
    /// The id of the cluster, which tells clusters with the same name apart: 16 hex digits, the same on all members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// A problem between this node and the others, in words, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// A setting that would make this node faster, in words, if there is one. The node works correctly without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
    /// Present if this node of `plimsoll dev` is cut off from the others.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
    /// Its address for other nodes; `null` for a single node.
    #[schema(required = true)]
    pub peer: Option<String>,
    /// The version of its software, with the commit if the build knows it: `1.2.3+8ca6af44`.
    pub version: String,
    /// The state of the ledger on this node; omitted if the node does not take part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger: Option<LedgerStatus>,
    /// The other members. Those that have left or were removed are last.
    pub members: Vec<ClusterMember>,
    /// The webhooks, forges and URLs from which this node gets reports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<SourceStatus>,
    /// The reports that this node has accepted without a quorum. Absent if none waits, and none was refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<BacklogStatus>,
    /// The issuers of short-lived tokens that have a rule for the caller's tenant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub issuers: Vec<IssuerStatus>,
    /// The reasons for which this node has refused a token within the last hour.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_tokens: Vec<RefusedTokens>,
    /// The seeds that this node has not reached since its start, and that are not the address of a member.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable_seeds: Vec<UnreachableSeed>,
    /// At least this many files of packages have fewer copies on living members than `blob_copies`.
    #[serde(default)]
    pub files_short_of_copies: u64,
    /// How far this node can be downgraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_release: Option<OldestRelease>,
}

/// The oldest release that can read the data of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OldestRelease {
    /// Its version.
    #[schema(example = "0.2.0")]
    pub version: String,
}

impl ClusterStatus {
    /// This node, and then the other members.
    pub fn names(&self) -> impl Iterator<Item = MemberName> {
        let here = MemberName { node_id: self.node_id.clone(), region: self.region.clone() };
        std::iter::once(here).chain(self.members.iter().map(ClusterMember::name))
    }
}

/// A seed that a node has not reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnreachableSeed {
    /// Its host and port.
    pub address: String,
    /// Why the last attempt has failed.
    pub reason: String,
}

/// Identifies a member. People see it as `tokyo (d2aaf198)`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MemberName {
    /// The id of the member.
    pub node_id: String,
    /// Its region.
    pub region: String,
}

impl std::fmt::Display for MemberName {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} ({:.8})", self.region, self.node_id)
    }
}

/// A cluster that is formed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterFormed {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The id of its ledger; `null` if the members run only projections.
    #[schema(required = true)]
    pub ledger_id: Option<String>,
    /// Whether an earlier request had formed it.
    pub was_formed: bool,
    /// All members, including this node.
    pub members: Vec<MemberName>,
}

/// An issuer of short-lived tokens, as a node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IssuerStatus {
    /// The claim `iss` of its tokens.
    pub url: String,
    /// The number of its keys with which the node can check tokens.
    pub keys: u64,
    /// Why the last fetch has failed, or has brought no usable key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
}

/// The tokens that a node has refused for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedTokens {
    /// The label in `plimsoll_tokens_refused_total`.
    #[schema(example = "audience")]
    pub reason: String,
    /// The number of requests since the node has started.
    pub count: u64,
    /// The time of the last request, RFC 3339.
    pub last_at: String,
    /// What was wrong with its token. Show it as text.
    pub last_cause: String,
}

/// A member, as another node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterMember {
    /// The id of the member.
    pub node_id: String,
    /// Its region.
    pub region: String,
    /// `alive`, `suspect` or `down`, according to the failure detector; `gone` if it has left or was removed.
    #[schema(value_type = MemberState)]
    pub state: String,
    /// Its address for clients: host and port.
    pub http: String,
    /// Its address for other nodes: host and port.
    pub peer: String,
    /// The version of its software, with the commit if the build knows it: `1.2.3+8ca6af44`.
    pub version: String,
    /// Whether this node is connected to it.
    pub connected: bool,
    /// For how many milliseconds it has not answered. Absent below two seconds. Without `probe`, it appears only once the connection is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub silent_ms: Option<u64>,
    /// The number of its changes that have not arrived here yet; `null` if it has not reported how many it has.
    #[schema(required = true)]
    pub lag_facts: Option<u64>,
    /// All data that it had this number of milliseconds ago has arrived here; `null` if nothing is known since the start.
    #[schema(required = true)]
    pub lag_ms: Option<u64>,
    /// How far its clock is ahead of this node's, in milliseconds; `null` if not measured yet.
    #[schema(required = true)]
    pub clock_offset_ms: Option<i64>,
    /// The time of its last message, RFC 3339; `null` if there was none since the start.
    #[schema(required = true)]
    pub last_seen: Option<String>,
    /// The number of its writes, from its last report.
    #[schema(required = true)]
    pub facts: Option<u64>,
    /// A hash of all of its writes, from its last report.
    #[schema(required = true)]
    pub digest: Option<String>,
    /// A problem with this member, if there is one.
    #[schema(required = true)]
    pub trouble: Option<String>,
    /// The settings that must be equal on all members, and in which it differs from this node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub different_settings: Vec<String>,
    /// The settings that it could not reload, so that it still uses their previous values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_reloads: Vec<String>,
}

impl ClusterMember {
    /// Its name for people.
    #[must_use]
    pub fn name(&self) -> MemberName {
        MemberName { node_id: self.node_id.clone(), region: self.region.clone() }
    }

    /// What is wrong with its settings. Each text follows its name in a sentence.
    #[must_use]
    pub fn problems_of_settings(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if !self.different_settings.is_empty() {
            problems.push(format!("differs from this node in these settings: {}", self.different_settings.join(", ")));
        }
        if !self.failed_reloads.is_empty() {
            let settings = self.failed_reloads.join(", ");
            problems.push(format!("has failed to reload {settings}, and still uses the previous value: see its log"));
        }
        problems
    }
}

typed_fields! {
    ClusterStatus.state: NodeState;
    ClusterMember.state: MemberState;
}

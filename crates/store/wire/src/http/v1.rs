//! Version 1 of the HTTP API's JSON.
//!
//! Field rules (lengths, characters, ranges) belong to `domain` and are checked when a [`NewTransition`] becomes a
//! [`Transition`](plimsoll_domain::projection::Transition); the types here fix names, shapes and what is unknown.

mod attributes;
mod backup;
mod cluster;
mod compaction;
mod freshness;
mod ledger_status;
mod listing;
mod overview;
mod produced_ref;
mod states;
mod tokens;
mod transitions;
mod writes;

use std::collections::BTreeMap;

use plimsoll_domain::projection::{RefDraft, RefKey, Resolution};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::typed_fields;
use attributes::AttributeValue;
pub use attributes::{Attributes, IntoAttribute, RefName};
pub use backup::{BackupCompleted, BackupFile, BackupFileList, BackupPoint, BackupTenant};
pub use cluster::{
    ClusterFormed, ClusterMember, ClusterStatus, IssuerStatus, MemberName, OldestRelease, RefusedTokens,
    UnreachableSeed,
};
pub use compaction::{ClusterCompaction, MemberCompaction};
pub use freshness::{FeedHeartbeat, Freshness};
pub use ledger_status::{BacklogStatus, LedgerStatus, SourceStatus};
pub use listing::{
    AttributeNames, AttributeValues, FilterWarning, NameCount, ProjectionPage, ProjectionSummary, StatusGroup,
    StatusGroups, ValueCount,
};
pub use overview::{Activity, ActivityList, ArtifactConflicts, ConflictList, NameList, NodeList, NodeSummary};
#[doc(hidden)]
pub use states::open_schema;
pub use states::{
    ActivityKind, ActivityState, CompactionState, FreshnessState, LedgerState, MemberState, NodeState, RefKind,
    RefReason, RemainderReason, SourceKind, TokenSource, TokenState, UndeleteOutcome,
};
pub use tokens::{ApiToken, CreatedToken, NewToken, RevokedToken, Rights, TokenPage};
pub use transitions::{
    ArtifactVersion, DeleteRequest, Deletions, HistoryEntry, HistoryPage, NewTransition, Retirement, RetirementPage,
    UndeleteRequest, Undeleted,
};
pub use writes::{
    Amendment, Amendments, EraseRequest, FieldChange, LoggedWrite, Remainder, RepairExample, RepairStep, UndoRequest,
    UnknownPast, WriteFeedPage, WritePage, WriteSelection,
};

/// A pull request or issue that a transition opens in `target_repo`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum ProducedRef {
    /// It is being opened, and has only a key so far.
    Pending {
        /// The repository: 1 to 256 bytes, no control characters.
        #[schema(min_length = 1, max_length = 256, example = "acme/web")]
        target_repo: String,
        /// The key of the ref within the artifact and the repository: 1 to 256 bytes, no control characters.
        #[schema(min_length = 1, max_length = 256, example = "k-1")]
        idempotency_key: String,
    },
    /// It exists on the forge, such as GitHub, and has a number.
    Resolved {
        /// The same repository as in the pending form.
        #[schema(min_length = 1, max_length = 256, example = "acme/api")]
        target_repo: String,
        /// The same key as in the pending form.
        #[schema(min_length = 1, max_length = 256, example = "k-0")]
        idempotency_key: String,
        /// Its number on the forge: 1 to 2^53 - 1.
        #[schema(minimum = 1, maximum = 9_007_199_254_740_991_i64, example = 96)]
        number: u64,
        /// Its URL on the forge: 1 to 2,048 bytes, no control characters.
        #[schema(min_length = 1, max_length = 2048, example = "https://forge.example/acme/api/pull/96")]
        url: String,
        /// The time at which the forge created it: RFC 3339.
        #[schema(format = DateTime, min_length = 20, max_length = 64, example = "2026-04-22T18:04:11Z")]
        created_at: String,
    },
}

/// The result of an accepted or repeated transition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Accepted {
    /// The artifact.
    pub artifact_id: String,
    /// The transition.
    pub transition_id: String,
    /// The current version of the artifact.
    pub committed_version: String,
    /// The time of this version.
    pub updated_at: String,
    /// Present, and `true`, if on this node another transition gives the status, or a deletion hides this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub superseded: bool,
    /// Present, and `true`, if the transition is a repeat of one that was undone. It stays undone until `redo` brings it back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undone: bool,
    /// Present, and `true`, if a purge has left only the id of this transition. The post has stored nothing, whatever its content, and
    /// `redo` cannot bring the transition back. Post it with a new id.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub purged: bool,
}

/// The version of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Cursor {
    /// The artifact.
    pub artifact_id: String,
    /// The version: it changes whenever the artifact does.
    pub committed_version: String,
    /// The time of the version.
    pub updated_at: String,
}

/// An artifact with its status and refs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Projection {
    /// The artifact.
    pub artifact_id: String,
    /// Its status.
    pub status: String,
    /// The transition that set the status.
    pub transition_id: String,
    /// When that transition happened, if a writer gave a time before its first acceptance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub occurred_at: Option<String>,
    /// Since when it has this status: the time of the first transition in a row that gave it, or the latest `since` that one of them has.
    #[schema(format = DateTime)]
    pub since: String,
    /// Its title, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The address of its document, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// All current attributes. Absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, AttributeValue>)]
    pub attributes: Attributes,
    /// Its refs, in the form in which they were posted, sorted by `target_repo` and `idempotency_key`.
    pub produced_refs: Vec<ProducedRef>,
    /// The refs that no longer count for `where`. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_refs: Vec<RefName>,
    /// The decisions that are lost and not settled yet: at most 8, the latest first. Absent if there are none, and with `as_of`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub lost: Vec<LostDecision>,
    /// The version of the artifact.
    pub committed_version: String,
    /// The time of the version.
    pub updated_at: String,
}

/// A transition, with the time of its first acceptance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Said {
    /// The transition.
    pub transition_id: String,
    /// The time and the node of its first acceptance.
    pub stamp: String,
    /// When it happened, if a writer gave a time before its first acceptance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub occurred_at: Option<String>,
    /// The name of the API token that first posted it. Absent if none was recorded, and for readers without an API token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

/// A status or a deletion that a node accepted, and that lost to a decision which was made without knowledge of it.
///
/// The next status or deletion that is accepted with knowledge of it settles the conflict. Post the winning status again to keep that, or
/// post the lost one to bring it back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostDecision {
    /// The transition. Absent for a deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub transition_id: Option<String>,
    /// The status that it set. Absent for a deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "approved")]
    pub status: Option<String>,
    /// Present, and `true`, if the decision was to delete the artifact.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleted: bool,
    /// The name of the API token that first sent it. Absent if none was recorded, and for readers without an API token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub author: Option<String>,
    /// When it happened: the time that its writer gave, or else the time of its first acceptance.
    #[schema(format = DateTime)]
    pub occurred_at: String,
    /// The time and the node of its first acceptance.
    pub stamp: String,
}

/// Two writes that nodes accepted independently, and of which only one can count.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Conflict {
    /// A ref was resolved in two ways: the later one counts (rule 3 of the merge).
    ResolvedTwice {
        /// The value that counts.
        stands: ProducedRef,
        /// The transition with the value that counts.
        stands_by: Said,
        /// The discarded value.
        lost: ProducedRef,
        /// The transition with the discarded value.
        lost_by: Said,
    },
    /// A transition id was used with two contents: the earlier one counts (rule 6). This node received both.
    IdUsedTwice {
        /// The discarded content. For a callback, `status` is `(callback)`.
        lost: NewTransition,
        /// The transition with the value that counts.
        lost_by: Said,
    },
}

/// The conflicts of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Conflicts {
    /// Conflicts in the newest 10,000 transitions, and at most 16 transition ids that were used twice, the first that this node received.
    pub items: Vec<Conflict>,
    /// The decisions that are lost and not settled yet: at most 8, the latest first. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub lost: Vec<LostDecision>,
}

/// The reasons for the status and refs of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    /// The artifact.
    pub artifact_id: String,
    /// The explained version.
    pub committed_version: String,
    /// Its status, from the visible transition that happened last.
    pub status: String,
    /// The transition that set the status.
    pub status_by: Said,
    /// The decisions that are lost and not settled yet: at most 8, the latest first. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub lost: Vec<LostDecision>,
    /// The decisions that were lost until a later one settled the conflict: at most 8, the latest first. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub settled: Vec<LostDecision>,
    /// Its title, from the visible transition that happened last and has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The transition that set the title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title_by: Option<Said>,
    /// The address of its document, by the same rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// The transition that set the address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url_by: Option<Said>,
    /// All current attributes. Absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, AttributeValue>)]
    pub attributes: Attributes,
    /// The transition that has set or removed each attribute.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes_by: BTreeMap<String, Said>,
    /// Its refs, sorted by key.
    pub produced_refs: Vec<ExplainedRef>,
    /// The versions on the other members that respond; empty for a single node.
    pub members: Vec<MemberToken>,
}

/// A ref, with the reason for its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExplainedRef {
    /// The value that counts.
    pub stands: ProducedRef,
    /// The transition with the value that counts.
    pub by: Said,
    /// `alone`: no other transition names it; `resolved`: a resolved ref wins over a pending one; `later`: of two
    /// resolutions the one with the later timestamp counts.
    #[schema(value_type = RefReason)]
    pub why: String,
    /// Present if the ref no longer counts for `where`: the transition that has removed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub removed_by: Option<Said>,
}

/// The version of an artifact on another member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MemberToken {
    /// The id of the member.
    pub node_id: String,
    /// Its region.
    pub region: String,
    /// The version there; `null` if the member does not have the artifact, or did not respond.
    #[schema(required = true)]
    pub committed_version: Option<String>,
    /// Whether it has the same version; `null` if it did not respond.
    #[schema(required = true)]
    pub same: Option<bool>,
}

/// The artifacts whose versions are requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CursorsRequest {
    /// At most 1,000 artifact ids.
    #[schema(max_items = 1000)]
    pub artifact_ids: Vec<String>,
}

/// The versions of many artifacts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CursorsAnswer {
    /// For each requested artifact its version, or `null` if it is not projected here.
    #[schema(schema_with = cursors_schema)]
    pub cursors: BTreeMap<String, Option<TokenAndTime>>,
    /// The versions of those that are `null` because they are deleted. The others may not have reached this node yet.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub retired_versions: BTreeMap<String, String>,
}

/// `utoipa` cannot derive a map whose values may be null.
fn cursors_schema() -> utoipa::openapi::schema::Object {
    use utoipa::openapi::schema::{ObjectBuilder, OneOfBuilder, Type};
    use utoipa::openapi::{Ref, Schema};
    let value = OneOfBuilder::new()
        .item(ObjectBuilder::new().schema_type(Type::Null))
        .item(Ref::from_schema_name("TokenAndTime"))
        .build();
    ObjectBuilder::new().additional_properties(Some(Schema::OneOf(value))).build()
}

/// A version and its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TokenAndTime {
    /// The version: it changes whenever the artifact does.
    pub committed_version: String,
    /// The time of the version.
    pub updated_at: String,
}

/// The data of one server-sent event of the change feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Change {
    /// The artifact that changed.
    pub artifact_id: String,
    /// Its current version; `null` if it was deleted.
    #[schema(required = true)]
    pub committed_version: Option<String>,
    /// Its status at that version; absent if it was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub status: Option<String>,
    /// The group of that status, as in the list. Absent if it was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub group: Option<String>,
    /// Since when it has that status, as in the list. Absent if it was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, format = DateTime)]
    pub since: Option<String>,
    /// Its title at that version, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The address of its document at that version, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// All current attributes. Absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, AttributeValue>)]
    pub attributes: Attributes,
    /// The decisions that are lost at that version: at most 8, the latest first. Absent if there are none, or if it was deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub lost: Vec<LostDecision>,
    /// If it was deleted, the version that it has since. It is ordered like any other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retired_version: Option<String>,
}

/// One line in the response to a batch: the result that a single request would have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BatchLine {
    /// The HTTP status for this line.
    pub status: u16,
    /// The body for this line.
    pub body: BatchBody,
    /// With status 200 or 201: the number of disks that are known to have the transition, as in the header `Plimsoll-Copies`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<u32>,
}

/// The body of one line in the response to a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum BatchBody {
    /// With status 200 or 201.
    Accepted(Accepted),
    /// With every other status.
    Problem(crate::problem::Problem),
}

/// The response of `GET /healthz`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Health {
    /// `ok` while the process is alive.
    pub status: String,
    /// The version of the binary.
    pub version: String,
    /// The id of the node: 16 hex digits.
    pub node_id: String,
}

/// The response of `GET /readyz` and `GET /startupz`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Readiness {
    /// Whether this node accepts reads and writes.
    pub ready: bool,
    /// If not ready, the `type` of the problem that a write would get; otherwise `null`. `under-replicated` concerns only writes that wait
    /// for the disks of other members.
    #[schema(required = true)]
    pub reason: Option<String>,
    /// A problem between this node and the other members, in words, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
}

impl From<ProducedRef> for RefDraft {
    fn from(produced: ProducedRef) -> Self {
        match produced {
            ProducedRef::Pending { target_repo, idempotency_key } => {
                Self { target_repo: target_repo.into(), idempotency_key: idempotency_key.into(), resolution: None }
            }
            ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at } => Self {
                target_repo: target_repo.into(),
                idempotency_key: idempotency_key.into(),
                resolution: Some((number, url.into(), created_at.into())),
            },
        }
    }
}

impl ProducedRef {
    /// A ref in the form it was posted in.
    #[must_use]
    pub fn from_parts(key: &RefKey, resolution: Option<&Resolution>) -> Self {
        let (target_repo, idempotency_key) = (key.target_repo.to_string(), key.idempotency_key.to_string());
        match resolution {
            None => Self::Pending { target_repo, idempotency_key },
            Some(resolution) => Self::Resolved {
                target_repo,
                idempotency_key,
                number: resolution.number,
                url: resolution.url.to_string(),
                created_at: resolution.created_at.to_string(),
            },
        }
    }
}

typed_fields! {
    ExplainedRef.why: RefReason;
}

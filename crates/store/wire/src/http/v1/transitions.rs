//! The JSON of a post, and of the history and the retirement of an artifact.

use std::collections::BTreeMap;

use plimsoll_domain::changelog::{Change, ChangedRef};
use plimsoll_domain::projection::{Draft, Limits, RefDraft};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::attributes::{AttributeChange, Attributes, IntoAttribute, RefName, read_posted};
use super::{Amendments, ProducedRef, UndeleteOutcome, typed_fields};

/// A transition to post. Without a `status` it only opens or resolves refs, or sets a title, a URL or attributes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NewTransition {
    /// The id of the artifact: 1 to 256 bytes of UTF-8, no control characters.
    #[schema(min_length = 1, max_length = 256, example = "spec-login-flow")]
    pub artifact_id: String,
    /// The id of this transition within the tenant: 1 to 128 bytes of printable ASCII; a UUID is recommended. A retry has the same id and
    /// the same content. It is remembered while the artifact exists, and for at least `retention_s` after it was deleted.
    #[schema(min_length = 1, max_length = 128, pattern = "^[ -~]+$", example = "019db77b-4e45-7c1e-9a53-0d2f6f6f8a10")]
    pub transition_id: String,
    /// The new status of the artifact: 1 to 64 bytes without control characters. You choose the names of your statuses. Without a status, the
    /// transition needs a `title`, a `url`, `attributes` or refs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 64, example = "in_review")]
    pub status: Option<String>,
    /// The title of the artifact: 1 to 256 bytes without control characters. Without it, the artifact keeps its title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 256, example = "Log in with a passkey")]
    pub title: Option<String>,
    /// The address of the artifact's document: `http` or `https`, at most 2,048 bytes, no spaces. Without it, the artifact keeps its address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 8, max_length = 2048, example = "https://forge.example/acme/web/blob/main/specs/login.md")]
    pub url: Option<String>,
    /// Named values, each of which is merged by itself: at most 64 names and 16 KiB. A name has 1 to 64 bytes, without control characters or `=`.
    /// `null` removes an attribute, and the artifact keeps those that are not named.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty", deserialize_with = "read_posted")]
    #[schema(value_type = BTreeMap<String, AttributeChange>)]
    pub attributes: Attributes,
    /// The pull requests and issues that this transition opens or resolves: at most 256. Leaving it out is the same as sending `[]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 256)]
    pub produced_refs: Vec<ProducedRef>,
    /// Refs of the artifact that no longer count for `where`, such as a reverted pull request. They stay in its `produced_refs`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_refs: Vec<RefName>,
    /// Removed refs that count again. A transition can remove and restore 64 refs in all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restored_refs: Vec<RefName>,
    /// When the transition happened, such as the time of its commit: RFC 3339, from 1970 on, and not in the future. The transition that
    /// happened last gives the status. The default is the time at which a node first accepts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, min_length = 20, max_length = 35, example = "2026-04-22T18:04:11Z")]
    pub occurred_at: Option<String>,
    /// Since when the artifact has had this `status`. Without it, a repeat of the status keeps its age. Unlike `occurred_at`, it does not
    /// decide which transition wins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, min_length = 20, max_length = 35)]
    pub since: Option<String>,
    /// The last version that the client has seen, if any. The new version will be later than this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 69, max_length = 69)]
    pub committed_version: Option<String>,
    /// Lets the artifact exceed its limits on attributes and removed refs, as it can after a merge. It is for copies of such a state, as in an
    /// export, and is not stored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exceed_limits: bool,
    /// Lets other artifacts have a transition with the same id, as a limited token always does. An export sets it for such ids.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub id_per_artifact: bool,
    /// Says that a person made this decision, so that it is reported as a conflict even with a decision of the same author. A post with
    /// `If-Match` or `If-None-Match` counts as a person's without it. It is not part of the content that a retry must repeat.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_person: bool,
}

impl NewTransition {
    /// A transition that sets a status.
    pub fn new(artifact_id: impl Into<String>, transition_id: impl Into<String>, status: impl Into<String>) -> Self {
        Self { status: Some(status.into()), ..Self::callback(artifact_id, transition_id, Vec::new()) }
    }

    /// A callback: it resolves refs, and leaves the status as it is.
    pub fn callback(
        artifact_id: impl Into<String>,
        transition_id: impl Into<String>,
        resolved: Vec<ProducedRef>,
    ) -> Self {
        Self {
            artifact_id: artifact_id.into(),
            transition_id: transition_id.into(),
            status: None,
            title: None,
            url: None,
            produced_refs: resolved,
            occurred_at: None,
            committed_version: None,
            attributes: Attributes::new(),
            removed_refs: Vec::new(),
            restored_refs: Vec::new(),
            since: None,
            exceed_limits: false,
            id_per_artifact: false,
            by_person: false,
        }
    }

    /// A transition that leaves the status as it is. Give it a title, a URL or attributes.
    pub fn without_status(artifact_id: impl Into<String>, transition_id: impl Into<String>) -> Self {
        Self::callback(artifact_id, transition_id, Vec::new())
    }

    /// Sets the title of the artifact.
    #[must_use]
    pub fn with_title(self, title: impl Into<String>) -> Self {
        Self { title: Some(title.into()), ..self }
    }

    /// Sets the address of the artifact's document.
    #[must_use]
    pub fn with_url(self, url: impl Into<String>) -> Self {
        Self { url: Some(url.into()), ..self }
    }

    /// Sets an attribute to a string, a number, a boolean, or a list of strings.
    #[must_use]
    pub fn with_attribute(mut self, name: impl Into<String>, value: impl IntoAttribute) -> Self {
        self.attributes.insert(name.into(), value.into());
        self
    }

    /// Removes an attribute from the artifact.
    #[must_use]
    pub fn removing_attribute(mut self, name: impl Into<String>) -> Self {
        self.attributes.insert(name.into(), Value::Null);
        self
    }

    /// Sets since when the artifact has had the status: RFC 3339.
    #[must_use]
    pub fn since(self, time: impl Into<String>) -> Self {
        Self { since: Some(time.into()), ..self }
    }

    /// Says that a person made this decision. Use it if several people share an API token, so that their conflicts are reported.
    #[must_use]
    pub fn by_person(self) -> Self {
        Self { by_person: true, ..self }
    }

    /// Whether it sets something of which the latest value wins. Otherwise it only resolves refs.
    #[must_use]
    pub fn has_values(&self) -> bool {
        let has_marks = !self.removed_refs.is_empty() || !self.restored_refs.is_empty();
        self.status.is_some() || self.title.is_some() || self.url.is_some() || !self.attributes.is_empty() || has_marks
    }

    /// Sets the refs.
    #[must_use]
    pub fn with_refs(self, produced_refs: Vec<ProducedRef>) -> Self {
        Self { produced_refs, ..self }
    }

    /// Sets when the transition happened: RFC 3339.
    #[must_use]
    pub fn occurred_at(self, time: impl Into<String>) -> Self {
        Self { occurred_at: Some(time.into()), ..self }
    }
}

impl From<NewTransition> for Draft {
    fn from(post: NewTransition) -> Self {
        Self {
            artifact_id: post.artifact_id,
            transition_id: post.transition_id,
            status: post.status,
            title: post.title,
            url: post.url,
            produced_refs: post.produced_refs.into_iter().map(RefDraft::from).collect(),
            occurred_at: post.occurred_at,
            committed_version: post.committed_version,
            since: post.since,
            attributes: post.attributes,
            removed_refs: post.removed_refs.into_iter().map(RefName::into_parts).collect(),
            restored_refs: post.restored_refs.into_iter().map(RefName::into_parts).collect(),
            limits: if post.exceed_limits { Limits::OfMergedState } else { Limits::Usual },
            is_id_per_artifact: post.id_per_artifact,
            by_person: post.by_person,
        }
    }
}

/// One transition of an artifact's history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryEntry {
    /// The transition.
    pub transition_id: String,
    /// The status that it set. For a callback, the status that the artifact had at that point of its history.
    pub status: String,
    /// The title that it set, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The address of the document that it set, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// The attributes that it set, if any. `null` is a removal.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, AttributeChange>)]
    pub attributes: Attributes,
    /// Its refs, sorted by `target_repo` and `idempotency_key`.
    pub produced_refs: Vec<ProducedRef>,
    /// The refs that it took out of `where`, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_refs: Vec<RefName>,
    /// The removed refs that it made count again, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restored_refs: Vec<RefName>,
    /// The time and the node of its first acceptance.
    pub stamp: String,
    /// When it happened, if a writer gave a time before its first acceptance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub occurred_at: Option<String>,
    /// The `since` that it was posted with, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, format = DateTime)]
    pub since: Option<String>,
    /// The name of the API token that first posted it. Absent if none was recorded, and for readers without an API token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Present, and `true`, if it was posted without a status.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub callback: bool,
    /// Present, and `true`, if it is a lost decision, or was one until the conflict was settled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
    /// Present, and `true`, if its node reported a conflict that it has settled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub settles: bool,
    /// What was done to it later.
    #[serde(flatten)]
    pub amendments: Amendments,
}

impl<'a> From<&'a HistoryEntry> for Change<'a> {
    fn from(entry: &'a HistoryEntry) -> Self {
        let posted_at = entry.stamp.get(..UnixNanos::TEXT_BYTES).and_then(UnixNanos::parse).unwrap_or_default();
        let happened_at = entry.occurred_at.as_deref().and_then(UnixNanos::from_rfc3339).unwrap_or(posted_at);
        Self {
            id: &entry.transition_id,
            stamp: &entry.stamp,
            author: entry.author.as_deref(),
            happened_at,
            posted_at,
            status: (!entry.callback).then_some(entry.status.as_str()),
            since: entry.since.as_deref().and_then(UnixNanos::from_rfc3339).filter(|since| *since < happened_at),
            title: entry.title.as_deref(),
            url: entry.url.as_deref(),
            attributes: entry.attributes.iter().map(|(name, value)| (name.as_str(), value)).collect(),
            refs: entry.produced_refs.iter().map(ChangedRef::from).collect(),
            removed_refs: entry.removed_refs.iter().map(ChangedRef::from).collect(),
            restored_refs: entry.restored_refs.iter().map(ChangedRef::from).collect(),
        }
    }
}

impl<'a> From<&'a RefName> for ChangedRef<'a> {
    fn from(name: &'a RefName) -> Self {
        Self { repository: &name.target_repo, key: &name.idempotency_key, url: None, created_at: None }
    }
}

impl<'a> From<&'a ProducedRef> for ChangedRef<'a> {
    fn from(produced: &'a ProducedRef) -> Self {
        match produced {
            ProducedRef::Pending { target_repo, idempotency_key } => {
                Self { repository: target_repo, key: idempotency_key, url: None, created_at: None }
            }
            ProducedRef::Resolved { target_repo, idempotency_key, url, created_at, .. } => {
                Self { repository: target_repo, key: idempotency_key, url: Some(url), created_at: Some(created_at) }
            }
        }
    }
}

/// A page of a history, the transition that happened last first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryPage {
    /// The transitions of this page.
    pub items: Vec<HistoryEntry>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
    /// Present if the items are the transitions that this deletion has hidden. There are none once they are purged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retirement: Option<Retirement>,
}

/// The latest deletion of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Retirement {
    /// The artifact.
    pub artifact_id: String,
    /// When it was deleted.
    #[schema(format = DateTime)]
    pub retired_at: String,
    /// The time and the node of the deletion.
    pub stamp: String,
    /// The name of the API token that deleted it. Absent if none was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Present, and `true`, if a later transition has brought the artifact back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revived: bool,
    /// Present, and `true`, if the transitions that it hides are purged, or due to be. The state before the deletion is then unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub purged: bool,
}

/// A request to delete several artifacts, each only if it has not changed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DeleteRequest {
    /// The artifacts: at most 1,000.
    #[schema(max_items = 1000)]
    pub artifacts: Vec<ArtifactVersion>,
    /// With `true`, the node deletes them even if it is not current. A deletion may then hide a newer status from another region.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_stale: bool,
}

/// An artifact, and the version that a read has shown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ArtifactVersion {
    /// The id of the artifact.
    #[schema(min_length = 1, max_length = 256, example = "spec-login-flow")]
    pub artifact_id: String,
    /// Its version.
    #[schema(min_length = 69, max_length = 69)]
    pub committed_version: String,
}

/// The result of a request to delete several artifacts. Each id of the request is in one of the lists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deletions {
    /// The artifacts that are deleted. It includes those that the same author had deleted already, so a retry gives the same result.
    pub deleted: Vec<String>,
    /// The artifacts that have another version at this node, and were not deleted.
    pub changed: Vec<String>,
    /// The artifacts that this node does not have, or that another author has deleted.
    pub not_projected: Vec<String>,
    /// The time of the latest of these deletions; `null` if `deleted` is empty.
    #[schema(required = true, format = DateTime)]
    pub latest_retired_at: Option<String>,
}

/// A request to bring back a deleted artifact. With `since` or `author`, nothing changes unless all deletions that hide it match them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct UndeleteRequest {
    /// The deletions were made at this time or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub since: Option<String>,
    /// The name of the API token that made the deletions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, example = "ci")]
    pub author: Option<String>,
    /// With `true`, nothing changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The result of a request to bring back an artifact. A token that cannot read the artifact gets only the `outcome`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Undeleted {
    /// `restored`: it is back, or would be in a dry run. `not_retired`: it has a status already. `undone`: all its statuses are undone.
    /// `purged`: its last state is unknown. `not_selected`: a deletion hides it that `since` or `author` leaves out.
    #[schema(value_type = UndeleteOutcome)]
    pub outcome: String,
    /// With `restored`, the status that it has now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub status: Option<String>,
    /// With `restored`, the number of its refs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub refs: Option<u64>,
    /// The latest deletion, if it was deleted. With `not_selected`, the deletion that was left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retirement: Option<Retirement>,
}

typed_fields! {
    Undeleted.outcome: UndeleteOutcome;
}

/// A page of the deletions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RetirementPage {
    /// The deletions of this page, sorted by artifact. A page can have fewer than `limit` items, or none, and still have a next one.
    pub items: Vec<Retirement>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

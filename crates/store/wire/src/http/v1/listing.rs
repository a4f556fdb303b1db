//! The JSON of the list of artifacts, and of its counts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::attributes::{AttributeValue, Attributes};
use super::{LostDecision, ProducedRef, Projection, UnknownPast};

/// An artifact in a list, usually without its refs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProjectionSummary {
    /// The artifact.
    pub artifact_id: String,
    /// Its status.
    pub status: String,
    /// The group of the status, such as `accepted` for `Accepted (2024-03-01)`.
    pub group: String,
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
    /// The transition that set the status.
    pub transition_id: String,
    /// The decisions that are lost and not settled yet: at most 8, the latest first. Absent if there are none, and with `as_of`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub lost: Vec<LostDecision>,
    /// The version of the artifact.
    pub committed_version: String,
    /// The time of the version.
    pub updated_at: String,
    /// When the transition happened, if a writer gave a time before its first acceptance. Only beside `produced_refs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub occurred_at: Option<String>,
    /// All its refs, none of which is removed. Only with `Prefer: return=representation`, and not for an artifact with many refs or a
    /// removed one. Read such an artifact by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub produced_refs: Option<Vec<ProducedRef>>,
}

impl ProjectionSummary {
    /// The artifact as a read of it alone gives it. `None` if the list has left out its refs.
    pub fn into_projection(self) -> Option<Projection> {
        Some(Projection {
            produced_refs: self.produced_refs?,
            removed_refs: Vec::new(),
            artifact_id: self.artifact_id,
            status: self.status,
            transition_id: self.transition_id,
            occurred_at: self.occurred_at,
            since: self.since,
            title: self.title,
            url: self.url,
            attributes: self.attributes,
            lost: self.lost,
            committed_version: self.committed_version,
            updated_at: self.updated_at,
        })
    }
}

/// A page of the list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProjectionPage {
    /// The artifacts of this page, in the order that was asked for. A page has `limit` items, unless it is the last one or its
    /// attributes have reached 512 KiB.
    pub items: Vec<ProjectionSummary>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
    /// With `as_of`, the artifacts that may be missing from this page. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unknown: Option<UnknownPast>,
    /// The filters that probably do not mean what was intended. Only the first page has them. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<FilterWarning>,
    /// The group of each spelling in `group` and `except_group`, for clients that apply the filter to later changes. Absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub filter_groups: BTreeMap<String, String>,
}

/// A filter that was applied as it is written, although something else was probably meant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FilterWarning {
    /// An explanation for people. Its wording may change.
    #[schema(example = "No artifact has an attribute named \"owner!\".")]
    pub detail: String,
    /// The parameters that were probably meant, each as `PARAMETER=VALUE`. It may be empty.
    #[schema(example = json!(["except_attribute=owner=ann"]))]
    pub suggestion: Vec<String>,
    /// Whether the filter itself looks wrong. It is false if the filter only names an attribute that no artifact has at present.
    #[serde(default)]
    pub mistake: bool,
}

/// How many artifacts have which value of an attribute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AttributeValues {
    /// The values, the most frequent first: at most `limit`. Each item of a list counts as a value.
    pub items: Vec<ValueCount>,
    /// The number of different values, including those that `limit` leaves out.
    pub distinct: u64,
    /// The number of artifacts that have no value.
    pub without_value: u64,
    /// Always `true`. Releases before 0.2.0 count only a part of a large prefix, and then give `false`.
    pub complete: bool,
    /// With `as_of`, the artifacts that may be missing from the counts. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unknown: Option<UnknownPast>,
    /// The filters that probably do not mean what was intended. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<FilterWarning>,
}

/// The artifacts that have one value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ValueCount {
    /// The value, as a filter takes it. A number or a boolean is given as its JSON.
    #[schema(example = "Packaging")]
    pub value: String,
    /// The number of artifacts.
    pub count: u64,
}

/// How many artifacts have which attribute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AttributeNames {
    /// The names, the most frequent first: at most `limit`.
    pub items: Vec<NameCount>,
    /// The number of different names, including those that `limit` leaves out.
    pub distinct: u64,
    /// With `as_of`, the artifacts that may be missing from the counts. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unknown: Option<UnknownPast>,
    /// The filters that probably do not mean what was intended. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<FilterWarning>,
}

/// The artifacts that have one attribute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NameCount {
    /// The name of the attribute.
    #[schema(example = "owner")]
    pub name: String,
    /// The number of artifacts that have a value for it. An empty list is no value.
    pub count: u64,
}

/// How many artifacts have which status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StatusGroups {
    /// The groups in use, the largest first.
    pub items: Vec<StatusGroup>,
    /// With `limit`, the number of artifacts in all groups, including those that it leaves out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub total: Option<u64>,
    /// With `limit`, the number of all groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub distinct: Option<u64>,
    /// The next level of ids below the prefix, sorted: at most 100. Each is a prefix, and ends with `/`.
    #[schema(example = json!(["web/"]))]
    pub folders: Vec<String>,
    /// For each of `folders`, the deepest folder that has all its artifacts.
    #[schema(example = json!(["web/docs/adr/"]))]
    pub deepest_folders: Vec<String>,
    /// Always `true`. Releases before 0.2.0 count only a part of a large prefix, and then give `false`.
    pub complete: bool,
    /// With `as_of`, the artifacts that may be missing from the counts. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unknown: Option<UnknownPast>,
    /// The filters that probably do not mean what was intended. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<FilterWarning>,
}

/// The artifacts whose statuses are spellings of one status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StatusGroup {
    /// The status in lower case, without symbols and qualifiers.
    #[schema(example = "accepted")]
    pub group: String,
    /// The number of artifacts.
    pub count: u64,
    /// The oldest `since` among them.
    #[schema(format = DateTime)]
    pub since: String,
    /// The statuses as they are written, the most frequent first: at most 10.
    pub spellings: Vec<String>,
}

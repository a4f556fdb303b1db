//! The JSON of the list of artifacts, and of its counts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::UnknownPast;
use super::attributes::{AttributeValue, Attributes};

/// An artifact in a list, without its refs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProjectionSummary {
    /// The artifact.
    pub artifact_id: String,
    /// Its status.
    pub status: String,
    /// The group of the status, such as `accepted` for `Accepted (2024-03-01)`. Releases before 0.1.6 leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub group: Option<String>,
    /// Since when it has this status: the earliest of the `since`, the `occurred_at` and the first acceptance of that transition.
    /// Releases before 0.1.6 leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, format = DateTime)]
    pub since: Option<String>,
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
    /// The version of the artifact.
    pub committed_version: String,
    /// The time of the version.
    pub updated_at: String,
}

/// A page of the list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProjectionPage {
    /// The artifacts of this page, in the order that was asked for. A page can have fewer than `limit` items, or none, and still have a next one, because a
    /// filter reads a limited number of rows for each page.
    pub items: Vec<ProjectionSummary>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
    /// With `as_of`, the artifacts that may be missing from this page. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unknown: Option<UnknownPast>,
}

/// How many artifacts have which status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StatusGroups {
    /// The groups in use, the largest first.
    pub items: Vec<StatusGroup>,
    /// The next level of ids below the prefix, sorted: at most 100. Each is a prefix, and ends with `/`.
    #[schema(example = json!(["web/"]))]
    pub folders: Vec<String>,
    /// For each of `folders`, the deepest folder that has all its artifacts.
    #[schema(example = json!(["web/docs/adr/"]))]
    pub deepest_folders: Vec<String>,
    /// `false` if the prefix has over 250,000 artifacts. Only the first 250,000 are counted then.
    pub complete: bool,
    /// With `as_of`, the artifacts that may be missing from the counts. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unknown: Option<UnknownPast>,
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

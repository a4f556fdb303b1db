//! The JSON of `GET /repositories`. Times are RFC 3339.

use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::RepositoryState;

/// A repository that a node follows, as that node has read it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Repository {
    /// Its name; `null` for that of a queue without `repository`.
    #[schema(required = true, example = "acme/web")]
    pub name: Option<String>,
    /// `reading` until the first fetch has ended, then `ready` or `failing`.
    #[schema(value_type = RepositoryState)]
    pub state: String,
    /// Why it cannot be read.
    #[schema(required = true)]
    pub error: Option<String>,
    /// How many of its commits the node knows.
    pub commits: u64,
    /// How many of its tags the node knows.
    pub tags: u64,
    /// When the last fetch that succeeded began; `null` if none has.
    #[schema(required = true)]
    pub fetched_at: Option<String>,
    /// The newest 20 reverts whose diffs cannot be fetched. Changes that they undo without naming them are not found. Absent if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_diffs: Vec<MissingDiff>,
}

/// A revert whose diff cannot be fetched. The node keeps trying.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MissingDiff {
    /// The id of the revert.
    pub commit: String,
    /// Why the last attempt failed.
    pub error: String,
}

/// A page of repositories, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepositoryPage {
    /// The repositories of this page.
    pub items: Vec<Repository>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

typed_fields! {
    Repository.state: RepositoryState;
}

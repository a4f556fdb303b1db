//! The JSON of `/cluster/compaction`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::cluster::MemberName;
use super::states::CompactionState;
use crate::typed_fields;

/// Where the members stand with compacting the files of their statuses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterCompaction {
    /// All members, beginning with this node.
    pub members: Vec<MemberCompaction>,
}

/// Where one member stands with compacting its files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MemberCompaction {
    /// The member.
    #[serde(flatten)]
    pub member: MemberName,
    /// `done`, `scheduled` if a compaction will begin by itself, `running`, or `failed` if the last one will be retried. `unsupported` means
    /// redb or sled in an earlier release, and `unreachable` that the member did not answer.
    #[schema(value_type = CompactionState)]
    pub state: String,
    /// Why the last compaction has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub detail: Option<String>,
    /// Only in the response to a `POST`: the member could not fetch the latest writes first, so it may lack erasures.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub behind: bool,
}

typed_fields! {
    MemberCompaction.state: CompactionState;
}

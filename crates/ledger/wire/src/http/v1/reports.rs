//! The JSON of reports from other systems. Times are RFC 3339.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::projects::BuildResults;
use super::states::{Colour, SourceKind, typed_fields};

/// The verdict of your own CI on a commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"commit": "4f1c2e9", "colour": "green", "link": "https://ci.acme.example/builds/7"}))]
#[non_exhaustive]
pub struct VerdictReport {
    /// A commit on the first-parent line of the branch: 7 or more digits of its id, or a tag.
    pub commit: String,
    /// `green` or `red`.
    #[schema(value_type = Colour)]
    pub colour: String,
    /// The page of the build. It begins with `https://` or `http://`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 512)]
    pub link: Option<String>,
    /// When the build has ended. The newest report of a commit counts. The default is now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<String>,
    /// The results of the build for the projects of a monorepo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub results: Option<BuildResults>,
}

impl VerdictReport {
    /// A report of a build that has just ended.
    #[must_use]
    pub fn new(commit: impl Into<String>, colour: Colour) -> Self {
        Self { commit: commit.into(), colour: colour.to_string(), link: None, finished_at: None, results: None }
    }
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
    VerdictReport.colour: Colour;
    SourceStatus.kind: SourceKind;
}

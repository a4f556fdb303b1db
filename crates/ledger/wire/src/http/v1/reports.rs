//! The JSON of reports from other systems. Times are RFC 3339.

use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::projects::BuildResults;
use super::states::Colour;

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

typed_fields! {
    VerdictReport.colour: Colour;
}

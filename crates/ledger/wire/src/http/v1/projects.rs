//! The JSON of the projects of a monorepo.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The results file of a build: `{"text": "…"}`, or `{"error": "…"}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BuildResults {
    /// The text of the file, of up to 8 MiB. One that cannot be parsed is accepted, and gives no verdicts.
    Text(String),
    /// Why the sender cannot deliver the file. It is cut to one line of 512 bytes.
    Error(String),
}

impl BuildResults {
    /// The text of the file, or why there is none.
    pub fn text(&self) -> Result<&str, &str> {
        match self {
            Self::Text(text) => Ok(text),
            Self::Error(cause) => Err(cause),
        }
    }
}

/// A worker's results for projects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AttemptResults {
    /// The secret of the lease.
    #[schema(min_length = 16, max_length = 128)]
    pub lease: String,
    /// The results.
    pub results: BuildResults,
}

impl AttemptResults {
    /// The results of the attempt that was taken with this secret.
    #[must_use]
    pub fn new(lease: impl Into<String>, results: BuildResults) -> Self {
        Self { lease: lease.into(), results }
    }
}

/// What was recorded of a results file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResultsSummary {
    /// How many projects it lists.
    pub listed: u32,
    /// How many of those are broken.
    pub broken: u32,
    /// The commit whose verdicts the other projects keep.
    #[schema(required = true)]
    pub base: Option<String>,
    /// Why it cannot be read.
    #[schema(required = true)]
    pub error: Option<String>,
}

/// The verdict of a request for one project.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ProjectVerdict {
    /// The project.
    #[schema(example = "checkout")]
    pub name: String,
    /// 0 is green, 1 is fully broken.
    pub degree: f64,
    /// Whether it is green, and was broken in the first build.
    pub flaky: bool,
}

/// A page of the projects that have a verdict, by name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ProjectVerdictPage {
    /// The projects of this page.
    pub items: Vec<ProjectVerdict>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

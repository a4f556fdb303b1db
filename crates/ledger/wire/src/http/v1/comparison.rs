//! The JSON of `GET /compare`. Times are RFC 3339.

use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::{Direction, EvidenceKind, LeaveReason, SideKind, StepState};
use super::whereabouts::{Evidence, StaleHistory};

/// The changes that one of two commits contains, and the other does not.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Comparison {
    /// The repository; `null` for that of a queue without `repository`.
    #[schema(required = true, example = "acme/web")]
    pub repository: Option<String>,
    /// The old side.
    pub from: ComparisonSide,
    /// The new side.
    pub to: ComparisonSide,
    /// How many changes arrive, on all pages.
    pub arrives: u64,
    /// How many leave.
    pub leaves: u64,
    /// The changes of this page: those that arrive, and then those that leave, each oldest first.
    pub items: Vec<ComparedChange>,
    /// The start of the next page, which compares the same two commits; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
    /// Present while this node cannot read the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_history: Option<StaleHistory>,
}

/// One side of a comparison.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ComparisonSide {
    /// `environment`, `tag`, `branch`, `commit` or `green`.
    #[schema(value_type = SideKind)]
    pub kind: String,
    /// Its name.
    #[schema(example = "production")]
    pub name: String,
    /// The id of its commit.
    pub commit: String,
    /// The release that this commit is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    /// In a comparison, why the environment may run any other commit by now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

/// A pull request, or a commit without one. A copy is listed as its original, and a revert only through its target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ComparedChange {
    /// Its name for `GET /where`.
    #[schema(example = "acme/web#7")]
    pub of: String,
    /// `arrives` or `leaves`.
    #[schema(value_type = Direction)]
    pub direction: String,
    /// Why it leaves: it is `reverted`, or `missing` if the new side has never had it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<LeaveReason>)]
    pub reason: Option<String>,
    /// Its title. Show it as text.
    pub title: String,
    /// Its number as the forge writes it: `#7` or `!7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<String>,
    /// The id of the commit that merged it.
    pub commit: String,
    /// The time of that commit.
    pub at: String,
    /// Whether the default branch has that commit or a copy. A missing change without it is a hotfix that was not merged back.
    pub on_default_branch: bool,
    /// The state of its validation, as in `GET /where`, if it arrives and a queue has that commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<StepState>)]
    pub validation: Option<String>,
    /// The backport or the revert that decides. A change that arrives has a revert here if only the old side has reverted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Evidence>,
    /// Why this is not certain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

impl ComparedChange {
    /// Its number, or else the first digits of its commit.
    #[must_use]
    pub fn label(&self) -> &str {
        self.pull_request.as_deref().or(self.commit.get(..7)).unwrap_or(&self.commit)
    }

    /// Whether the new side lacks what the old side has: the change, or its revert.
    #[must_use]
    pub fn is_missing(&self) -> bool {
        let has_revert = self.evidence.as_ref().is_some_and(|evidence| evidence.kind() == EvidenceKind::Revert);
        self.reason().map_or(has_revert, |reason| reason == LeaveReason::Missing)
    }

    /// Why it arrives or leaves, for people. `None` for a plain merge.
    #[must_use]
    pub fn cause(&self) -> Option<&str> {
        match self.reason() {
            Some(LeaveReason::Missing) if self.on_default_branch => Some("missing"),
            Some(LeaveReason::Missing) => Some("missing: a hotfix that is not merged back"),
            _ => self.evidence.as_ref().map(|evidence| evidence.message.as_str()).or(self.reason.as_deref()),
        }
    }
}

typed_fields! {
    ComparisonSide.kind: SideKind;
    ComparedChange.direction: Direction;
    ComparedChange.reason: Option<LeaveReason>;
    ComparedChange.validation: Option<StepState>;
}

//! The JSON of the two lists below `/rollout`. Times are RFC 3339.

use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::comparison::ComparisonSide;
use super::environments::Deployment;
use super::states::StepState;
use super::whereabouts::{Evidence, StaleHistory};

/// Environments, and how many changes wait for each.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutEnvironmentList {
    /// By repository, in the order in which they get a change. Those that run no known commit come last.
    pub items: Vec<RolloutEnvironment>,
    /// How many match, also beyond the limit.
    pub total: u64,
    /// All repositories that have an environment.
    pub repositories: Vec<String>,
}

/// An environment, compared with what comes before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutEnvironment {
    /// Its name.
    #[schema(example = "eu-production")]
    pub name: String,
    /// What was reported to run there.
    pub current: Deployment,
    /// The repository of `runs`, if that has a name.
    #[schema(required = true, example = "acme/web")]
    pub repository: Option<String>,
    /// Its commit; `null` if no followed repository has that.
    #[schema(required = true)]
    pub runs: Option<ComparisonSide>,
    /// `null` if nothing comes before it, or if the two cannot be compared.
    #[schema(required = true)]
    pub gap: Option<RolloutGap>,
}

/// The totals of `GET /compare` for an environment alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutGap {
    /// What comes before the environment.
    pub to: ComparisonSide,
    /// How many changes would arrive.
    pub arrives: u64,
    /// How many would leave.
    pub leaves: u64,
}

/// The latest changes, and where each runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutChangeList {
    /// By repository, newest first.
    pub items: Vec<RolloutChange>,
    /// Present while this node cannot read one of the repositories.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_history: Option<StaleHistory>,
}

/// A pull request, or a commit without one. A copy is listed as its original, and a revert only through its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutChange {
    /// Its name for `GET /where`.
    #[schema(example = "acme/web#7")]
    pub of: String,
    /// Its number as the forge writes it, or else the first digits of its commit.
    #[schema(example = "#7")]
    pub label: String,
    /// Its title. Show it as text.
    pub title: String,
    /// The branch whose changes are listed.
    pub branch: String,
    /// The time of the commit that merged it.
    pub at: String,
    /// The state of its validation, as in `GET /where`, if a queue has that commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<StepState>)]
    pub validation: Option<String>,
    /// The first green commit that contains it, if that is a later one than its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub green_since: Option<String>,
    /// The commit that has reverted it on the branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revert: Option<Evidence>,
    /// Which of the repository's first 100 environments run it.
    pub running: Vec<RolloutPresence>,
}

/// An environment that runs a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutPresence {
    /// Its name.
    pub environment: String,
    /// The backport or copy through which it has the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Evidence>,
    /// Why this is not certain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

typed_fields! {
    RolloutChange.validation: Option<StepState>;
}

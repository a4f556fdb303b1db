//! The JSON of post-merge validation. Times are RFC 3339. States, reasons and outcomes are texts, and may get new values.

use std::collections::BTreeMap;

use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::projects::ResultsSummary;
use super::states::{AttemptOutcome, Colour, CommitState, OutcomeReason, RequestState, RunnerKind, Strategy};

/// The producer of the packages that keep the logs of builds.
pub const LOG_PRODUCER: &str = "plimsoll-validation";

/// A branch that is validated.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationQueue {
    /// Its name.
    #[schema(example = "monorepo/main")]
    pub name: String,
    /// The repository whose pull requests are merged into the branch, as `owner/name`.
    #[schema(required = true)]
    pub repository: Option<String>,
    /// The branch.
    pub branch: String,
    /// `worker`, `github_actions` or `fake`.
    #[schema(value_type = RunnerKind)]
    pub runner: String,
    /// The number of slots.
    pub max_concurrent: u32,
    /// Whether waiting requests are held back.
    pub paused: bool,
    /// `green` or `red`: the verdict of the newest commit that has one.
    #[schema(value_type = Option<Colour>, required = true)]
    pub colour: Option<String>,
    /// The head of the branch, as of the latest ingest.
    #[schema(required = true)]
    pub head: Option<ValidationCommit>,
    /// The newest green commit on the first-parent line.
    #[schema(required = true)]
    pub last_green: Option<GreenCommit>,
    /// How many commits the head is ahead of `last_green`.
    #[schema(required = true)]
    pub commits_since_green: Option<u64>,
    /// The requests that have a slot.
    pub building: Vec<ValidationRequest>,
    /// The requests that wait for one.
    pub waiting: Vec<ValidationRequest>,
    /// Why the branch cannot be read.
    #[schema(required = true)]
    pub source_error: Option<String>,
    /// The latest result of moving the promoted ref.
    #[schema(required = true)]
    pub promotion: Option<ValidationPromotion>,
    /// The project that was asked for. Colour, last green and the degree of the head are then those of this project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Set if no results have listed that project, which has no verdicts then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A page of queues, by name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationQueuePage {
    /// The queues of this page.
    pub items: Vec<ValidationQueue>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// The result of moving the promoted ref to the last green commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ValidationPromotion {
    /// The ref.
    #[serde(rename = "ref")]
    pub reference: String,
    /// The commit.
    pub commit: String,
    /// Why it failed. It is retried.
    #[schema(required = true)]
    pub error: Option<String>,
}

/// A green commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GreenCommit {
    /// Its object id.
    pub commit: String,
    /// The request that validated it.
    pub request_id: String,
    /// When it became green.
    pub since: String,
}

/// The earliest green commit that contains a commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NearestGreen {
    /// The green commit; `null` if there is none yet.
    #[schema(required = true)]
    pub green: Option<GreenCommit>,
    /// Set if no results have listed the project that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A commit on the first-parent line of a branch.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationCommit {
    /// Its object id.
    pub commit: String,
    /// Its position: one more than that of its first parent.
    pub position: u64,
    /// The first line of its message.
    pub title: String,
    /// The name of its author.
    pub author: String,
    /// The committer's date.
    pub committed_at: String,
    /// The commits that it merged: at most the newest 1,000.
    pub merged: Vec<String>,
    /// 0 is green, 1 is fully broken. `null` means not validated, which is never green.
    #[schema(required = true)]
    pub degree: Option<f64>,
    /// Its latest request.
    #[schema(required = true)]
    pub request_id: Option<String>,
}

/// A page of commits, newest first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationCommitPage {
    /// The commits of this page.
    pub items: Vec<ValidationCommit>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// One validation of a queue at one commit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationRequest {
    /// `request/<queue>/<number>`.
    #[schema(example = "request/monorepo/main/7")]
    pub id: String,
    /// Its number within the queue.
    pub number: u64,
    /// The commit.
    pub commit: String,
    /// The first line of the commit's message.
    pub title: String,
    /// `accepted`, `processing`, `superseded`, `succeeded`, `failed`, `cancelled` or `given_up`.
    #[schema(value_type = RequestState)]
    pub state: String,
    /// When it entered that state.
    pub state_since: String,
    /// When it was accepted.
    pub accepted_at: String,
    /// Whether `force_full` was asked for.
    pub forced: bool,
    /// `full` or `incremental_since_green`, once it is decided.
    #[schema(value_type = Option<Strategy>, required = true)]
    pub strategy: Option<String>,
    /// The green commit that an incremental build starts from.
    #[schema(required = true)]
    pub base: Option<String>,
    /// Why it ended: `build_succeeded`, `build_failed`, `validation_timeout`, `build_cancelled`, `processing_failed`,
    /// `build_polling_exhausted` or `superseded_by_newer_head`.
    #[schema(value_type = Option<OutcomeReason>, required = true)]
    pub outcome_reason: Option<String>,
    /// 0 is green, 1 is fully broken; `null` without a verdict.
    #[schema(required = true)]
    pub degree: Option<f64>,
    /// Whether it succeeded after a red build.
    pub flaky: bool,
    /// The request that superseded it.
    #[schema(required = true)]
    pub superseded_by: Option<String>,
    /// If it was cancelled or given up: the time from which an ingest makes a new request.
    #[schema(required = true)]
    pub retry_at: Option<String>,
    /// Its builds, oldest first.
    pub attempts: Vec<ValidationAttempt>,
    /// The results for projects of the build that gave the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub results: Option<ResultsSummary>,
}

/// A page of requests, newest first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationRequestPage {
    /// The requests of this page.
    pub items: Vec<ValidationRequest>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// One build for a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ValidationAttempt {
    /// Its number within the request, from 1.
    pub number: u64,
    /// Its UUID.
    pub mark: String,
    /// The name of the worker or CI system.
    pub runner: String,
    /// The page of the build at a CI system.
    #[schema(required = true)]
    pub url: Option<String>,
    /// When the runner took it.
    pub taken_at: String,
    /// When the build was first reported to be running.
    #[schema(required = true)]
    pub started_at: Option<String>,
    /// When it ended.
    #[schema(required = true)]
    pub ended_at: Option<String>,
    /// `succeeded`, `failed`, `timed_out`, `cancelled`, `not_started`, `lost` or `returned`.
    #[schema(value_type = Option<AttemptOutcome>, required = true)]
    pub outcome: Option<String>,
    /// The cause, such as an exit code.
    #[schema(required = true)]
    pub detail: Option<String>,
    /// The package that keeps its log for 30 days.
    #[schema(required = true)]
    pub log_package_id: Option<String>,
}

/// Why a commit is green, or why it is not.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValidationWhy {
    /// The commit.
    pub commit: String,
    /// The state of the commit itself: `green`, `failed`, `building`, `waiting_for_runner`, `waiting_for_slot`, `paused`, `superseded`,
    /// `cancelled`, `given_up`, `never_ingested`, `not_on_branch`, `waiting_for_report` or `no_project_verdict`.
    #[schema(value_type = CommitState)]
    pub reason: String,
    /// The head of the branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub head: Option<String>,
    /// One sentence for people.
    pub message: String,
    /// The latest request for the commit, or for the commit that merged it.
    #[schema(required = true)]
    pub request: Option<ValidationRequest>,
    /// The earliest green commit that contains it.
    #[schema(required = true)]
    pub green: Option<GreenCommit>,
    /// The newest commit with a verdict, if that contains it and no green one does.
    #[schema(required = true)]
    pub red: Option<String>,
    /// The path of the log of the request's latest attempt that has one.
    #[schema(required = true)]
    pub log: Option<String>,
    /// Set if no results have listed the project that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The options of an ingest.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PostIngest {
    /// Asks for a full build that no newer head supersedes, also if the head is red.
    #[serde(default)]
    pub force_full: bool,
}

/// The request of the head.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Ingested {
    /// `request/<queue>/<number>`.
    pub id: String,
    /// Its number within the queue.
    pub number: u64,
    /// The head.
    pub commit: String,
}

/// Pauses or resumes a queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutQueue {
    /// Whether waiting requests are held back. Those that have a slot finish.
    pub paused: bool,
}

/// A worker asks for an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TakeAttempt {
    /// The secret of the lease: a new random UUID for each attempt. A retry with the same one gets the same attempt.
    #[schema(min_length = 16, max_length = 128, example = "019db77b-4e45-7c1e-9a53-0d2f6f6f8a10")]
    pub lease: String,
    /// The name of the worker, for people.
    #[schema(min_length = 1, max_length = 255)]
    pub worker: String,
}

/// An attempt that a worker has the lease on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Assignment {
    /// The queue.
    pub queue: String,
    /// The number of the request.
    pub request: u64,
    /// The number of the attempt.
    pub attempt: u64,
    /// The URL or path of the repository, without credentials.
    pub git: String,
    /// The branch.
    pub branch: String,
    /// The commit to build.
    pub head: String,
    /// The green commit that an incremental build starts from.
    #[schema(required = true)]
    pub base: Option<String>,
    /// `request_id`, `attempt`, `mark` and `strategy`, for the build.
    pub metadata: BTreeMap<String, String>,
    /// The lease expires after this many seconds without a renewal.
    pub lease_s: u64,
    /// The build is red if it runs longer than this many seconds.
    pub deadline_s: u64,
}

/// A worker's heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RenewLease {
    /// The secret of the lease.
    #[schema(min_length = 16, max_length = 128)]
    pub lease: String,
    /// Whether the build has not started yet, as during the checkout. The deadline counts from the first renewal without this.
    #[serde(default)]
    pub preparing: bool,
    /// The page of the build at a CI system: `http` or `https`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 512)]
    pub url: Option<String>,
    /// New output of the build.
    #[serde(default)]
    pub output: String,
    /// How many bytes of UTF-8 the output has before `output`, so that a retry adds nothing twice.
    #[serde(default)]
    pub output_offset: u64,
}

/// A worker's result.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FinishAttempt {
    /// The secret of the lease.
    #[schema(min_length = 16, max_length = 128)]
    pub lease: String,
    /// `succeeded`, `failed` or `timed_out` if the build ran; otherwise `not_started`, `lost`, `cancelled`, or `returned` by a worker
    /// that stops.
    #[schema(value_type = AttemptOutcome)]
    pub outcome: String,
    /// The cause, such as `exit code 1`. It is cut to one line of 512 bytes.
    #[serde(default)]
    pub detail: String,
    /// The output of the build, of which the last MiB is kept. Without it, the output of the renewals is kept.
    #[serde(default)]
    pub output: String,
}

typed_fields! {
    ValidationQueue.runner: RunnerKind;
    ValidationQueue.colour: Option<Colour>;
    ValidationRequest.state: RequestState;
    ValidationRequest.strategy: Option<Strategy>;
    ValidationRequest.outcome_reason: Option<OutcomeReason>;
    ValidationAttempt.outcome: Option<AttemptOutcome>;
    ValidationWhy.reason: CommitState;
}

//! The JSON of runs and jobs, and what it means for an attempt.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{AttemptOutcome, Label, Mark, Run};
use plimsoll_server::http::remote_server::Url;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::validation::runner::RunStatus;

/// The answer to a dispatch, if it has a body.
#[derive(Deserialize)]
pub(super) struct Dispatched {
    workflow_run_id: u64,
    html_url: Option<String>,
}

impl Dispatched {
    pub(super) fn into_run(self) -> Run {
        run(self.workflow_run_id, self.html_url.as_deref())
    }
}

/// Runs, newest first.
#[derive(Deserialize)]
pub(super) struct RunPage {
    workflow_runs: Vec<WorkflowRun>,
}

impl RunPage {
    /// The oldest run with a mark in its name. A newer one is a copy that a user has dispatched.
    pub(super) fn with_mark(&self, mark: Mark) -> Option<Run> {
        let mark = mark.to_string();
        let found = self.workflow_runs.iter().rfind(|run| run.display_title.contains(&mark))?;
        Some(run(found.id, found.html_url.as_deref()))
    }
}

#[derive(Deserialize)]
pub(super) struct WorkflowRun {
    id: u64,
    html_url: Option<String>,
    /// The value of `run-name`.
    #[serde(default)]
    display_title: String,
    status: Option<String>,
    conclusion: Option<String>,
}

impl WorkflowRun {
    /// Values that GitHub may add later give no verdict.
    pub(super) fn status(&self) -> RunStatus {
        let conclusion = self.conclusion.as_deref().unwrap_or_default();
        let outcome = match (self.status.as_deref().unwrap_or_default(), conclusion) {
            ("completed", "") => return RunStatus::Finishing,
            ("completed", "success") => AttemptOutcome::Succeeded,
            ("completed", "failure") => AttemptOutcome::Failed,
            ("completed", "timed_out") => AttemptOutcome::TimedOut,
            ("completed", "cancelled") => AttemptOutcome::Cancelled,
            ("completed", "startup_failure" | "action_required" | "skipped") => AttemptOutcome::NotStarted,
            ("completed", _) => AttemptOutcome::Lost,
            ("in_progress", _) => return RunStatus::Running,
            _ => return RunStatus::Queued,
        };
        RunStatus::Ended(outcome, Label::new(&format!("conclusion {conclusion}")))
    }
}

fn run(id: u64, page: Option<&str>) -> Run {
    Run { id: Label::new(&id.to_string()), url: page.filter(|page| Url::parse(page).is_ok()).map(Label::new) }
}

#[derive(Deserialize)]
pub(super) struct JobPage {
    pub(super) jobs: Vec<Job>,
}

#[derive(Deserialize)]
pub(super) struct Job {
    id: u64,
    status: String,
    conclusion: Option<String>,
    /// RFC 3339.
    completed_at: Option<String>,
    steps: Option<Vec<IgnoredAny>>,
}

/// Whether jobs have failed, and none of them has run a step. GitHub reports a refusal to start them as a failure.
pub(super) fn failed_without_a_step(jobs: &[Job]) -> bool {
    let mut failed = jobs.iter().filter(|job| job.conclusion.as_deref() == Some("failure")).peekable();
    failed.peek().is_some() && failed.all(|job| job.steps.as_ref().is_some_and(Vec::is_empty))
}

/// The id of the job that explains the result best: the first to fail, or else one that still runs, or else the last to end.
pub(super) fn decisive_job(jobs: &[Job]) -> Option<u64> {
    let ended_at = |job: &&Job| job.completed_at.as_deref().and_then(UnixNanos::from_rfc3339);
    let failed = jobs.iter().filter(|job| matches!(job.conclusion.as_deref(), Some("failure" | "timed_out")));
    let ended = jobs.iter().filter(|job| job.conclusion.as_deref().is_some_and(|conclusion| conclusion != "skipped"));
    failed
        .min_by_key(ended_at)
        .or_else(|| jobs.iter().find(|job| job.status == "in_progress"))
        .or_else(|| ended.max_by_key(ended_at))
        .map(|job| job.id)
}

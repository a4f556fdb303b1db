//! The runs of GitHub Actions, and their jobs.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{CheckResult, Colour, CommitId, Label};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::forge_api::poll_error::PollError;
use crate::forges::listing::{Listing, Resource};
use crate::forges::report::{Check, link};

/// GitHub refuses the jobs of an account with an unpaid bill within seconds.
const REFUSED_WITHIN: Duration = Duration::from_secs(60);

/// The items of a list whose pages are objects, with the items in a field that is named after them.
pub(super) async fn items<Item: Resource>(listing: &mut Listing, path: &str) -> Result<Vec<Item>, PollError> {
    #[derive(Clone, Deserialize)]
    struct Page<Item> {
        #[serde(alias = "workflow_runs", alias = "jobs", alias = "check_runs")]
        items: Vec<Item>,
    }
    listing.until(path, |page: Page<Item>| page.items, |_| false).await
}

/// The runs that a push of a commit to a branch has started, oldest first.
pub(super) async fn of_push(
    listing: &mut Listing,
    commit: &CommitId,
    branch: &str,
) -> Result<Vec<WorkflowRun>, PollError> {
    let mut runs: Vec<WorkflowRun> =
        items(listing, &format!("/actions/runs?head_sha={commit}&event=push&per_page=100")).await?;
    runs.retain(|run| run.pushed_branch() == Some(branch));
    runs.sort_by_key(|run| run.id);
    Ok(runs)
}

/// GitHub lets `skipped` and `neutral` pass a required check, but nothing was tested then. Nor was it after a `startup_failure`.
pub(super) fn colour(conclusion: &str) -> Option<Colour> {
    match conclusion {
        "success" => Some(Colour::Green),
        "failure" | "error" | "timed_out" => Some(Colour::Red),
        _ => None,
    }
}

/// `ci.yml` for `.github/workflows/ci.yml`, which sometimes has `@` and a ref after it.
pub(super) fn file_of(path: &str) -> Option<&str> {
    path.split('@').next()?.rsplit('/').next()
}

#[derive(Deserialize)]
pub(super) struct WorkflowRunEvent {
    pub(super) workflow_run: WorkflowRun,
}

#[derive(Clone, Deserialize)]
pub(super) struct WorkflowRun {
    id: u64,
    pub(super) check_suite_id: Option<u64>,
    pub(super) run_attempt: Option<u32>,
    path: Option<String>,
    event: String,
    head_sha: String,
    head_branch: Option<String>,
    repository: Option<Repository>,
    head_repository: Option<Repository>,
    status: Option<String>,
    pub(super) conclusion: Option<String>,
    run_started_at: Option<String>,
    updated_at: Option<String>,
    html_url: Option<String>,
}

#[derive(Clone, PartialEq, Deserialize)]
struct Repository {
    id: u64,
}

/// A job, or the check run of any app. Each job is a check run too, with the same id.
#[derive(Clone, Deserialize)]
pub(super) struct Job {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) conclusion: Option<String>,
    completed_at: Option<String>,
    html_url: Option<String>,
    /// Only the list of a run's jobs has them.
    steps: Option<Vec<IgnoredAny>>,
}

impl WorkflowRun {
    pub(super) fn file(&self) -> Option<&str> {
        file_of(self.path.as_deref()?)
    }

    /// A fork can have a branch of the same name, and a pull request can come from the branch itself.
    fn pushed_branch(&self) -> Option<&str> {
        self.head_branch.as_deref().filter(|_| self.event == "push" && self.head_repository == self.repository)
    }

    /// When it has ended.
    fn ended_at(&self) -> Option<UnixNanos> {
        UnixNanos::from_rfc3339(self.updated_at.as_deref().filter(|_| self.status.as_deref() == Some("completed"))?)
    }

    pub(super) fn report(&self) -> Option<Check> {
        let (conclusion, at) = (self.conclusion.as_deref()?, self.ended_at()?);
        let result = CheckResult {
            check: Label::new(self.file()?),
            colour: colour(conclusion)?,
            at,
            id: self.id,
            link: link(self.html_url.as_deref()),
        };
        let started_at = self.run_started_at.as_deref().and_then(UnixNanos::from_rfc3339);
        Some(Check {
            commit: CommitId::parse(&self.head_sha).ok()?,
            branch: Some(self.pushed_branch()?.to_owned()),
            result,
            needs_listing: conclusion == "failure" && started_at.is_some_and(|start| at.since(start) < REFUSED_WITHIN),
        })
    }

    /// The jobs of its latest attempt.
    pub(super) async fn jobs(&self, listing: &mut Listing) -> Result<Vec<Job>, PollError> {
        let name = format!("jobs {}", self.id);
        if let Some(known) = self.ended_at().and_then(|at| listing.recall(&name, at)) {
            return Ok(known);
        }
        let jobs: Vec<Job> = match items(listing, &format!("/actions/runs/{}/jobs?per_page=100", self.id)).await {
            // The run was deleted meanwhile.
            Err(PollError::Absent(None)) => Vec::new(),
            listed => listed?,
        };
        if let Some(ended_at) = self.ended_at() {
            listing.remember(name, ended_at, jobs.clone());
        }
        Ok(jobs)
    }

    /// Whether it has failed only because GitHub has not started its jobs, as with a spending limit. That is no verdict on its commit.
    pub(super) async fn was_refused(&self, listing: &mut Listing) -> Result<bool, PollError> {
        if self.conclusion.as_deref() != Some("failure") {
            return Ok(false);
        }
        let jobs = self.jobs(listing).await?;
        let mut failed = jobs.iter().filter(|job| job.conclusion.as_deref() == Some("failure")).peekable();
        Ok(failed.peek().is_some() && failed.all(|job| job.steps.as_ref().is_some_and(Vec::is_empty)))
    }
}

impl Job {
    /// Its result, as the check of a name.
    pub(super) fn result(&self, name: &str) -> Option<CheckResult> {
        Some(CheckResult {
            check: Label::new(name),
            colour: colour(self.conclusion.as_deref()?)?,
            at: UnixNanos::from_rfc3339(self.completed_at.as_deref()?)?,
            id: self.id,
            link: link(self.html_url.as_deref()),
        })
    }

    /// Whether it has ended without testing anything.
    pub(super) fn is_skipped(&self) -> bool {
        matches!(self.conclusion.as_deref(), Some("skipped" | "neutral"))
    }
}

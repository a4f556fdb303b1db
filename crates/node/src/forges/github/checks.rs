//! GitHub's three kinds of checks: workflow runs, check runs and commit statuses.

use std::collections::BTreeMap;

use plimsoll_domain::ledger::validation::{CheckResult, Colour, CommitId, Label};
use plimsoll_domain::timestamp::UnixNanos;
use serde::Deserialize;

use crate::forge_api::poll_error::PollError;
use crate::forges::commit_status::Status;
use crate::forges::listing::{Listing, Resource};
use crate::forges::report::{Check, link};

/// Adds the checks of a commit to those `found` for other commits. It reads only the lists that can have one of `names`, as each list
/// needs a permission of its own.
pub(crate) async fn list(
    listing: &mut Listing,
    commit: &CommitId,
    names: &[Label],
    found: &mut Vec<Check>,
) -> Result<(), PollError> {
    let is_workflow = |name: &&str| matches!(name.rsplit_once('.'), Some((_, "yml" | "yaml")));
    let (workflows, mut others): (Vec<&str>, Vec<&str>) = names.iter().map(Label::as_str).partition(is_workflow);
    if !workflows.is_empty() {
        found.extend(workflow_runs(listing, commit).await?.iter().filter_map(WorkflowRun::report));
    }
    if !others.is_empty() {
        let statuses: Vec<Status> = listing.all(&format!("/commits/{commit}/statuses?per_page=100")).await?;
        found.extend(statuses.iter().filter_map(|status| status.report(commit.clone())));
        others.retain(|name| statuses.iter().all(|status| status.context != *name));
        others.retain(|name| !found.iter().any(|check| check.branch.is_none() && check.result.check.as_str() == *name));
    }
    if !others.is_empty() {
        found.extend(check_runs(listing, commit, &others).await?);
    }
    Ok(())
}

/// The items of a list whose pages are objects, with the items in a field that is named after them.
async fn items<Item: Resource>(listing: &mut Listing, path: &str) -> Result<Vec<Item>, PollError> {
    #[derive(Clone, Deserialize)]
    struct Page<Item> {
        #[serde(alias = "workflow_runs", alias = "check_suites", alias = "check_runs")]
        items: Vec<Item>,
    }
    listing.until(path, |page: Page<Item>| page.items, |_| false).await
}

async fn workflow_runs(listing: &mut Listing, commit: &CommitId) -> Result<Vec<WorkflowRun>, PollError> {
    items(listing, &format!("/actions/runs?head_sha={commit}&event=push&per_page=100")).await
}

/// A listed check run does not name its branch. Its suite does, or the workflow run of a job.
async fn check_runs(listing: &mut Listing, commit: &CommitId, names: &[&str]) -> Result<Vec<Check>, PollError> {
    let mut runs: Vec<CheckRun> =
        items(listing, &format!("/commits/{commit}/check-runs?filter=all&per_page=100")).await?;
    runs.retain(|run| names.contains(&run.name.as_str()));
    let (jobs, of_apps): (Vec<_>, Vec<_>) = runs.into_iter().partition(CheckRun::is_job);
    let mut found = Vec::new();
    if !jobs.is_empty() {
        let workflows = workflow_runs(listing, commit).await?;
        let branches = workflows.iter().filter_map(|run| run.check_suite_id.zip(run.pushed_branch()));
        found.extend(on_branches(&jobs, &branches.collect()));
    }
    if !of_apps.is_empty() {
        let suites: Vec<CheckSuite> = items(listing, &format!("/commits/{commit}/check-suites?per_page=100")).await?;
        let branches = suites.iter().filter_map(|suite| Some((suite.id, suite.head_branch.as_deref()?)));
        found.extend(on_branches(&of_apps, &branches.collect()));
    }
    Ok(found)
}

fn on_branches(runs: &[CheckRun], branches_by_suite: &BTreeMap<u64, &str>) -> Vec<Check> {
    runs.iter().filter_map(|run| run.report(branches_by_suite.get(&run.check_suite.as_ref()?.id)?)).collect()
}

/// GitHub lets `skipped` and `neutral` pass a required check, but nothing was tested then.
fn colour(conclusion: &str) -> Option<Colour> {
    match conclusion {
        "success" => Some(Colour::Green),
        "failure" | "error" | "timed_out" | "startup_failure" => Some(Colour::Red),
        _ => None,
    }
}

#[derive(Deserialize)]
pub(super) struct WorkflowRunEvent {
    pub(super) workflow_run: WorkflowRun,
}

#[derive(Clone, Deserialize)]
pub(super) struct WorkflowRun {
    id: u64,
    check_suite_id: Option<u64>,
    /// The workflow's file, such as `.github/workflows/ci.yml`, sometimes with `@` and a ref after it.
    path: Option<String>,
    event: String,
    head_sha: String,
    head_branch: Option<String>,
    repository: Option<Repository>,
    head_repository: Option<Repository>,
    status: Option<String>,
    conclusion: Option<String>,
    updated_at: Option<String>,
    html_url: Option<String>,
}

#[derive(Clone, PartialEq, Deserialize)]
struct Repository {
    id: u64,
}

impl WorkflowRun {
    /// A fork can have a branch of the same name, and a pull request can come from the branch itself.
    fn pushed_branch(&self) -> Option<&str> {
        self.head_branch.as_deref().filter(|_| self.event == "push" && self.head_repository == self.repository)
    }

    pub(super) fn report(&self) -> Option<Check> {
        let conclusion = self.conclusion.as_deref().filter(|_| self.status.as_deref() == Some("completed"))?;
        let result = CheckResult {
            check: Label::new(self.path.as_deref()?.split('@').next()?.rsplit('/').next()?),
            colour: colour(conclusion)?,
            at: UnixNanos::from_rfc3339(self.updated_at.as_deref()?)?,
            id: self.id,
            link: link(self.html_url.as_deref()),
        };
        Some(Check {
            commit: CommitId::parse(&self.head_sha).ok()?,
            branch: Some(self.pushed_branch()?.to_owned()),
            result,
        })
    }
}

#[derive(Deserialize)]
pub(super) struct CheckRunEvent {
    check_run: CheckRun,
}

impl CheckRunEvent {
    /// The delivery of a job does not tell whether it ran for a push or a pull request, so jobs are left to the poller.
    pub(super) fn report(&self) -> Option<Check> {
        let run = Some(&self.check_run).filter(|run| !run.is_job())?;
        run.report(run.check_suite.as_ref()?.head_branch.as_deref()?)
    }
}

#[derive(Clone, Deserialize)]
struct CheckRun {
    id: u64,
    name: String,
    head_sha: String,
    conclusion: Option<String>,
    completed_at: Option<String>,
    html_url: Option<String>,
    check_suite: Option<CheckSuite>,
    app: Option<GithubApp>,
}

#[derive(Clone, Deserialize)]
struct CheckSuite {
    id: u64,
    /// `None` for a push to a fork.
    head_branch: Option<String>,
}

#[derive(Clone, Deserialize)]
struct GithubApp {
    slug: Option<String>,
}

impl CheckRun {
    /// Whether the check run is a job of GitHub Actions.
    fn is_job(&self) -> bool {
        self.app.as_ref().is_some_and(|app| app.slug.as_deref() == Some("github-actions"))
    }

    fn report(&self, branch: &str) -> Option<Check> {
        let result = CheckResult {
            check: Label::new(&self.name),
            colour: colour(self.conclusion.as_deref()?)?,
            at: UnixNanos::from_rfc3339(self.completed_at.as_deref()?)?,
            id: self.id,
            link: link(self.html_url.as_deref()),
        };
        Some(Check { commit: CommitId::parse(&self.head_sha).ok()?, branch: Some(branch.to_owned()), result })
    }
}

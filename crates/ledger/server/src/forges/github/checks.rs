//! GitHub's kinds of checks: workflow runs, their jobs, the check runs of other apps, and commit statuses.
//!
//! A name does not identify a check: two workflows can each have a job `test`, and another CI system a status `test`. All *bearers* of a
//! required name must pass. `ci.yml/test` names the job of one workflow.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_ledger_domain::validation::{CheckResult, Colour, CommitId, Label};
use serde::Deserialize;

use super::workflow_runs::{self, Job, WorkflowRun, items};
use crate::forge_api::poll_error::PollError;
use crate::forges::commit_status::Status;
use crate::forges::listing::{Listing, filter};
use crate::forges::report::{Check, CommitChecks, Report};
use crate::validation::settings::is_workflow;

/// The result of each bearer of a name; `None` for a bearer that has none yet, or was cancelled.
type Bearers = Vec<Option<CheckResult>>;

/// The jobs with a required name that earlier runs have had, as the file of the workflow and the name. A job that `needs` another job is
/// not listed until it starts.
#[derive(Clone, Default)]
pub(crate) struct KnownJobs(BTreeSet<(String, String)>);

impl KnownJobs {
    /// Whether a run that lists no job of a name may still get one, or was cancelled before it did.
    fn is_missing(&mut self, run: &WorkflowRun, file: &str, name: &str, is_listed: bool) -> bool {
        let job = (file.to_owned(), name.to_owned());
        if is_listed {
            self.0.insert(job);
            return false;
        }
        if matches!(run.conclusion.as_deref(), Some("success" | "failure" | "skipped")) {
            self.0.remove(&job);
        }
        self.0.contains(&job)
    }
}

/// The checks of a commit that have one of `names`. Each list needs a permission of its own, so only those are read that can have a name.
pub(crate) async fn list(
    listing: &mut Listing,
    commit: &CommitId,
    branch: &str,
    names: &[Label],
    known: &mut KnownJobs,
) -> Result<CommitChecks, PollError> {
    let (workflows, others): (Vec<&str>, Vec<&str>) =
        names.iter().map(Label::as_str).partition(|name| is_workflow(name));
    let mut found = CommitChecks::default();
    let mut bearers = BTreeMap::<&str, Bearers>::new();
    let plain: Vec<&str> = others.iter().copied().filter(|name| split_job(name).0.is_none()).collect();
    let statuses = if plain.is_empty() { None } else { if_permitted(statuses(listing, commit).await, &mut found)? };
    if let Some(statuses) = &statuses {
        for name in &plain {
            let own = statuses.iter().filter(|status| status.context == *name);
            let results = own.map(|status| status.report(commit.clone()).map(|check| check.result));
            bearers.entry(name).or_default().extend(newest(results));
        }
    }
    // Fine-grained tokens cannot read check runs. They find the jobs through their runs, with a request for each run.
    let mut check_runs = Some(Vec::new());
    if !others.is_empty() {
        check_runs = if_permitted(self::check_runs(listing, commit, &others).await, &mut found)?;
    }
    let (jobs, of_apps): (Vec<_>, Vec<_>) = check_runs.iter().flatten().partition(|run| run.is_job());
    for name in plain {
        let mut by_app = BTreeMap::<_, Bearers>::new();
        for run in of_apps.iter().filter(|run| run.job.name == name && !run.job.is_skipped()) {
            by_app.entry(run.app_slug()).or_default().push(run.job.result(name));
        }
        bearers.entry(name).or_default().extend(by_app.into_values().filter_map(newest));
    }
    let runs = match (workflows.is_empty(), &check_runs) {
        (true, Some(_)) if jobs.is_empty() && known.0.is_empty() => Vec::new(),
        (true, None) if statuses.is_none() => runs_instead(listing, commit, branch).await?,
        (true, None) => if_permitted(runs_instead(listing, commit, branch).await, &mut found)?.unwrap_or_default(),
        _ => workflow_runs::of_push(listing, commit, branch).await?,
    };
    found.has_runs = !runs.is_empty();
    let mut latest_runs = BTreeMap::new();
    for run in &runs {
        let Some(file) = run.file() else { continue };
        latest_runs.insert(file, run);
        if workflows.contains(&file) && run.conclusion.as_deref() != Some("skipped") {
            found.started.insert(Label::new(file));
            if !run.was_refused(listing).await? {
                found.finished.extend(run.report());
            }
        }
    }
    for (file, run) in latest_runs.into_iter().filter(|_| !others.is_empty()) {
        let own = if check_runs.is_some() { jobs_of(run, &jobs) } else { run.jobs(listing).await? };
        for name in &others {
            let (workflow, job) = split_job(name);
            let named: Vec<&Job> =
                own.iter().filter(|one| one.name == job && workflow.is_none_or(|own| own == file)).collect();
            // A job is also skipped when a job that it needs has failed.
            let may_be_blocked = !matches!(run.conclusion.as_deref(), Some("success" | "skipped"));
            if known.is_missing(run, file, name, !named.is_empty()) {
                bearers.entry(name).or_default().push(None);
            }
            for one in named.into_iter().filter(|one| !one.is_skipped() || may_be_blocked) {
                let is_refused = one.conclusion.as_deref() == Some("failure") && run.was_refused(listing).await?;
                bearers.entry(name).or_default().push(one.result(name).filter(|_| !is_refused));
            }
        }
    }
    let of_all = bearers.into_values().filter_map(|bearers| combined(&bearers));
    found.finished.extend(of_all.map(|result| Check {
        commit: commit.clone(),
        branch: None,
        result,
        needs_listing: false,
    }));
    Ok(found)
}

/// `ci.yml` and `test` for `ci.yml/test`. Another name with a slash, such as `buildkite/web`, names no workflow.
fn split_job(name: &str) -> (Option<&str>, &str) {
    name.split_once('/').filter(|(file, _)| is_workflow(file)).map_or((None, name), |(file, job)| (Some(file), job))
}

/// The newest result among the attempts of one bearer; `None` if there is no attempt.
fn newest(attempts: impl IntoIterator<Item = Option<CheckResult>>) -> Option<Option<CheckResult>> {
    attempts.into_iter().max_by_key(|result| result.as_ref().map(CheckResult::order))
}

/// Red if any bearer is red, and green once all are green. It has the time of the newest result, so that it replaces each of them.
fn combined(bearers: &Bearers) -> Option<CheckResult> {
    let results = || bearers.iter().flatten();
    let decisive = results().max_by_key(|result| (result.colour == Colour::Red, result.order()))?;
    let (at, id, _) = results().map(CheckResult::order).max()?;
    (decisive.colour == Colour::Red || bearers.iter().all(Option::is_some)).then(|| CheckResult {
        at,
        id,
        ..decisive.clone()
    })
}

/// The jobs of a run among the check runs of its commit. After a second attempt, those have the earlier attempt too.
fn jobs_of(run: &WorkflowRun, check_runs: &[&CheckRun]) -> Vec<Job> {
    let suite = |one: &CheckRun| one.check_suite.as_ref().map(|suite| suite.id);
    let own: Vec<&Job> = check_runs.iter().filter(|one| suite(one) == run.check_suite_id).map(|one| &one.job).collect();
    let is_repeated =
        |job: &Job| run.run_attempt > Some(1) && own.iter().any(|other| other.name == job.name && other.id > job.id);
    own.iter().filter(|job| !is_repeated(job)).map(|job| (*job).clone()).collect()
}

/// `None` if the token may not read a list.
fn if_permitted<Items>(read: Result<Items, PollError>, found: &mut CommitChecks) -> Result<Option<Items>, PollError> {
    match read {
        Err(denied @ PollError::Absent(Some(_))) => {
            found.denied = Some(denied);
            Ok(None)
        }
        read => read.map(Some),
    }
}

async fn statuses(listing: &mut Listing, commit: &CommitId) -> Result<Vec<Status>, PollError> {
    listing.check_permission("statuses")?;
    let read = listing.all(&format!("/commits/{commit}/statuses?per_page=100")).await;
    listing.note_permission("statuses", read)
}

async fn check_runs(listing: &mut Listing, commit: &CommitId, names: &[&str]) -> Result<Vec<CheckRun>, PollError> {
    listing.check_permission("check runs")?;
    let names: Vec<&str> = names.iter().map(|name| split_job(name).1).collect();
    // Scheduled jobs pile up on an idle head. The filter takes only one name.
    let only = filter("check_name", names.first().copied().filter(|_| names.len() == 1));
    let read = items(listing, &format!("/commits/{commit}/check-runs?filter=all{only}&per_page=100")).await;
    let mut runs: Vec<CheckRun> = listing.note_permission("check runs", read)?;
    runs.retain(|run| names.contains(&run.job.name.as_str()));
    Ok(runs)
}

/// The runs of a commit, for a token that may not read check runs, and perhaps not these either.
async fn runs_instead(listing: &mut Listing, commit: &CommitId, branch: &str) -> Result<Vec<WorkflowRun>, PollError> {
    listing.check_permission("runs")?;
    let read = workflow_runs::of_push(listing, commit, branch).await;
    listing.note_permission("runs", read)
}

/// A delivered failure makes its name red. A delivered success does not tell of the other bearers.
pub(super) fn of_one_bearer(check: Check) -> Report {
    Report::Check(Check { needs_listing: check.result.colour == Colour::Green, ..check })
}

#[derive(Deserialize)]
pub(super) struct CheckRunEvent {
    check_run: CheckRun,
}

impl CheckRunEvent {
    /// The delivery of a job does not tell whether it ran for a push or a pull request, so jobs are left to the poller.
    ///
    /// Another app runs once for a commit, whichever branch gets it first. With a merge queue, that is never the trunk.
    pub(super) fn report(&self) -> Option<Check> {
        let CheckRun { job, head_sha, .. } = Some(&self.check_run).filter(|run| !run.is_job())?;
        let commit = CommitId::parse(head_sha).ok()?;
        Some(Check { commit, branch: None, result: job.result(&job.name)?, needs_listing: false })
    }
}

#[derive(Clone, Deserialize)]
struct CheckRun {
    #[serde(flatten)]
    job: Job,
    head_sha: String,
    check_suite: Option<CheckSuite>,
    app: Option<GithubApp>,
}

#[derive(Clone, Deserialize)]
struct CheckSuite {
    id: u64,
}

#[derive(Clone, Deserialize)]
struct GithubApp {
    slug: Option<String>,
}

impl CheckRun {
    fn app_slug(&self) -> Option<&str> {
        self.app.as_ref()?.slug.as_deref()
    }

    /// Whether the check run is a job of GitHub Actions.
    fn is_job(&self) -> bool {
        self.app_slug() == Some("github-actions")
    }
}

//! GitHub's deployments. Each has a list of statuses, and a `success` may be followed by a `failure` or by `inactive`.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::convert::identity;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::environments::{ReportId, Source};
use plimsoll_ledger_domain::validation::CommitId;
use serde::Deserialize;

use super::workflow_runs::file_of;
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::{Listing, filter};
use crate::forges::report::{self, Job, Maker, Outcome, USUAL_TASK};
use crate::validation::settings::is_workflow;

/// The statuses of each deployment cost a request, so the history is read only this far.
const DEPLOYMENTS_MAX: usize = 100;

/// The most deployments of one list whose statuses are read, also if an environment has had no success among them.
const ASKED_MAX: usize = 200;

/// GitHub deletes older statuses.
const STATUSES_KEPT_FOR: Duration = Duration::from_secs(90 * 86_400);

/// The most deployments of one environment that are read beyond that time.
const EXPIRED_MAX: usize = 5;

/// How far the list of an environment has been read.
#[derive(Default)]
struct Progress<'a> {
    /// The commit of its newest success that is a deployment.
    running: Option<&'a str>,
    /// The number of its deployments whose statuses may be deleted.
    expired: usize,
}

/// The deployments that have changed since a time, and older ones back to the newest success of each environment for which
/// `is_deployment` holds.
pub(crate) async fn list(
    listing: &mut Listing,
    options: &ForgeOptions,
    environment: Option<&str>,
    since: UnixNanos,
    is_deployment: impl Fn(&report::Deployment) -> bool,
) -> Result<Vec<report::Deployment>, PollError> {
    let is_old = |deployment: &Deployment| deployment.updated_at() < since;
    let path = format!("/deployments?per_page=100{}", filter("environment", environment));
    let mut deployments: Vec<Deployment> = listing.until(&path, identity, is_old).await?;
    deployments.retain(|deployment| !deployment.transient_environment && options.counts(&deployment.environment));
    deployments.sort_by_key(|deployment| Reverse(deployment.id));
    let mut found = Vec::new();
    let mut progress = BTreeMap::<&str, Progress<'_>>::new();
    let mut active = Vec::new();
    let mut asked = 0;
    for deployment in &deployments {
        let Progress { running, expired } = progress.entry(&deployment.environment).or_default();
        // Several jobs may have deployed the running commit, and it runs while any of their deployments is active.
        let is_earlier = running.is_some_and(|commit| commit != deployment.sha);
        if (is_earlier && (is_old(deployment) || asked >= DEPLOYMENTS_MAX))
            || asked == ASKED_MAX
            || *expired == EXPIRED_MAX
        {
            continue;
        }
        asked += 1;
        *expired += usize::from(deployment.has_expired(listing));
        let mut records = deployment.records(listing, options).await?;
        // The success of any later job makes it inactive, also of a job that deploys nothing.
        if active.iter().any(|later: &report::Deployment| later.environment == deployment.environment) {
            records.retain(|record| record.outcome != Outcome::Inactive);
        }
        if records.iter().any(|record| record.outcome == Outcome::Succeeded && is_deployment(record)) {
            running.get_or_insert(&deployment.sha);
        }
        active.extend(records.last().filter(|last| last.outcome == Outcome::Succeeded).cloned());
        found.extend(records);
    }
    let is_active = |record: &report::Deployment| {
        active.iter().any(|other| (&other.environment, &other.commit) == (&record.environment, &record.commit))
    };
    found.retain(|record| record.outcome != Outcome::Inactive || !is_active(record));
    Ok(found)
}

#[derive(Deserialize)]
pub(super) struct DeploymentStatusEvent {
    deployment: Deployment,
    deployment_status: Status,
    workflow_run: Option<Run>,
}

impl DeploymentStatusEvent {
    /// Whether an inactive deployment has a successor, only the list tells.
    pub(super) fn report(&self) -> Option<report::Deployment> {
        let maker = match self.workflow_run.as_ref().and_then(Run::job) {
            Some(job) => Maker::Job(job),
            None if self.deployment_status.run_id().is_some() => Maker::UnknownJob,
            None => Maker::Program,
        };
        self.deployment.report(&self.deployment_status, maker).filter(|record| record.outcome != Outcome::Inactive)
    }
}

#[derive(Clone, Deserialize)]
struct Deployment {
    id: u64,
    node_id: Option<String>,
    sha: String,
    r#ref: Option<String>,
    task: Option<String>,
    environment: String,
    #[serde(default)]
    transient_environment: bool,
    /// The time of its latest status.
    updated_at: String,
}

#[derive(Clone, Default, Deserialize)]
struct Status {
    id: u64,
    state: String,
    created_at: String,
    /// A status can move its deployment to another environment.
    environment: Option<String>,
    environment_url: Option<String>,
    /// For a job of GitHub Actions: `https://github.com/acme/web/actions/runs/7/job/9`.
    log_url: Option<String>,
}

#[derive(Clone, Deserialize)]
struct Run {
    path: Option<String>,
    event: Option<String>,
}

impl Run {
    fn job(&self) -> Option<Job> {
        Some(Job { name: self.path.as_deref().and_then(file_of).map(str::to_owned), event: self.event.clone()? })
    }
}

impl Deployment {
    fn updated_at(&self) -> UnixNanos {
        UnixNanos::from_rfc3339(&self.updated_at).unwrap_or_default()
    }

    fn has_expired(&self, listing: &Listing) -> bool {
        listing.client.now().since(self.updated_at()) > STATUSES_KEPT_FOR
    }

    /// Its successes, oldest first, and then its latest status if that is a failure or `inactive`.
    async fn records(
        &self,
        listing: &mut Listing,
        options: &ForgeOptions,
    ) -> Result<Vec<report::Deployment>, PollError> {
        let name = format!("deployment {}", self.id);
        if let Some(known) = listing.recall(&name, self.updated_at()) {
            return Ok(known);
        }
        let mut statuses: Vec<Status> = listing.all(&format!("/deployments/{}/statuses?per_page=100", self.id)).await?;
        if statuses.is_empty() && self.has_expired(listing) {
            statuses.extend(self.lasting_success(listing).await?);
        }
        statuses.sort_by_key(|status| status.id);
        let latest = statuses.last().map(|latest| latest.id);
        statuses.retain(|status| {
            status.outcome().is_some_and(|one| one == Outcome::Succeeded || Some(status.id) == latest)
        });
        let maker = maker_of(listing, options, &statuses).await?;
        let records: Vec<_> = statuses.iter().filter_map(|status| self.report(status, maker.clone())).collect();
        listing.remember(name, self.updated_at(), records.clone());
        Ok(records)
    }

    /// Stands in for a status that GitHub has deleted. The deployment keeps its state, which only GraphQL tells.
    async fn lasting_success(&self, listing: &Listing) -> Result<Option<Status>, PollError> {
        let Some(id) = &self.node_id else { return Ok(None) };
        let query = format!("{{ node(id: {}) {{ ... on Deployment {{ state }} }} }}", serde_json::json!(id));
        let answer = match listing.client.query(&query).await {
            // GraphQL needs a token, also for a public repository.
            Err(PollError::Absent(_) | PollError::Refused) => return Ok(None),
            answer => answer?,
        };
        let is_active = matches!(answer["data"]["node"]["state"].as_str(), Some("ACTIVE" | "SUCCESS"));
        let (state, created_at) = ("success".to_owned(), self.updated_at.clone());
        Ok(is_active.then(|| Status { id: self.id, state, created_at, ..Status::default() }))
    }

    fn report(&self, status: &Status, maker: Maker) -> Option<report::Deployment> {
        let environment = status.environment.as_ref().filter(|name| !name.is_empty()).unwrap_or(&self.environment);
        let task = self.task.clone().filter(|task| !task.is_empty()).unwrap_or_else(|| USUAL_TASK.to_owned());
        Some(report::Deployment {
            id: ReportId { source: Source::Github, number: status.id },
            at: UnixNanos::from_rfc3339(&status.created_at)?,
            outcome: status.outcome().filter(|_| !self.transient_environment)?,
            environment: environment.clone(),
            commit: CommitId::parse(&self.sha).ok()?,
            url: status.environment_url.clone(),
            task,
            reference: self.r#ref.clone(),
            maker,
        })
    }
}

impl Status {
    fn outcome(&self) -> Option<Outcome> {
        match self.state.as_str() {
            "success" => Some(Outcome::Succeeded),
            "failure" | "error" => Some(Outcome::Failed),
            "inactive" => Some(Outcome::Inactive),
            _ => None,
        }
    }

    fn run_id(&self) -> Option<u64> {
        self.log_url.as_ref()?.split_once("/actions/runs/")?.1.split(['/', '?']).next()?.parse().ok()
    }
}

/// What has written these statuses. Without the permission *Actions*, a poll fails only if the configuration names a workflow.
async fn maker_of(listing: &mut Listing, options: &ForgeOptions, statuses: &[Status]) -> Result<Maker, PollError> {
    let Some(id) = statuses.iter().find_map(Status::run_id) else { return Ok(Maker::Program) };
    let is_needed = options.deployed_by.iter().chain(&options.deploys_run_commit).any(|name| is_workflow(name));
    if !is_needed && listing.check_permission("runs").is_err() {
        return Ok(Maker::UnknownJob);
    }
    let read = listing.one::<Run>(&format!("/actions/runs/{id}")).await;
    match listing.note_permission("runs", read) {
        Ok(run) => Ok(run.job().map_or(Maker::UnknownJob, Maker::Job)),
        Err(PollError::Absent(denied)) if denied.is_none() || !is_needed => Ok(Maker::UnknownJob),
        Err(error) => Err(error),
    }
}

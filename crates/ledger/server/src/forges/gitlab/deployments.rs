//! GitLab's deployments, which look different in listings and in webhooks.

use std::convert::identity;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::environments::{ReportId, Source};
use plimsoll_ledger_domain::validation::CommitId;
use serde::Deserialize;

use super::time;
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::{Listing, filter};
use crate::forges::report::{self, Deployment, Maker, Outcome, USUAL_TASK};

/// GitLab wants this order together with both filters. With a fixed time, the URL and so its entity tag stay the same.
const SUCCESSES: &str =
    "/deployments?status=success&order_by=finished_at&finished_after=2000-01-01T00:00:00Z&sort=desc&per_page=50";

/// GitLab refuses a shorter search.
const SEARCH_LETTERS_MIN: usize = 3;

/// A list has the time at which the job has ended. A delivery has the time at which the deployment has heard of that.
pub(crate) const DELIVERED_AFTER_MAX: Duration = Duration::from_secs(10);

/// What has made a deployment, which a delivery does not tell.
pub(crate) async fn maker_of(listing: &mut Listing, id: u64) -> Result<Maker, PollError> {
    Ok(listing.one::<Listed>(&format!("/deployments/{id}")).await?.maker())
}

/// GitLab's filter tells `Production` from `production`, and the settings do not.
pub(crate) async fn list(
    listing: &mut Listing,
    environment: Option<&str>,
    since: UnixNanos,
) -> Result<Vec<Deployment>, PollError> {
    let mut found = list_as_spelled(listing, environment, since).await?;
    if let Some(name) = environment.filter(|_| found.is_empty()) {
        for spelling in other_spellings(listing, name).await? {
            found.extend(list_as_spelled(listing, Some(&spelling), since).await?);
        }
    }
    Ok(found)
}

async fn other_spellings(listing: &mut Listing, name: &str) -> Result<Vec<String>, PollError> {
    let search = filter("search", Some(name).filter(|name| name.chars().count() >= SEARCH_LETTERS_MIN));
    let environments = match listing.all::<Environment>(&format!("/environments?per_page=100{search}")).await {
        // The list of all deployments still brings the new ones.
        Err(PollError::Absent(_)) => Vec::new(),
        listed => listed?,
    };
    let names = environments.into_iter().map(|environment| environment.name);
    Ok(names.filter(|other| other != name && other.eq_ignore_ascii_case(name)).collect())
}

async fn list_as_spelled(
    listing: &mut Listing,
    environment: Option<&str>,
    since: UnixNanos,
) -> Result<Vec<Deployment>, PollError> {
    let path = format!("{SUCCESSES}{}", filter("environment", environment));
    let listed = listing.until(&path, identity, |listed: &Listed| listed.finished_at() < Some(since)).await?;
    Ok(listed.into_iter().filter_map(Listed::report).collect())
}

/// GitLab has no flag for transient environments. Review apps are in this folder by convention.
fn counts(status: &str, environment: &str) -> bool {
    status == "success" && !environment.starts_with("review/")
}

#[derive(Clone, Deserialize)]
struct Listed {
    id: u64,
    sha: String,
    r#ref: Option<String>,
    status: String,
    updated_at: String,
    environment: Environment,
    /// `None` if the deployment was made through the API.
    deployable: Option<Job>,
}

#[derive(Clone, Deserialize)]
struct Environment {
    name: String,
    external_url: Option<String>,
}

#[derive(Clone, Deserialize)]
struct Job {
    name: Option<String>,
    finished_at: Option<String>,
    pipeline: Option<Pipeline>,
}

#[derive(Clone, Deserialize)]
struct Pipeline {
    source: Option<String>,
}

impl Job {
    fn maker(&self) -> Maker {
        match self.pipeline.as_ref().and_then(|pipeline| pipeline.source.clone()) {
            Some(event) => Maker::Job(report::Job { name: self.name.clone(), event }),
            None => Maker::UnknownJob,
        }
    }
}

impl Listed {
    fn finished_at(&self) -> Option<UnixNanos> {
        time::parse(self.deployable.as_ref().and_then(|job| job.finished_at.as_ref()).unwrap_or(&self.updated_at))
    }

    fn maker(&self) -> Maker {
        self.deployable.as_ref().map_or(Maker::Program, Job::maker)
    }

    fn report(self) -> Option<Deployment> {
        if !counts(&self.status, &self.environment.name) {
            return None;
        }
        Some(Deployment {
            id: ReportId { source: Source::Gitlab, number: self.id },
            at: self.finished_at()?,
            maker: self.maker(),
            environment: self.environment.name,
            commit: CommitId::parse(&self.sha).ok()?,
            url: self.environment.external_url,
            outcome: Outcome::Succeeded,
            task: USUAL_TASK.to_owned(),
            reference: self.r#ref,
        })
    }
}

/// Old versions of GitLab send no id and no time. Their deployments are left to the poller.
#[derive(Deserialize)]
pub(super) struct DeploymentEvent {
    deployment_id: Option<u64>,
    status: String,
    status_changed_at: Option<String>,
    /// The id of the job. A delivery has neither its name nor the source of its pipeline.
    deployable_id: Option<u64>,
    r#ref: Option<String>,
    environment: String,
    environment_external_url: Option<String>,
    /// The only field with the full id of the commit.
    commit_url: Option<String>,
}

impl DeploymentEvent {
    pub(super) fn report(self) -> Option<Deployment> {
        if !counts(&self.status, &self.environment) {
            return None;
        }
        Some(Deployment {
            id: ReportId { source: Source::Gitlab, number: self.deployment_id? },
            at: time::parse(&self.status_changed_at?)?,
            environment: self.environment,
            commit: CommitId::parse(self.commit_url?.rsplit('/').next()?).ok()?,
            url: self.environment_external_url,
            outcome: Outcome::Succeeded,
            task: USUAL_TASK.to_owned(),
            reference: self.r#ref,
            maker: if self.deployable_id.is_some() { Maker::UnknownJob } else { Maker::Program },
        })
    }
}

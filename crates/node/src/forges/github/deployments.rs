//! GitHub's deployments. A deployment counts as running from its status `success` on, regardless of later statuses.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::convert::identity;

use plimsoll_domain::ledger::environments::{ReportId, Source};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::timestamp::UnixNanos;
use serde::Deserialize;

use crate::forge_api::options::ForgeOptions;
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::{Listing, filter};
use crate::forges::report;

/// The statuses of each deployment cost a request, so the history is read only this far.
const DEPLOYMENTS_MAX: usize = 100;

/// The most deployments of one list whose statuses are read, also if an environment has had no success among them.
const ASKED_MAX: usize = 200;

/// The deployments that have changed since a time, and older ones back to the newest success of each environment.
pub(crate) async fn list(
    listing: &mut Listing,
    options: &ForgeOptions,
    environment: Option<&str>,
    since: UnixNanos,
) -> Result<Vec<report::Deployment>, PollError> {
    let is_old = |deployment: &Deployment| UnixNanos::from_rfc3339(&deployment.updated_at) < Some(since);
    let path = format!("/deployments?per_page=100{}", filter("environment", environment));
    let mut deployments: Vec<Deployment> = listing.until(&path, identity, is_old).await?;
    deployments.retain(|deployment| !deployment.transient_environment && options.counts(&deployment.environment));
    deployments.sort_by_key(|deployment| Reverse(deployment.id));
    let mut found = Vec::new();
    let mut succeeded = BTreeSet::new();
    let mut asked = 0;
    for deployment in &deployments {
        let is_enough = succeeded.contains(&deployment.environment) && (is_old(deployment) || asked >= DEPLOYMENTS_MAX);
        if is_enough || asked == ASKED_MAX {
            continue;
        }
        asked += 1;
        let statuses: Vec<Status> =
            listing.all(&format!("/deployments/{}/statuses?per_page=100", deployment.id)).await?;
        for success in statuses.iter().filter_map(|status| deployment.report(status)) {
            succeeded.insert(&deployment.environment);
            found.push(success);
        }
    }
    Ok(found)
}

#[derive(Deserialize)]
pub(super) struct DeploymentStatusEvent {
    deployment: Deployment,
    deployment_status: Status,
}

impl DeploymentStatusEvent {
    pub(super) fn report(&self) -> Option<report::Deployment> {
        self.deployment.report(&self.deployment_status)
    }
}

#[derive(Clone, Deserialize)]
struct Deployment {
    id: u64,
    sha: String,
    environment: String,
    #[serde(default)]
    transient_environment: bool,
    updated_at: String,
}

#[derive(Clone, Deserialize)]
struct Status {
    id: u64,
    state: String,
    created_at: String,
    /// A status can move its deployment to another environment.
    environment: Option<String>,
    environment_url: Option<String>,
}

impl Deployment {
    fn report(&self, status: &Status) -> Option<report::Deployment> {
        if status.state != "success" || self.transient_environment {
            return None;
        }
        Some(report::Deployment {
            id: ReportId { source: Source::Github, number: status.id },
            at: UnixNanos::from_rfc3339(&status.created_at)?,
            environment: status
                .environment
                .as_ref()
                .filter(|name| !name.is_empty())
                .unwrap_or(&self.environment)
                .clone(),
            commit: CommitId::parse(&self.sha).ok()?,
            url: status.environment_url.clone(),
        })
    }
}

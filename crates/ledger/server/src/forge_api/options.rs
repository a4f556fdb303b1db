//! Connections to forges, as the configuration describes them.

use std::time::Duration;

use plimsoll_conventions::history::matches_pattern;
use plimsoll_ledger_domain::environments::EnvironmentName;
use plimsoll_ledger_domain::whereabouts::RepositoryName;

use super::account::Account;

/// The connection of a repository to its forge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForgeOptions {
    pub account: Account,
    /// The forge's name for the repository.
    pub path: RepositoryName,
    /// Patterns of the environments that count.
    pub(crate) deployments: Vec<String>,
    /// Patterns of the workflows, jobs and tasks that deploy. The records of others are ignored, unless it is empty.
    pub(crate) deployed_by: Vec<String>,
    /// The same for the jobs that deploy the commit of their run, regardless of the trigger.
    pub(crate) deploys_run_commit: Vec<String>,
    /// The environments that the comment on a pull request lists. Without any, there are no comments.
    pub(crate) comment: Vec<EnvironmentName>,
    /// The interval of the poller; `None` turns it off.
    pub(crate) poll: Option<Duration>,
}

impl ForgeOptions {
    /// Whether deployments to an environment count. Letter case is ignored, as at GitHub.
    pub(crate) fn counts(&self, environment: &str) -> bool {
        self.deployments.iter().any(|pattern| matches_pattern(&pattern.to_lowercase(), &environment.to_lowercase()))
    }
}

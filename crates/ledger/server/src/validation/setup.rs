//! The queues that a node serves, with everything outside that they use.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::{Builder, Label, QueueName};
use plimsoll_scm::Repository;

use super::runner::Runner;

/// A queue with its repository and its runner.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct QueueSetup {
    /// Its settings.
    pub settings: QueueSettings,
    /// Its repository. Queues that share one `Arc` are polled with one request.
    pub source: Arc<dyn Repository>,
    /// The CI system that builds it; `None` if workers do, or if it takes reports.
    pub runner: Option<Arc<dyn Runner>>,
}

impl QueueSetup {
    /// Puts the parts together.
    #[must_use]
    pub fn new(settings: QueueSettings, source: Arc<dyn Repository>, runner: Option<Arc<dyn Runner>>) -> Self {
        Self { settings, source, runner }
    }
}

/// The settings of a queue that do not depend on its kind of repository or runner.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueSettings {
    /// Its tenant.
    pub tenant: TenantId,
    /// Its name.
    pub name: QueueName,
    /// The repository at its forge, as `owner/name`.
    pub repository: Option<String>,
    /// The branch, without `refs/heads/`.
    pub branch: String,
    /// The number of slots.
    pub max_concurrent: u32,
    /// How long a build may run, and how long it may take to start.
    pub deadline: Duration,
    /// How long a worker may be silent before its attempt is lost.
    pub lease: Duration,
    /// The full name of a ref that follows the last green commit.
    pub promote: Option<String>,
    /// The interval of the poller; `None` turns it off.
    pub poll: Option<Duration>,
    /// Whether `Ingest` over gRPC needs no API token.
    pub open_ingest: bool,
    /// Whether the queue builds nothing, and takes the reports of another CI system.
    pub is_external: bool,
    /// The workflows, statuses or pipelines at its forge that must all pass, if it is external.
    pub checks: Vec<Label>,
    /// The workflows among `checks` that are required only for the commits that they run for, as with a path filter.
    pub checks_if_run: Vec<Label>,
}

impl QueueSettings {
    /// The defaults.
    #[must_use]
    pub fn new(tenant: TenantId, name: QueueName) -> Self {
        Self {
            tenant,
            name,
            repository: None,
            branch: "main".to_owned(),
            max_concurrent: 1,
            deadline: Duration::from_secs(3_600),
            lease: Duration::from_secs(60),
            promote: None,
            poll: Some(Duration::from_secs(30)),
            open_ingest: false,
            is_external: false,
            checks: Vec::new(),
            checks_if_run: Vec::new(),
        }
    }

    pub(crate) fn builder(&self) -> Builder<'_> {
        if self.is_external { Builder::External(&self.checks) } else { Builder::Runner }
    }

    pub(crate) fn branch_ref(&self) -> String {
        format!("refs/heads/{}", self.branch)
    }
}

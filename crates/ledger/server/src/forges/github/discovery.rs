//! Chooses which of a tenant's `github_repositories` are polled: those with a queue, a forge, or an open pull request of a directive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_storage::LedgerError;
use tokio::time::Instant;

use super::GithubOptions;
use super::repository::{ListedRepositories, Repository, by_repository};
use super::repository_poll::{RepositoryPoll, Scope};
use crate::forges::recorder::Recorder;
use crate::repositories::followed::Followed;

/// How long a repository is polled after its last open pull request, as a closed one may be reopened.
const KEPT_FOR: Duration = Duration::from_secs(7 * 86_400);

#[derive(Clone)]
pub(crate) struct Discovery {
    /// When the ledger is searched for further repositories.
    pub(crate) due: Instant,
    /// The prefix of the URLs of pull requests.
    web: String,
    listed: Vec<ListedRepositories>,
    /// The repositories with a queue or a forge, which are polled even without a directive.
    followed: BTreeSet<Repository>,
    /// The polled repositories, and when each was last needed.
    needed_at: BTreeMap<Repository, Instant>,
    /// The repositories that are needed, but not listed. Each is logged once.
    unlisted: BTreeSet<Repository>,
}

impl Discovery {
    pub(crate) fn new(options: &GithubOptions, tenant: &TenantId, followed: &[Arc<Followed>]) -> Self {
        let queues = followed.iter().flat_map(|followed| &followed.queues);
        let of_queues = queues.filter_map(|queue| queue.settings.repository.as_deref());
        let connected = followed.iter().filter_map(|followed| followed.settings.forge.as_ref());
        let covered = connected.filter(|forge| options.covers(tenant, forge)).map(|forge| forge.path.as_str());
        Self {
            due: Instant::now(),
            web: options.api.web(),
            listed: options.repositories_of(tenant),
            followed: of_queues.chain(covered).filter_map(Repository::parse).collect(),
            needed_at: BTreeMap::new(),
            unlisted: BTreeSet::new(),
        }
    }

    /// Returns the repositories that are needed now and were not before, and forgets those that have long been idle.
    pub(in crate::forges) async fn new_repositories(
        &mut self,
        recorder: &Recorder<'_>,
    ) -> Result<Vec<RepositoryPoll>, LedgerError> {
        let named = by_repository(&self.web, &recorder.open_pull_requests(&self.web).await?).into_keys();
        let (listed, unlisted): (BTreeSet<_>, BTreeSet<_>) = named
            .chain(self.followed.iter().cloned())
            .partition(|repository| self.listed.iter().any(|listed| listed.contain(repository)));
        for repository in unlisted.difference(&self.unlisted) {
            tracing::info!(
                tenant = %recorder.tenant, %repository,
                "pull requests of this repository are not polled: github_repositories does not list it"
            );
        }
        self.unlisted = unlisted;
        let mut new = Vec::new();
        for repository in listed {
            if self.needed_at.insert(repository.clone(), Instant::now()).is_none() {
                let scope = if self.followed.contains(&repository) { Scope::AllMerges } else { Scope::Directives };
                let is_configured =
                    scope == Scope::AllMerges || self.listed.iter().any(|listed| listed.name(&repository));
                new.push(RepositoryPoll::new(repository, self.web.clone(), scope, is_configured));
            }
        }
        self.needed_at.retain(|_, needed_at| needed_at.elapsed() < KEPT_FOR);
        Ok(new)
    }

    pub(crate) fn keeps(&self, poll: &RepositoryPoll) -> bool {
        self.needed_at.contains_key(&poll.repository)
    }
}

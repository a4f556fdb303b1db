//! The commits before and after a deployment, as one consumer has to be told.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_conventions::history::Vertex;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::announcements::Consumer;
use plimsoll_ledger_domain::environments::{Environment, EnvironmentName};
use plimsoll_ledger_domain::whereabouts::CommitRef;
use plimsoll_ledger_storage::LedgerError;
use tokio::time::{Instant, sleep};

use crate::environments::kept_list::ListedEnvironment;
use crate::environments::order::repository_of;
use crate::environments::state::AllEnvironments;
use crate::environments::view::Environments;
use crate::reports::sources::SourceHealth;
use crate::repositories::followed::Followed;
use crate::whereabouts::comparison::Comparer;
use crate::whereabouts::sides::Sides;

/// How long a deployment waits for a fetch to succeed. Later deployments wait behind it.
const FETCH_WAIT_MAX: Duration = Duration::from_secs(600);

const FETCH_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// What the announcer of one consumer reads, and where it reports its failures.
pub(super) struct Context {
    pub(super) all: Arc<AllEnvironments>,
    pub(super) ledger: Consensus,
    pub(super) tenant: TenantId,
    pub(super) consumer: Consumer,
    pub(super) health: Arc<SourceHealth>,
}

/// A deployment of a known commit.
pub(super) struct Rollout {
    /// The name under which the consumer knows the environment.
    pub(super) environment: EnvironmentName,
    /// Whether the deployment has created the environment. If that replaces a deleted or hidden environment, there still is a `from`.
    pub(super) is_first: bool,
    pub(super) comparer: Comparer,
    /// The commit that was announced last. The previous entry of the history may be a late report, which was never announced.
    pub(super) from: Option<Vertex>,
    pub(super) to: Vertex,
}

impl Context {
    pub(super) fn environments(&self) -> Result<Environments<'_>, LedgerError> {
        self.all.of(&self.ledger, &self.tenant)
    }

    pub(super) fn succeeded(&self) {
        self.health.delivered(self.ledger.now());
    }

    /// `None` if none of these repositories has the commit that runs in `environment`.
    pub(super) async fn rollout(
        &self,
        candidates: &[Arc<Followed>],
        environment: &Environment,
        name: EnvironmentName,
    ) -> Result<Option<Rollout>, LedgerError> {
        let Some((comparer, to)) = self.find_commit(candidates, environment).await? else { return Ok(None) };
        let (repositories, sequence) = (&self.all.repositories, environment.current.sequence);
        let baseline = self.consumer.baseline(&self.ledger.ledger().tenant(&self.tenant), &name)?;
        let mut from = baseline.and_then(|subject| comparer.commit_of(repositories, &subject));
        if from.is_none() {
            let sides = Sides { comparer: &comparer, environments: &self.environments()? };
            let listed = ListedEnvironment::new(environment.clone());
            from = sides.deployed_commits(&listed)?.find(|one| one.sequence < sequence).map(|earlier| earlier.commit);
        }
        Ok(Some(Rollout { environment: name, is_first: environment.created_by == sequence, comparer, from, to }))
    }

    /// A commit is unknown only if a fetch that began after its deployment has not brought it.
    async fn find_commit(
        &self,
        candidates: &[Arc<Followed>],
        environment: &Environment,
    ) -> Result<Option<(Comparer, Vertex)>, LedgerError> {
        let began = Instant::now();
        'search: loop {
            let mut unfetched = Vec::new();
            for repository in candidates {
                // Read before the history, as a fetch may end in between.
                let is_fresh = repository.status().age.is_some_and(|age| age < began.elapsed());
                let view = repository.view(began).await?;
                let comparer = Comparer { repository: Arc::clone(repository), history: Arc::clone(&view.history) };
                if let Some(commit) = comparer.commit_of(&self.all.repositories, &environment.current.subject) {
                    // An announcement cannot be taken back, so it waits for the diffs of reverts.
                    let reverts = repository.newest_unexamined(&view);
                    if reverts.is_empty() || began.elapsed() >= FETCH_WAIT_MAX {
                        return Ok(Some((comparer, commit)));
                    }
                    repository.examine(&view.history, &reverts, began + FETCH_WAIT_MAX).await;
                    continue 'search;
                }
                if !is_fresh && repository.upstream.is_some() && self.may_have(repository, environment) {
                    unfetched.push(repository);
                }
            }
            if unfetched.is_empty() {
                return Ok(None);
            }
            if began.elapsed() >= FETCH_WAIT_MAX {
                self.health.failed(format_args!("cannot fetch the commit that runs in {}", environment.name));
                return Ok(None);
            }
            // A repository that fails has its own back-off, and its own alert.
            unfetched.iter().filter(|one| one.status().error.is_none()).for_each(|one| one.fetch_soon());
            sleep(FETCH_CHECK_INTERVAL).await;
        }
    }

    fn may_have(&self, repository: &Arc<Followed>, environment: &Environment) -> bool {
        let named = repository_of(environment).and_then(|name| self.all.repositories.named(&self.tenant, &name));
        let commit = CommitRef::at_end_of(environment.current.subject.as_str());
        named.is_some_and(|named| Arc::ptr_eq(named, repository))
            || commit.is_some_and(|commit| commit.may_be_in(repository.name.as_ref()))
    }
}

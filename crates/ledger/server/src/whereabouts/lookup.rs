//! One tenant's view of everything that an answer is made from.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{ProducedRef, RefMark};
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::directives::PullRequestUrl;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::{CommitRef, PullRequestId, PullRequestName, RepositoryName, is_issue_url};
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::projections::artifact_index::ArtifactIndex;
use plimsoll_storage::projection::{Projections, Whole};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use crate::environments::kept_list::ListedEnvironment;
use crate::environments::view::Environments;
use crate::packages::package_index::PackageIndex;
use crate::repositories::followed::{DIFFS_WAIT_MAX, Followed, View, WAIT_MAX};

/// How long a request waits for the index of artifacts, which is rebuilt after each start.
const INDEX_WAIT_MAX: Duration = Duration::from_secs(5);

/// The most artifacts that are shown for one pull request.
const ARTIFACTS_MAX: usize = 100;

/// The indexes of a node. They are empty at its start.
#[derive(Default)]
pub struct Indexes {
    pub artifacts: Arc<ArtifactIndex>,
    pub packages: Arc<PackageIndex>,
}

pub(crate) struct Lookup<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) consensus: &'a Consensus,
    pub(crate) projections: &'a Projections,
    pub(crate) indexes: &'a Indexes,
    pub(crate) environments: Environments<'a>,
    deployed: OnceCell<Arc<[ListedEnvironment]>>,
    /// Until when the request may wait for git.
    deadline: Instant,
    pub(super) diffs_deadline: Instant,
    /// The repositories that lack something that the request has looked for.
    pub(super) lacking: Mutex<Vec<&'a Arc<Followed>>>,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(
        tenant: &'a TenantId,
        consensus: &'a Consensus,
        projections: &'a Projections,
        indexes: &'a Indexes,
        environments: Environments<'a>,
    ) -> Self {
        let deadline = Instant::now() + WAIT_MAX;
        Self {
            tenant,
            consensus,
            projections,
            indexes,
            environments,
            deployed: OnceCell::new(),
            deadline,
            diffs_deadline: Instant::now() + DIFFS_WAIT_MAX,
            lacking: Mutex::default(),
        }
    }

    pub(super) fn ledger(&self) -> &Ledger {
        self.consensus.ledger()
    }

    /// The environments in their order. They are read once, so all pull requests of an artifact are compared with the same deployments.
    pub(super) async fn deployed(&self) -> Result<&[ListedEnvironment], LedgerError> {
        Ok(self.deployed.get_or_try_init(|| self.environments.in_order()).await?)
    }

    pub(super) fn followed(&self) -> &'a [Arc<Followed>] {
        self.environments.repositories.of(self.tenant)
    }

    pub(super) fn named(&self, name: &RepositoryName) -> Option<&'a Arc<Followed>> {
        self.environments.repositories.named(self.tenant, name)
    }

    /// The repositories that may have a commit.
    pub(super) fn that_may_have(&self, commit: &CommitRef) -> Vec<&'a Arc<Followed>> {
        match commit.named().and_then(|name| self.named(name)) {
            Some(named) => vec![named],
            None => self.followed().iter().filter(|one| commit.may_be_in(one.name.as_ref())).collect(),
        }
    }

    pub(super) async fn view(&self, repository: &Followed) -> Result<View, LedgerError> {
        repository.view(self.deadline).await
    }

    /// The commits of repositories and of reported merges that begin with these digits: about `count_max` at most.
    pub(super) async fn commits(
        &self,
        wanted: &CommitRef,
        count_max: usize,
    ) -> Result<BTreeSet<CommitId>, LedgerError> {
        let mut commits = BTreeSet::new();
        for repository in self.that_may_have(wanted) {
            let history = self.view(repository).await?.history;
            let found = history.starting_with(wanted.digits()).take(count_max).chain(history.find(wanted.digits()));
            commits.extend(found.map(|commit| history.id(commit)));
        }
        for merged in self.ledger().merged_by(self.tenant, wanted.digits()).take(count_max) {
            let (commit, url) = merged?;
            if wanted.may_be_in(PullRequestName::of(&url).map(|name| name.repository).as_ref()) {
                commits.insert(commit);
            }
        }
        Ok(commits)
    }

    /// Notes that these repositories lack something, which a fetch may bring.
    pub(super) fn miss(&self, repositories: impl IntoIterator<Item = &'a Arc<Followed>>) {
        self.lacking.lock().extend(repositories);
    }

    /// Returns whether the request has waited for a fetch, and so should look again.
    pub(super) async fn fetch_missing(&self) -> bool {
        let lacking = self.lacking.lock().clone();
        join_all(lacking.iter().map(|repository| repository.fetch_missing(self.deadline))).await.contains(&true)
    }

    /// Whether a directive has named this URL, or a report has.
    pub(super) fn knows(&self, url: &PullRequestUrl) -> Result<bool, LedgerError> {
        let (ledger, tenant) = (self.ledger(), self.tenant);
        Ok(ledger.pull_request(tenant, url)?.is_some() || ledger.merge_commit(tenant, url)?.is_some())
    }

    /// The known URLs of a pull request: a URL for each forge that has a pull request of this name.
    pub(super) fn urls_of(&self, name: &PullRequestName) -> Result<Vec<PullRequestUrl>, LedgerError> {
        let mut urls = Vec::new();
        for url in self.ledger().forges(self.tenant)?.iter().flat_map(|forge| name.urls_at(forge)) {
            if self.knows(&url)? {
                urls.push(url);
            }
        }
        Ok(urls)
    }

    /// An artifact without its removed refs, which are part of no answer.
    pub(super) async fn artifact(&self, id: &ArtifactId) -> Result<Option<Whole>, ApiError> {
        let mut artifact = self.projections.projection(self.tenant, id).await?;
        if let Some(Whole { refs, metadata, .. }) = &mut artifact {
            refs.retain(|produced| metadata.ref_marks.get(&produced.key) != Some(&RefMark::Removed));
        }
        Ok(artifact)
    }

    /// The artifacts that have a resolved ref to a pull request, by id.
    pub(super) async fn artifacts_of(&self, wanted: &PullRequestId) -> Result<Vec<(ArtifactId, Whole)>, ApiError> {
        let Some(name) = &wanted.name else { return Ok(Vec::new()) };
        let candidates = self.indexes.artifacts.read(self.projections, self.tenant, INDEX_WAIT_MAX, |index| {
            index.artifacts_of(&name.repository, name.number)
        });
        let is_at_its_forge = |id: &PullRequestId| {
            id.url.as_ref().zip(wanted.url.as_ref()).is_none_or(|(one, other)| one.forge() == other.forge())
        };
        let is_it = |one: &ProducedRef| {
            one.resolution.as_ref().is_some_and(|resolution| resolution.number == name.number)
                && pull_request_of(one).is_some_and(|id| id.name == wanted.name && is_at_its_forge(&id))
        };
        let mut artifacts = Vec::new();
        for id in candidates.await? {
            let artifact = self.artifact(&id).await?;
            artifacts
                .extend(artifact.filter(|artifact| artifact.refs.iter().any(is_it)).map(|artifact| (id, artifact)));
            if artifacts.len() == ARTIFACTS_MAX {
                break;
            }
        }
        Ok(artifacts)
    }
}

/// The pull request of a ref; `None` if the ref is pending, or names an issue.
pub(super) fn pull_request_of(produced: &ProducedRef) -> Option<PullRequestId> {
    let resolution = produced.resolution.as_ref()?;
    if is_issue_url(&resolution.url) {
        return None;
    }
    let name =
        PullRequestName { repository: RepositoryName::new(&produced.key.target_repo), number: resolution.number };
    Some(PullRequestId { url: PullRequestUrl::parse_typed(&resolution.url).ok(), ..PullRequestId::named(name, false) })
}

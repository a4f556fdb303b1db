//! One tenant's view of everything that an answer is made from.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::consensus::Consensus;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::ledger::directives::PullRequestUrl;
use plimsoll_domain::projection::ProducedRef;
use plimsoll_domain::whereabouts::{PullRequestId, PullRequestName, RepositoryName};
use plimsoll_store::error::ReadError;
use plimsoll_store::ledger::{Ledger, LedgerError};
use plimsoll_store::projection::{Projections, Whole};
use thiserror::Error;

use super::line_index::LineIndex;
use super::package_index::PackageIndex;
use crate::projections::artifact_index::{ArtifactIndex, IndexError};
use crate::validation::queue_handle::QueueHandle;
use crate::validation::queues::Queues;

/// How long a request waits for the index of artifacts, which is rebuilt after each start.
const INDEX_WAIT_MAX: Duration = Duration::from_secs(5);

/// The most artifacts that are shown for one pull request.
const ARTIFACTS_MAX: usize = 100;

/// The indexes of a node. They are empty at its start.
#[derive(Default)]
pub(crate) struct Indexes {
    pub(crate) artifacts: Arc<ArtifactIndex>,
    pub(crate) packages: PackageIndex,
    pub(super) lines: LineIndex,
}

/// No answer can be given now.
#[derive(Debug, Error)]
pub(crate) enum LookupError {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Projections(#[from] ReadError),
    #[error(transparent)]
    Index(#[from] IndexError),
}

pub(crate) struct Lookup<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) consensus: &'a Consensus,
    pub(crate) projections: &'a Projections,
    pub(crate) queues: &'a Queues,
    pub(crate) indexes: &'a Indexes,
}

impl Lookup<'_> {
    pub(super) fn ledger(&self) -> &Ledger {
        self.consensus.ledger()
    }

    /// The tenant's queues by name, each with its repository.
    pub(super) fn queues(&self) -> Vec<(&QueueHandle, Option<RepositoryName>)> {
        let queues = self.queues.of(self.tenant);
        queues.map(|queue| (&**queue, queue.settings.repository.as_deref().map(RepositoryName::new))).collect()
    }

    /// Whether a directive has named this URL, or it was reported.
    pub(super) fn knows(&self, url: &PullRequestUrl) -> Result<bool, LedgerError> {
        let (ledger, tenant) = (self.ledger(), self.tenant);
        Ok(ledger.pull_request(tenant, url)?.is_some() || ledger.merge_commit(tenant, url)?.is_some())
    }

    /// The known URLs with a name: one for each forge that has such a pull request.
    pub(super) fn urls_of(&self, name: &PullRequestName) -> Result<Vec<PullRequestUrl>, LedgerError> {
        let mut urls = Vec::new();
        for url in self.ledger().forges(self.tenant)?.iter().flat_map(|forge| name.urls_at(forge)) {
            if self.knows(&url)? {
                urls.push(url);
            }
        }
        Ok(urls)
    }

    /// The artifacts that have a resolved ref to a pull request, by id.
    pub(super) async fn artifacts_of(&self, wanted: &PullRequestId) -> Result<Vec<(ArtifactId, Whole)>, LookupError> {
        let Some(name) = &wanted.name else { return Ok(Vec::new()) };
        let candidates = self
            .indexes
            .artifacts
            .read(self.projections, self.tenant, INDEX_WAIT_MAX, |index| index.artifacts_of(name));
        let is_at_its_forge = |id: &PullRequestId| {
            id.url.as_ref().zip(wanted.url.as_ref()).is_none_or(|(one, other)| one.forge() == other.forge())
        };
        let is_it = |one: &ProducedRef| {
            one.resolution.as_ref().is_some_and(|resolution| resolution.number == name.number)
                && pull_request_of(one).is_some_and(|id| id.name == wanted.name && is_at_its_forge(&id))
        };
        let mut artifacts = Vec::new();
        for id in candidates.await? {
            let artifact = self.projections.projection(self.tenant, &id).await?;
            artifacts
                .extend(artifact.filter(|artifact| artifact.refs.iter().any(is_it)).map(|artifact| (id, artifact)));
            if artifacts.len() == ARTIFACTS_MAX {
                break;
            }
        }
        Ok(artifacts)
    }
}

/// The pull request of a ref; `None` if that is pending, or an issue.
pub(super) fn pull_request_of(produced: &ProducedRef) -> Option<PullRequestId> {
    let resolution = produced.resolution.as_ref()?;
    if matches!(resolution.url.trim_end_matches('/').rsplit('/').nth(1), Some("issues" | "work_items")) {
        return None;
    }
    let name =
        PullRequestName { repository: RepositoryName::new(&produced.key.target_repo), number: resolution.number };
    Some(PullRequestId { url: PullRequestUrl::parse(&resolution.url).ok(), ..PullRequestId::named(name, false) })
}

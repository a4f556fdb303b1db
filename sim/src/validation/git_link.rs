//! The way of one node to the whole history of a repository. It can be cut.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use plimsoll_conventions::history::{Commits, Refs};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_scm::{ScmError, Upstream};
use tokio::time::sleep;

use super::queue::SimulatedQueue;

/// One way. It is fixed, so that fetches take no random numbers from the queue.
const LATENCY: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct GitLink {
    queue: Arc<SimulatedQueue>,
    is_cut: AtomicBool,
    fetches: AtomicU64,
}

impl GitLink {
    pub(super) fn new(queue: &Arc<SimulatedQueue>) -> Self {
        Self { queue: Arc::clone(queue), is_cut: AtomicBool::default(), fetches: AtomicU64::default() }
    }

    pub(crate) fn set_cut(&self, is_cut: bool) {
        self.is_cut.store(is_cut, Ordering::Relaxed);
    }

    /// How many fetches have read the repository. A node's `fetched_at` would not tell, because its clock may stand still.
    pub(crate) fn fetches(&self) -> u64 {
        self.fetches.load(Ordering::Relaxed)
    }

    async fn carry<Output>(&self, call: impl Future<Output = Result<Output, ScmError>>) -> Result<Output, ScmError> {
        sleep(LATENCY).await;
        if self.is_cut.load(Ordering::Relaxed) {
            return Err(ScmError::Failed { message: "the node is cut off from git".to_owned() });
        }
        let output = call.await;
        sleep(LATENCY).await;
        output
    }
}

#[async_trait]
impl Upstream for GitLink {
    /// All fake repositories have one location, and the same ids. Under that, a node would join the other queue to this repository.
    fn location(&self) -> &str {
        super::RELEASED_REPOSITORY
    }

    async fn fetch(&self, known: &Refs, commits: &Commits) -> Result<Option<(Refs, Commits)>, ScmError> {
        let fetch = async {
            let fetched = self.queue.repository.fetch(known, commits).await?;
            self.fetches.fetch_add(1, Ordering::Relaxed);
            Ok(fetched)
        };
        self.carry(fetch).await
    }

    async fn tag(&self, name: &str) -> Result<Option<CommitId>, ScmError> {
        self.carry(self.queue.repository.tag(name)).await
    }
}

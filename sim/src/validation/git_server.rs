//! A queue's repository as the nodes reach it: with latency, and with lost answers to pushes.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use plimsoll_ledger_domain::validation::{Commit, CommitId};
use plimsoll_scm::{Repository, ScmError};

use super::queue::SimulatedQueue;
use crate::history::validation::RefUpdate;
use crate::workload::now;

#[derive(Debug)]
pub(super) struct GitServer {
    queue: Arc<SimulatedQueue>,
}

impl GitServer {
    pub(super) fn new(queue: &Arc<SimulatedQueue>) -> Self {
        Self { queue: Arc::clone(queue) }
    }
}

#[async_trait]
impl Repository for GitServer {
    fn location(&self) -> &str {
        self.queue.repository.location()
    }

    async fn refs(&self, names: &[&str]) -> Result<BTreeMap<String, CommitId>, ScmError> {
        self.queue.with_latency(self.queue.repository.refs(names)).await
    }

    async fn first_parents(&self, branch: &str, head: &CommitId, limit: usize) -> Result<Vec<CommitId>, ScmError> {
        self.queue.with_latency(self.queue.repository.first_parents(branch, head, limit)).await
    }

    async fn describe(&self, commits: &[CommitId]) -> Result<Vec<Commit>, ScmError> {
        self.queue.with_latency(self.queue.repository.describe(commits)).await
    }

    async fn move_ref(&self, name: &str, from: Option<&CommitId>, to: &CommitId, branch: &str) -> Result<(), ScmError> {
        let push = async {
            self.queue.repository.move_ref(name, from, to, branch).await?;
            tracing::info!(queue = ?self.queue, commit = %to, "the promoted ref moves");
            self.queue.history().promotions.push(RefUpdate { commit: to.to_string(), at: now() });
            if self.queue.fails(0.1) {
                return Err(ScmError::Failed { message: "the answer was lost".to_owned() });
            }
            Ok(())
        };
        self.queue.with_latency(push).await
    }
}

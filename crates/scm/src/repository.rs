//! The interface to a repository.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use plimsoll_ledger_domain::validation::{Commit, CommitId};
use thiserror::Error;

/// A repository that others push to. Refs have their full names, such as `refs/heads/main`.
///
/// All calls may run concurrently, end by themselves if the server hangs, and may be cancelled by dropping them.
#[async_trait]
pub trait Repository: fmt::Debug + Send + Sync {
    /// Its URL or path, without credentials.
    fn location(&self) -> &str;

    /// The current values of refs, in one request. A ref that does not exist is left out.
    async fn refs(&self, names: &[&str]) -> Result<BTreeMap<String, CommitId>, ScmError>;

    /// Waits for about `interval`, and returns the values of branches at that time. It may take them from the request of another caller.
    async fn poll(&self, branches: &[&str], interval: Duration) -> Result<BTreeMap<String, CommitId>, ScmError> {
        tokio::time::sleep(interval).await;
        self.refs(branches).await
    }

    /// The first-parent line from `head` on, newest first: `limit` commits, or fewer if the history ends. `head` is a recent value of the
    /// ref `branch`.
    async fn first_parents(&self, branch: &str, head: &CommitId, limit: usize) -> Result<Vec<CommitId>, ScmError>;

    /// Describes consecutive commits that [`Repository::first_parents`] has just returned, in the same order.
    async fn describe(&self, commits: &[CommitId]) -> Result<Vec<Commit>, ScmError>;

    /// Compare-and-swap of the ref `name`, also to a commit that is no descendant. `from` is `None` for a new ref, and `to` is a commit of
    /// the ref `branch`.
    async fn move_ref(&self, name: &str, from: Option<&CommitId>, to: &CommitId, branch: &str) -> Result<(), ScmError>;
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ScmError {
    /// The commit cannot be fetched, as after a force push. Read the branch again.
    #[error("the repository does not have the commit {0}")]
    CommitNotFound(CommitId),
    /// The commit cannot be checked out on any machine. A retry would not help.
    #[error("{message}")]
    BrokenCommit {
        /// The cause in one line, without credentials.
        message: String,
    },
    /// The ref does not have the expected value, and was not changed. Read it again.
    #[error("the ref was moved meanwhile")]
    RefMoved,
    /// The repository cannot be reached, or refuses the call. Retry later.
    #[error("{message}")]
    Failed {
        /// The cause in one line, without credentials.
        message: String,
    },
}

impl ScmError {
    pub fn failed(message: impl Into<String>) -> Self {
        Self::Failed { message: message.into() }
    }
}

//! The interface to the whole history of a repository.

use std::fmt;

use async_trait::async_trait;
use plimsoll_conventions::history::{Commits, Edit, FileChange, Lines, Refs};
use plimsoll_ledger_domain::validation::CommitId;

use crate::repository::ScmError;

/// A repository whose branches and tags are followed. It is only read.
///
/// All calls may run concurrently, end by themselves if the server hangs, and may be cancelled by dropping them.
#[async_trait]
pub trait Upstream: fmt::Debug + Send + Sync {
    /// Its URL or path, without credentials.
    fn location(&self) -> &str;

    /// `None` if the refs are as known. Otherwise the new refs, and `commits` with all that they lead to. Both arguments are what the
    /// last call has returned, or empty.
    async fn fetch(&self, known: &Refs, commits: &Commits) -> Result<Option<(Refs, Commits)>, ScmError>;

    /// What an earlier process has fetched, without asking the remote. `None` if nothing was kept. `commits` is empty.
    async fn read_mirror(&self, _commits: &Commits) -> Result<Option<(Refs, Commits)>, ScmError> {
        Ok(None)
    }

    /// The commit of a tag such as `v1.2.0`. Tags move, so the remote itself is asked.
    async fn tag(&self, name: &str) -> Result<Option<CommitId>, ScmError>;

    /// `None` if its commits have no files, as in a simulation.
    fn diffs(&self) -> Option<&dyn DiffSource> {
        None
    }
}

/// Fetches the diffs of chosen commits. Each call returns one result for each item, in their order, and keeps nothing.
#[async_trait]
pub trait DiffSource: Send + Sync {
    /// Takes commits that [`Upstream::fetch`] has returned, each with a parent.
    async fn changed_files(&self, commits: &[(CommitId, CommitId)]) -> Result<Vec<Vec<FileChange>>, ScmError>;

    async fn changed_lines(&self, edits: &[Edit]) -> Result<Vec<Lines>, ScmError>;
}

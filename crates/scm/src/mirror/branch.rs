//! What a queue needs of the mirror: the line of one branch, and promotions.
//!
//! A queue fetches only its own branch. So it works while no task follows the repository, and between the retries of a fetch that fails for another ref.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use plimsoll_ledger_domain::validation::{Commit, CommitId};
use tokio::time::{sleep, timeout};

use super::Git;
use crate::history;
use crate::local::LocalRepository;
use crate::location::check_ref;
use crate::repository::{Repository, ScmError};

/// A poll may be early or late by its interval divided by this, to share the request of the task that follows the repository.
const POLL_SLACK_DIVISOR: u32 = 10;

#[async_trait]
impl Repository for Git {
    fn location(&self) -> &str {
        self.remote.location()
    }

    async fn refs(&self, names: &[&str]) -> Result<BTreeMap<String, CommitId>, ScmError> {
        if names.is_empty() { Ok(BTreeMap::new()) } else { self.remote.refs(names).await }
    }

    /// A poller that finds no listing to share is late, so it drifts until it is in step with the polls of the whole repository.
    async fn poll(&self, branches: &[&str], interval: Duration) -> Result<BTreeMap<String, CommitId>, ScmError> {
        let slack = interval / POLL_SLACK_DIVISOR;
        sleep(interval.saturating_sub(slack)).await;
        let mut listed = self.listed.subscribe();
        if timeout(2 * slack, listed.changed()).await.is_ok() {
            return Ok(listed.borrow().values_of(branches));
        }
        self.refs(branches).await
    }

    async fn first_parents(&self, branch: &str, head: &CommitId, limit: usize) -> Result<Vec<CommitId>, ScmError> {
        check_ref(branch)?;
        if limit == 0 {
            return Ok(Vec::new());
        }
        let mirror = self.mirror.lock().await;
        match self.line(&mirror, branch, head, limit).await {
            Err(_) if mirror.discard_if_damaged().await? => self.line(&mirror, branch, head, limit).await,
            line => line,
        }
    }

    async fn describe(&self, commits: &[CommitId]) -> Result<Vec<Commit>, ScmError> {
        let Some(newest) = commits.first() else { return Ok(Vec::new()) };
        let mirror = self.mirror.lock().await;
        match history::describe(&mirror, commits).await {
            // The caller reads the branch again, which fills the mirror.
            Err(_) if mirror.discard_if_damaged().await? => Err(ScmError::CommitNotFound(newest.clone())),
            described => described,
        }
    }

    async fn move_ref(&self, name: &str, from: Option<&CommitId>, to: &CommitId, branch: &str) -> Result<(), ScmError> {
        check_ref(name)?;
        check_ref(branch)?;
        let mirror = self.mirror.lock().await;
        match self.fetch_ancestor(&mirror, branch, to).await {
            Err(_) if mirror.discard_if_damaged().await? => self.fetch_ancestor(&mirror, branch, to).await?,
            fetched => fetched?,
        }
        self.remote.push(mirror, name, from, to).await
    }
}

impl Git {
    /// Lists a line, and fetches only if the mirror lacks a part of it.
    async fn line(
        &self,
        mirror: &LocalRepository,
        branch: &str,
        head: &CommitId,
        limit: usize,
    ) -> Result<Vec<CommitId>, ScmError> {
        self.prepare(mirror, head).await?;
        let mut line = history::first_parents(mirror, head, limit).await?;
        let shallow = mirror.shallow_commits().await;
        if line.last().is_none_or(|oldest| line.len() < limit && shallow.contains(oldest)) {
            self.fetch_branch(mirror, branch, head).await?;
            line = history::first_parents(mirror, head, limit).await?;
        }
        if line.is_empty() { Err(ScmError::CommitNotFound(head.clone())) } else { Ok(line) }
    }

    /// Makes sure that the branch still contains a commit, and that the mirror has it.
    async fn fetch_ancestor(&self, mirror: &LocalRepository, branch: &str, commit: &CommitId) -> Result<(), ScmError> {
        self.prepare(mirror, commit).await?;
        self.fetch_branch(mirror, branch, commit).await?;
        let check = mirror.git("merge-base").args(["--is-ancestor", commit.as_str(), &tracking_ref(branch)]);
        check.output().await?.error.map_or(Ok(()), |_| Err(ScmError::CommitNotFound(commit.clone())))
    }

    async fn fetch_branch(&self, mirror: &LocalRepository, branch: &str, wanted: &CommitId) -> Result<(), ScmError> {
        match self.fetch_refs(mirror, &[&format!("{branch}:{}", tracking_ref(branch))]).await {
            Err(_) if self.remote.get_ref(branch).await == Ok(None) => Err(ScmError::CommitNotFound(wanted.clone())),
            fetched => fetched,
        }
    }
}

/// The mirror's ref for a queue's branch. It is a hash, so that a deleted branch `release` is not in the way of a new `release/1`.
fn tracking_ref(branch: &str) -> String {
    format!("refs/tracked/{}", &blake3::hash(branch.as_bytes()).to_hex()[..32])
}

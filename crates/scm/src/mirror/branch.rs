//! A real repository, read through a bare mirror that has recent commits, but neither trees nor files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use async_trait::async_trait;
use plimsoll_domain::ledger::validation::{Commit, CommitId, LINE_COMMITS_MAX};

use crate::history;
use crate::local::{GitDir, LocalRepository};
use crate::location::check_ref;
use crate::remote::Remote;
use crate::repository::{Repository, ScmError};

/// How far the mirror reaches beyond the wanted commits, so that it has the fork points of their merges.
const DEPTH_MARGIN: usize = 1_000;

/// A git repository at a path, or at an ssh or https URL.
#[derive(Debug)]
pub struct Git {
    remote: Remote,
    mirror: GitDir,
}

/// How much of a branch is fetched.
#[derive(Clone, Copy)]
enum Extent {
    /// The commits since the last fetch. This is cheaper for the server than a depth.
    New,
    /// At least this many commits of the first-parent line.
    Depth(usize),
}

impl Git {
    /// Touches neither the network nor the disk. The folder `mirror` belongs to this value alone, which may empty it at any time.
    /// `token_file` contains `token` or `user:token` for an https URL, and is read at each call.
    pub fn new(location: &str, mirror: PathBuf, token_file: Option<PathBuf>) -> Self {
        Self { remote: Remote::new(location, token_file), mirror: GitDir::new(mirror) }
    }

    async fn prepare(&self, mirror: &LocalRepository, commit: &CommitId) -> Result<(), ScmError> {
        mirror.prepare(mirror.git("init").args(["--bare"]), self.remote.location(), commit).await
    }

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
        if line.is_empty() {
            self.fetch(mirror, branch, head, Extent::New).await?;
            line = history::first_parents(mirror, head, limit).await?;
        }
        let oldest = line.last().ok_or_else(|| ScmError::CommitNotFound(head.clone()))?;
        if line.len() < limit && mirror.is_shallow_at(oldest).await {
            self.fetch(mirror, branch, head, Extent::Depth(limit)).await?;
            line = history::first_parents(mirror, head, limit).await?;
        }
        Ok(line)
    }

    /// Makes sure that the branch still contains a commit, and that the mirror has it.
    async fn fetch_ancestor(&self, mirror: &LocalRepository, branch: &str, commit: &CommitId) -> Result<(), ScmError> {
        self.prepare(mirror, commit).await?;
        for extent in [Extent::New, Extent::Depth(LINE_COMMITS_MAX)] {
            self.fetch(mirror, branch, commit, extent).await?;
            let check = mirror.git("merge-base").args(["--is-ancestor", commit.as_str(), &tracking_ref(branch)]);
            if check.output().await?.error.is_none() {
                return Ok(());
            }
        }
        Err(ScmError::CommitNotFound(commit.clone()))
    }

    async fn fetch(
        &self,
        mirror: &LocalRepository,
        branch: &str,
        wanted: &CommitId,
        extent: Extent,
    ) -> Result<(), ScmError> {
        let tracking_ref = tracking_ref(branch);
        let depth = |commits: usize| {
            let depth = commits.max(LINE_COMMITS_MAX).saturating_add(DEPTH_MARGIN);
            format!("--depth={}", i32::try_from(depth).unwrap_or(i32::MAX))
        };
        let extent = match extent {
            Extent::New if mirror.has_ref(&tracking_ref).await => "--update-shallow".to_owned(),
            Extent::New => depth(LINE_COMMITS_MAX),
            Extent::Depth(commits) => depth(commits),
        };
        match self.remote.fetch(mirror, &["--filter=tree:0", &extent], &[&format!("{branch}:{tracking_ref}")]).await {
            Err(_) if self.remote.get_ref(branch).await == Ok(None) => Err(ScmError::CommitNotFound(wanted.clone())),
            fetched => fetched,
        }
    }
}

#[async_trait]
impl Repository for Git {
    fn location(&self) -> &str {
        self.remote.location()
    }

    async fn refs(&self, names: &[&str]) -> Result<BTreeMap<String, CommitId>, ScmError> {
        if names.is_empty() { Ok(BTreeMap::new()) } else { self.remote.refs(names).await }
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

/// The mirror's ref for a branch. It is a hash, so that a deleted branch `release` is not in the way of a new `release/1`.
fn tracking_ref(branch: &str) -> String {
    format!("refs/tracked/{}", &blake3::hash(branch.as_bytes()).to_hex()[..32])
}

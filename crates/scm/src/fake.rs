//! A repository in memory, for tests and simulations.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use plimsoll_conventions::history::{Commits, NewCommit, Refs, TagTarget};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{Commit, CommitId, Label, MERGED_COMMITS_MAX};

use crate::repository::{Repository, ScmError};
use crate::upstream::Upstream;

/// The date of the first commit. Each further commit is one second younger.
const FIRST_COMMIT_AT_S: u64 = 1_700_000_000;

const DEFAULT_BRANCH: &str = "main";

/// A repository in memory. The same calls give the same ids, and ids differ in their first seven digits. Refs under `refs/tags/` are
/// its tags, and `main` is its default branch.
#[derive(Debug, Default)]
pub struct FakeRepository {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    commits: BTreeMap<CommitId, StoredCommit>,
    refs: BTreeMap<String, CommitId>,
    is_unreachable: bool,
}

#[derive(Debug)]
struct StoredCommit {
    commit: Commit,
    parents: Vec<CommitId>,
    message: String,
}

impl FakeRepository {
    /// Adds a commit to a ref, and creates the ref if it does not exist.
    pub fn commit(&self, reference: &str, message: &str) -> CommitId {
        self.state().add(reference, None, message)
    }

    /// Adds a commit that merges `other` into a ref.
    ///
    /// # Panics
    /// If `other` is not a commit of this repository.
    pub fn merge(&self, reference: &str, other: &CommitId, message: &str) -> CommitId {
        self.state().add(reference, Some(other), message)
    }

    /// Force-pushes a ref, or deletes it.
    ///
    /// # Panics
    /// If `commit` is not a commit of this repository.
    pub fn set_ref(&self, reference: &str, commit: Option<&CommitId>) {
        let mut state = self.state();
        assert!(commit.is_none_or(|commit| state.commits.contains_key(commit)), "{commit:?} is unknown");
        match commit {
            Some(commit) => state.refs.insert(reference.to_owned(), commit.clone()),
            None => state.refs.remove(reference),
        };
    }

    pub fn get_ref(&self, reference: &str) -> Option<CommitId> {
        self.state().refs.get(reference).cloned()
    }

    /// The first-parent line of a ref, newest first.
    pub fn line(&self, reference: &str) -> Vec<CommitId> {
        let state = self.state();
        state.line(state.refs.get(reference)).cloned().collect()
    }

    /// While the repository is unreachable, all calls of [`Repository`] and [`Upstream`] fail. The other methods keep working.
    pub fn set_reachable(&self, is_reachable: bool) {
        self.state().is_unreachable = !is_reachable;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn connect(&self) -> Result<MutexGuard<'_, State>, ScmError> {
        let state = self.state();
        if state.is_unreachable { Err(ScmError::failed("the repository is unreachable")) } else { Ok(state) }
    }
}

#[async_trait]
impl Repository for FakeRepository {
    fn location(&self) -> &str {
        "fake"
    }

    async fn refs(&self, names: &[&str]) -> Result<BTreeMap<String, CommitId>, ScmError> {
        let state = self.connect()?;
        Ok(names.iter().filter_map(|&name| Some((name.to_owned(), state.refs.get(name)?.clone()))).collect())
    }

    async fn first_parents(&self, branch: &str, head: &CommitId, limit: usize) -> Result<Vec<CommitId>, ScmError> {
        let state = self.connect()?;
        state.check_contains(branch, head)?;
        Ok(state.line(Some(head)).take(limit).cloned().collect())
    }

    async fn describe(&self, commits: &[CommitId]) -> Result<Vec<Commit>, ScmError> {
        let state = self.connect()?;
        let find = |id: &CommitId| state.commits.get(id).ok_or_else(|| ScmError::CommitNotFound(id.clone()));
        commits.iter().map(|id| Ok(find(id)?.commit.clone())).collect()
    }

    async fn move_ref(&self, name: &str, from: Option<&CommitId>, to: &CommitId, branch: &str) -> Result<(), ScmError> {
        let mut state = self.connect()?;
        state.check_contains(branch, to)?;
        if state.refs.get(name) != from {
            return Err(ScmError::RefMoved);
        }
        state.refs.insert(name.to_owned(), to.clone());
        Ok(())
    }
}

#[async_trait]
impl Upstream for FakeRepository {
    fn location(&self) -> &str {
        "fake"
    }

    async fn fetch(&self, known: &Refs, commits: &Commits) -> Result<Option<(Refs, Commits)>, ScmError> {
        let state = self.connect()?;
        let refs = state.branches_and_tags();
        if refs == *known {
            return Ok(None);
        }
        let (mut appender, mut seen, mut pending) = (commits.appender(), BTreeSet::new(), Vec::from_iter(refs.tips()));
        while let Some(id) = pending.pop() {
            if commits.contains(id) || !seen.insert(id) {
                continue;
            }
            let StoredCommit { commit, parents, message } = &state.commits[id];
            let committed_at_s = commit.committed_at.get() / 1_000_000_000;
            let added = appender.add(&NewCommit {
                id: id.as_str(),
                parents: &parents.iter().map(CommitId::as_str).collect::<Vec<_>>().join(" "),
                committed_at_s,
                authorship: &format!("developer@example.com {committed_at_s}"),
                message,
            });
            added.map_err(|error| ScmError::failed(error.to_string()))?;
            pending.extend(parents);
        }
        Ok(Some((refs, appender.finish())))
    }

    async fn tag(&self, name: &str) -> Result<Option<CommitId>, ScmError> {
        Ok(self.connect()?.refs.get(&format!("refs/tags/{name}")).cloned())
    }
}

impl State {
    fn branches_and_tags(&self) -> Refs {
        let under = |prefix: &'static str| {
            self.refs.iter().filter_map(move |(name, id)| Some((name.strip_prefix(prefix)?.to_owned(), id.clone())))
        };
        let branches: BTreeMap<_, _> = under("refs/heads/").collect();
        Refs {
            default_branch: branches.contains_key(DEFAULT_BRANCH).then(|| DEFAULT_BRANCH.to_owned()),
            branches,
            tags: under("refs/tags/").map(|(name, commit)| (name, TagTarget { commit, annotation: None })).collect(),
            ..Refs::default()
        }
    }

    fn add(&mut self, reference: &str, other: Option<&CommitId>, message: &str) -> CommitId {
        let number = self.commits.len() as u64;
        // An odd factor permutes the numbers of seven hex digits.
        let digits = format!("{:07x}", (number + 1) * 0x9e3_779b % (1 << 28)).repeat(6);
        let id = CommitId::parse(&digits[..40]).expect("these are 40 hex digits");
        let parents: Vec<CommitId> = self.refs.get(reference).into_iter().chain(other).cloned().collect();
        let commit = Commit {
            id: id.clone(),
            title: Label::new(message.lines().next().unwrap_or_default()),
            author: Label::new("Developer"),
            committed_at: UnixNanos::new((FIRST_COMMIT_AT_S + number) * 1_000_000_000),
            merged: self.merged(&parents),
        };
        self.commits.insert(id.clone(), StoredCommit { commit, parents, message: message.to_owned() });
        self.refs.insert(reference.to_owned(), id.clone());
        id
    }

    fn merged(&self, parents: &[CommitId]) -> Vec<CommitId> {
        let [first, other] = parents else { return Vec::new() };
        let mut merged = Vec::from_iter(&self.ancestors(other) - &self.ancestors(first));
        merged.sort_by_key(|&id| self.commits[id].commit.committed_at);
        merged.into_iter().rev().take(MERGED_COMMITS_MAX).cloned().collect()
    }

    fn line<'a>(&'a self, head: Option<&'a CommitId>) -> impl Iterator<Item = &'a CommitId> {
        iter::successors(head, |&id| self.commits[id].parents.first())
    }

    /// The ancestors of `head`, including itself.
    fn ancestors<'a>(&'a self, head: &'a CommitId) -> BTreeSet<&'a CommitId> {
        let (mut seen, mut pending) = (BTreeSet::new(), vec![head]);
        while let Some(id) = pending.pop() {
            if seen.insert(id) {
                pending.extend(&self.commits[id].parents);
            }
        }
        seen
    }

    fn check_contains(&self, branch: &str, commit: &CommitId) -> Result<(), ScmError> {
        let contains = self.refs.get(branch).is_some_and(|tip| tip == commit || self.ancestors(tip).contains(commit));
        if contains { Ok(()) } else { Err(ScmError::CommitNotFound(commit.clone())) }
    }
}

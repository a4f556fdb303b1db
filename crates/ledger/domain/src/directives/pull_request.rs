//! Pull requests, and reports of their state.
//!
//! Reports arrive late, twice and in any order. Those of a forge have the time of the pull request's last change, so the latest one is found
//! in any order. A pull request may be reported before a directive names it: then its row has no revisions yet.

use std::fmt;
use std::str::FromStr;

use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use super::directive::DirectiveId;
use super::pull_request_url::PullRequestUrl;
use super::repository::RepositoryId;
use crate::numbers::{RevisionNumber, Sequence};
use crate::validation::{CommitId, Label};

/// The most directives that are frozen for one pull request: each is in its row.
pub const PULL_REQUEST_REVISIONS_MAX: usize = 100;

/// The most pull requests that are remembered for a tenant though no directive has named them: the first reports of some days in a large
/// organization, and a few megabytes. Only `judge` knows it, so it may change.
pub const UNNAMED_PULL_REQUESTS_MAX: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PullRequestState {
    Open,
    /// It was closed without a merge. It may be opened again.
    Closed,
    /// It was merged, for good.
    Merged,
}

impl PullRequestState {
    pub const ALL: [Self; 3] = [Self::Open, Self::Closed, Self::Merged];

    /// Its name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Closed => "closed",
            Self::Merged => "merged",
        }
    }
}

impl fmt::Display for PullRequestState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be open, merged or closed")]
pub struct NotAState;

impl FromStr for PullRequestState {
    type Err = NotAState;

    fn from_str(text: &str) -> Result<Self, NotAState> {
        Self::ALL.into_iter().find(|state| state.name().eq_ignore_ascii_case(text)).ok_or(NotAState)
    }
}

/// The ledger's record of a pull request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PullRequest {
    pub url: PullRequestUrl,
    /// Its state, as reported last.
    pub state: PullRequestState,
    /// The event that brought that state, or the first revision.
    pub since: Sequence,
    /// Its revisions, in the order in which they were frozen. Empty until a directive names it.
    pub revisions: Vec<(DirectiveId, RevisionNumber)>,
    /// When the forge had changed it last, by the latest report that says so.
    pub updated_at: Option<UnixNanos>,
    /// Its repository, if a report has included it.
    pub repository: Option<RepositoryId>,
}

/// The commit that has merged a pull request: a merge commit, a squash, or the last commit of a rebase. It is a row of its own, which
/// stays when the record of a pull request without a directive is evicted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeCommit {
    pub url: PullRequestUrl,
    pub commit: CommitId,
    /// The event that reported it.
    pub reported_by: Sequence,
    /// The time of that event.
    pub reported_at: UnixNanos,
}

/// What a forge says of a merged pull request, beside its merge commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeDescription {
    pub url: PullRequestUrl,
    pub merged_at: UnixNanos,
    pub title: Option<Label>,
    /// The branch that it was merged into.
    pub base: Option<Label>,
    /// The branch that it came from; `None` for a branch of a fork.
    pub head: Option<Label>,
    /// The last commit of that branch.
    pub head_commit: Option<CommitId>,
}

/// A report about a pull request, from a forge or a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub url: PullRequestUrl,
    pub state: PullRequestState,
    /// When the forge had changed the pull request last. Without it, the report is as new as its arrival.
    pub updated_at: Option<UnixNanos>,
    pub repository: Option<RepositoryId>,
}

/// The effect of a report on the record of its pull request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum News {
    /// None: the report is outdated or a duplicate.
    Nothing,
    /// The state is the known one, and was seen later than before, or with the repository.
    Seen,
    /// Another state.
    State,
    /// None, because a merge is final.
    Merged,
    /// None: the report is about another repository that has taken over the address.
    OtherRepository,
}

impl PullRequest {
    pub const fn is_named(&self) -> bool {
        !self.revisions.is_empty()
    }

    /// The effect of a report. Forges give times in seconds; within one second, the report that arrives last wins.
    pub fn news(&self, report: &Report) -> News {
        let is_older = report.updated_at.zip(self.updated_at).is_some_and(|(reported, known)| reported < known);
        let is_elsewhere = report.repository.zip(self.repository).is_some_and(|(reported, known)| reported != known);
        if is_elsewhere && self.is_named() {
            News::OtherRepository
        } else if is_older {
            News::Nothing
        } else if is_elsewhere {
            News::State
        } else if self.state == PullRequestState::Merged {
            if report.state == self.state { News::Nothing } else { News::Merged }
        } else if report.state != self.state {
            News::State
        } else if report.updated_at > self.updated_at || report.repository > self.repository {
            News::Seen
        } else {
            News::Nothing
        }
    }
}

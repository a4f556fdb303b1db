//! Commits, and their verdicts.

use plimsoll_domain::timestamp::UnixNanos;

use super::names::{CommitId, Label, LinePosition, RequestNumber};

/// The most merged commits that are kept for one merge. It keeps the merge of a whole foreign history within one event.
pub const MERGED_COMMITS_MAX: usize = 1_000;

/// A commit on the first-parent line of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    pub id: CommitId,
    /// The first line of its message.
    pub title: Label,
    pub author: Label,
    /// The committer's date.
    pub committed_at: UnixNanos,
    /// The commits that only its other parents lead to: the newest [`MERGED_COMMITS_MAX`].
    pub merged: Vec<CommitId>,
}

impl Commit {
    /// Its approximate size in an event.
    pub fn event_bytes(&self) -> usize {
        let ids = (1 + self.merged.len()) * (self.id.as_str().len() + 2);
        80 + ids + self.title.as_str().len() + self.author.as_str().len()
    }
}

/// Where a commit has entered the branch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Location {
    /// Its position, or that of the commit that merged it.
    pub position: LinePosition,
    /// Whether it was merged, and so is not on the line itself.
    pub is_merged: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Colour {
    /// A build succeeded.
    Green,
    /// Two builds failed, or one that was reported.
    Red,
}

impl Colour {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Green => "green",
            Self::Red => "red",
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        [Self::Green, Self::Red].into_iter().find(|colour| colour.name() == name)
    }

    /// How broken the commit is, unless it has results for projects.
    pub const fn degree(self) -> f64 {
        match self {
            Self::Green => 0.0,
            Self::Red => 1.0,
        }
    }
}

/// The result of a request whose build ran.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verdict {
    pub colour: Colour,
    pub request: RequestNumber,
    pub at: UnixNanos,
}

/// A commit on the line that has a verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineVerdict {
    pub position: LinePosition,
    pub commit: CommitId,
    /// Its latest verdict.
    pub verdict: Verdict,
}

/// A summary of the requests for one commit. It stays if the commit leaves the line, because the commit may come back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitRequests {
    /// The latest request, which links to the one before it.
    pub latest: RequestNumber,
    /// The latest verdict.
    pub verdict: Option<Verdict>,
}

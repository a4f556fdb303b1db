//! Directives: editable texts that state the goals of people or agents.
//!
//! When a pull request is raised for a directive, the current text is frozen as a [`Revision`]. The event that names the pull request also
//! freezes the text, so each pair of directive and pull request has exactly one revision.

mod command;
mod directive;
mod fold;
mod judge;
mod pull_request;
mod pull_request_url;
mod repository;

use super::numbers::RevisionNumber;
use super::validation::CommitId;

pub use command::{Command, Content, GOAL_BYTES_MAX, Invalid, Patch, Rule, WriteDraft};
pub use directive::{BranchName, Directive, DirectiveId, Revision, Title};
pub use pull_request::{
    MergeCommit, MergeDescription, News, NotAState, PULL_REQUEST_REVISIONS_MAX, PullRequest, PullRequestState, Report,
    UNNAMED_PULL_REQUESTS_MAX,
};
pub use pull_request_url::{NotAPullRequest, PullRequestUrl};
pub use repository::{Repository, RepositoryId};

pub(super) use fold::fold;
pub(super) use judge::judge;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    Written {
        /// As it is from now on.
        directive: Box<Directive>,
        /// The revision that was frozen of it.
        frozen: Option<RevisionNumber>,
    },
    Retired {
        /// As it was last.
        directive: Box<Directive>,
    },
    /// A pull request has come to another state.
    PullRequestReported {
        url: PullRequestUrl,
        /// Its state from now on.
        state: PullRequestState,
    },
    /// More is known of a pull request than its state.
    PullRequestSeen {
        /// The report. Its state becomes the current one.
        report: Report,
        /// Whether the state has changed, or the pull request is new.
        is_other_state: bool,
        /// Whether the oldest pull request that no directive has named is evicted.
        forgets_oldest: bool,
    },
    /// The commit that has merged a pull request was reported.
    MergeReported { url: PullRequestUrl, commit: CommitId },
    /// The title or the branches of a merged pull request were reported.
    MergeDescribed(MergeDescription),
}

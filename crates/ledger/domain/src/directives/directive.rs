//! A directive and its revisions.

use plimsoll_domain::id::check_plain;
use plimsoll_domain::text_newtype;
use plimsoll_domain::timestamp::UnixNanos;

use super::pull_request_url::PullRequestUrl;
use crate::numbers::{RevisionNumber, Sequence, Version};
use crate::text::Text;

text_newtype! {
    /// Names a directive within its tenant: 1 to 128 bytes of UTF-8, no control characters.
    DirectiveId, 128, check_plain
}

text_newtype! {
    /// A heading for lists: 1 to 256 bytes of UTF-8, no control characters.
    Title, 256, check_plain
}

text_newtype! {
    /// The branch of a pull request: 1 to 255 bytes of UTF-8, no control characters.
    BranchName, 255, check_plain
}

/// A directive, as it is after an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directive {
    pub id: DirectiveId,
    pub title: Option<Title>,
    /// The text, in Markdown.
    pub goal: Text,
    pub pull_request: Option<PullRequestUrl>,
    pub branch: Option<BranchName>,
    /// How often it was written.
    pub version: Version,
    /// The number of its latest revision; 0 where it has none.
    pub revisions: RevisionNumber,
    /// The revisions whose pull requests are open, in their order.
    pub open: Vec<RevisionNumber>,
    /// The latest revision whose pull request was merged.
    pub latest_merged: Option<RevisionNumber>,
    pub created_at: UnixNanos,
    /// The event that wrote it last.
    pub written_by: Sequence,
    /// The time of that event.
    pub written_at: UnixNanos,
    /// Whether it was retired. It may be written again.
    pub is_retired: bool,
}

/// The immutable text of a directive at the time when a pull request was raised for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Revision {
    pub directive: DirectiveId,
    /// Its number among those of the directive.
    pub number: RevisionNumber,
    pub content: Text,
    pub pull_request: PullRequestUrl,
    pub branch: Option<BranchName>,
    pub frozen_at: UnixNanos,
}

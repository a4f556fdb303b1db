//! The history of a repository: one graph of commits, and which of them contain a change.
//!
//! - `commits` keeps what git has said. Of a message, it keeps the title and the `clue`s, which `message` reads by the table in `forms`.
//! - `graph` orders the commits that `refs` lead to, and knows their ancestry.
//! - `numbers` finds the commit that merged a pull request, and `links` resolves the clues to the copies and reverts of each commit.
//! - `examination` finds what a revert has undone: `attribution` compares its `diffs` with those of earlier commits.
//! - `containment` follows one change through the graph. `releases` picks the tags that are shown for it.
//! - `comparison` lists the changes that two commits differ in.
//!
//! All of it is derived and in memory. It depends only on the refs, so nodes that have fetched the same refs give the same answers.

mod attribution;
mod clue;
mod commits;
mod comparison;
mod containment;
mod diffs;
mod examination;
mod finding;
mod forms;
mod graph;
mod links;
mod message;
mod numbers;
mod object_id;
mod references;
mod refs;
mod relatives;
mod releases;
mod snapshot;
#[cfg(test)]
mod tests;
mod title;
mod version;

pub use clue::{Number, Sign};
pub use commits::{Appender, COMMITS_MAX, Commits, NewCommit, TooManyCommits};
pub use comparison::{Change, Changes, Difference, Direction, ReportedMerges, TooFarApart};
pub use containment::{ChangeStatus, Containment, Doubt, Presence};
pub use diffs::{Blob, Diffs, Edit, FileChange, Lines};
pub use examination::MissingDiffs;
pub use finding::{Extent, Finding, Findings};
pub use graph::Vertex;
pub use refs::{Refs, TagTarget, matches_pattern};
pub use releases::Release;
pub use snapshot::{History, ReportedMerge};
pub use version::{has_version, is_release_branch};

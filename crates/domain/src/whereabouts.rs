//! The rules that join pull requests, commits and packages, to answer "where is my change?".
//!
//! They read conventions: the URLs of forges, the titles that forges and git give to commits, and subjects that end in a commit. Nothing
//! that they derive is stored, so they can learn a new convention without a migration.

mod commit_line;
mod commit_ref;
mod pull_request_name;
mod title;

pub use commit_line::{CommitLine, LineCommit, Presence};
pub use commit_ref::CommitRef;
pub use pull_request_name::{PullRequestId, PullRequestName, RepositoryName};
pub use title::{Mention, mentions};

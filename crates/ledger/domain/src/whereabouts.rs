//! The names that join pull requests, commits, packages and environments, to answer "where is my change?".
//!
//! They follow conventions: the URLs of forges, and subjects that end in a commit or a tag. Nothing that is derived from them is stored, so
//! they can learn a new convention without a migration.

mod commit_ref;
mod document_path;
mod environment_prefix;
mod markdown;
mod pull_request_name;
mod tag_ref;
mod version_text;

pub use commit_ref::CommitRef;
pub use document_path::DocumentPath;
pub use environment_prefix::EnvironmentPrefix;
pub use markdown::markdown_text;
pub use plimsoll_domain::repository_name::RepositoryName;
pub use pull_request_name::{PullRequestId, PullRequestName, is_issue_url, pasted_url};
pub use tag_ref::TagRef;
pub use version_text::{ImageRef, commit_digits_in, tags_for};

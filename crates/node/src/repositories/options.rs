//! Repositories as the configuration describes them: with URLs and paths, where `setup` has upstreams.

use std::path::PathBuf;

use super::setup::RepositorySettings;

/// One of `[[repositories]]`, or of the setting `repository`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RepositoryOptions {
    /// It has a name only if the entry gives one.
    pub(crate) settings: RepositorySettings,
    pub(crate) git: GitOptions,
}

/// The access to a repository. Queues with equal options share a mirror.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GitOptions {
    /// A URL without a password, or a path.
    pub(crate) location: String,
    pub(crate) token_file: Option<PathBuf>,
}

/// Whether git takes a location as a path on this machine. A colon before the first slash makes it a URL, or `host:path`.
pub(crate) fn is_path(location: &str) -> bool {
    location.starts_with("file://") || location.split_once(':').is_none_or(|(before, _)| before.contains('/'))
}

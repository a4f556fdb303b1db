//! How a configuration names a git repository.

use std::path::PathBuf;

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

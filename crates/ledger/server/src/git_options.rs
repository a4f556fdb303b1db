//! How a configuration names a git repository.

use std::path::PathBuf;

use plimsoll_scm::check_location;
use plimsoll_server::settings::BrokenRule;

/// The access to a repository. Queues with equal options share a mirror.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GitOptions {
    /// A URL without a password, or a path.
    pub location: String,
    pub token_file: Option<PathBuf>,
}

impl GitOptions {
    /// Refuses a token for a URL without encryption.
    pub(crate) fn checked(self) -> Result<Self, BrokenRule> {
        check_location(&self.location, self.token_file.is_some())
            .map_err(|error| format!("git_token_file: {error}"))?;
        Ok(self)
    }
}

/// Whether git takes a location as a path on this machine. A colon before the first slash makes it a URL, or `host:path`.
pub(crate) fn is_path(location: &str) -> bool {
    location.starts_with("file://") || location.split_once(':').is_none_or(|(before, _)| before.contains('/'))
}

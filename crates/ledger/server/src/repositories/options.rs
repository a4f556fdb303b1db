//! Repositories as the configuration describes them: with URLs and paths, where `setup` has upstreams.

use super::setup::RepositorySettings;
use crate::git_options::GitOptions;

/// One of `[[repositories]]`, or of the setting `repository`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepositoryOptions {
    /// It has a name only if the entry gives one.
    pub settings: RepositorySettings,
    pub git: GitOptions,
}

//! Connections to forges, as the configuration describes them.

use std::path::PathBuf;
use std::time::Duration;

use plimsoll_domain::history::matches_pattern;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::environments::EnvironmentName;
use plimsoll_domain::whereabouts::RepositoryName;

use super::client::address::ApiAddress;
use super::forge::Forge;
use super::secret::Secret;

/// The connection of a repository to its forge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ForgeOptions {
    pub(super) forge: Forge,
    pub(super) api: ApiAddress,
    /// The forge's name for the repository.
    pub(crate) path: RepositoryName,
    pub(crate) token_file: Option<PathBuf>,
    /// Patterns of the environments that count.
    pub(super) deployments: Vec<String>,
    /// The environments that the comment on a pull request lists. Without any, there are no comments.
    pub(crate) comment: Vec<EnvironmentName>,
    /// The interval of the poller; `None` turns it off.
    pub(super) poll: Option<Duration>,
}

impl ForgeOptions {
    /// Whether deployments to an environment count. Letter case is ignored, as at GitHub.
    pub(super) fn counts(&self, environment: &str) -> bool {
        self.deployments.iter().any(|pattern| matches_pattern(&pattern.to_lowercase(), &environment.to_lowercase()))
    }
}

/// The settings `gitlab_secrets` and `gitea_secrets`. GitHub's secrets are in its own options.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WebhookSecrets {
    pub(super) gitlab: Vec<(TenantId, Secret)>,
    pub(super) gitea: Vec<(TenantId, Secret)>,
}

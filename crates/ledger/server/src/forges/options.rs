//! The secrets of the webhooks of GitLab and Gitea.

use plimsoll_domain::id::TenantId;
use plimsoll_server::http::secret::Secret;

/// The settings `gitlab_secrets` and `gitea_secrets`. GitHub's secrets are in its own options.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookSecrets {
    pub(super) gitlab: Vec<(TenantId, Secret)>,
    pub(super) gitea: Vec<(TenantId, Secret)>,
}

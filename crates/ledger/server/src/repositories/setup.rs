//! The repositories that a node follows, with everything outside that they use.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_scm::Upstream;

use crate::forge_api::options::ForgeOptions;

/// A repository, and where its history comes from. Setups of one tenant and name are joined.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RepositorySetup {
    /// Its settings.
    pub settings: RepositorySettings,
    /// Where it is fetched from. With `None`, its history is only the lines of its queues.
    pub upstream: Option<Arc<dyn Upstream>>,
}

impl RepositorySetup {
    /// Puts the parts together.
    #[must_use]
    pub fn new(settings: RepositorySettings, upstream: Option<Arc<dyn Upstream>>) -> Self {
        Self { settings, upstream }
    }
}

/// The settings of a repository that do not depend on how it is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RepositorySettings {
    /// Its tenant.
    pub tenant: TenantId,
    /// Its name at its forge, such as `acme/web`.
    pub name: Option<String>,
    /// Patterns of the branches that get a step `merged`. A `*` stands for any text.
    pub branches: Vec<String>,
    /// Whether the default branch gets that step too.
    pub shows_default_branch: bool,
    /// Patterns of the tags that are releases. Without any, those with a version are.
    pub tags: Vec<String>,
    /// The interval of the poller; `None` turns it off.
    pub poll: Option<Duration>,
    /// The connection to its forge, if the configuration asks for one.
    pub forge: Option<ForgeOptions>,
}

impl RepositorySettings {
    /// The defaults.
    #[must_use]
    pub fn new(tenant: TenantId) -> Self {
        Self {
            tenant,
            name: None,
            branches: Vec::new(),
            shows_default_branch: true,
            tags: Vec::new(),
            poll: Some(Duration::from_secs(30)),
            forge: None,
        }
    }
}

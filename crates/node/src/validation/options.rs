//! Validation as the configuration describes it: with URLs and paths, where `setup` has repositories and runners.

use std::net::SocketAddr;

use super::leader::webhooks::WebhookOptions;
use super::runners::github_actions::ActionsOptions;
use super::setup::QueueSettings;
use crate::environments::settings::ConfiguredEnvironments;
use crate::forges::options::WebhookSecrets;
use crate::repositories::options::{GitOptions, RepositoryOptions};

/// The settings of post-merge validation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ValidationOptions {
    /// The address of the gRPC API; `None` turns it off.
    pub grpc_listen: Option<SocketAddr>,
    pub(crate) queues: Vec<QueueOptions>,
    pub(crate) webhooks: Vec<WebhookOptions>,
    pub(crate) forge_secrets: WebhookSecrets,
    /// The setting `repository`, as it was given.
    pub(crate) repository_locations: Vec<String>,
    /// `[[repositories]]`, then an entry for each of `repository_locations`.
    pub(crate) repositories: Vec<RepositoryOptions>,
    pub(crate) environments: ConfiguredEnvironments,
}

/// One of `[[validation.queues]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct QueueOptions {
    pub(crate) settings: QueueSettings,
    pub(crate) git: GitOptions,
    pub(crate) runner: RunnerOptions,
}

/// The runner of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RunnerOptions {
    Worker,
    Fake,
    External,
    GithubActions(ActionsOptions),
}

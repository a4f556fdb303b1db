//! Validation as the configuration describes it: with URLs and paths, where `setup` has repositories and runners.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::leader::webhooks::WebhookOptions;
use super::runners::github_actions::ActionsOptions;
use super::setup::QueueSettings;

/// The settings of post-merge validation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ValidationOptions {
    /// The address of the gRPC API; `None` turns it off.
    pub grpc_listen: Option<SocketAddr>,
    pub(crate) queues: Vec<QueueOptions>,
    pub(crate) webhooks: Vec<WebhookOptions>,
}

/// One of `[[validation.queues]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct QueueOptions {
    pub(crate) settings: QueueSettings,
    pub(crate) git: GitOptions,
    pub(crate) runner: RunnerOptions,
}

/// The access to a repository. Queues with equal options share a mirror.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GitOptions {
    /// A URL without a password, or a path.
    pub(crate) location: String,
    pub(crate) token_file: Option<PathBuf>,
}

/// The runner of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RunnerOptions {
    Worker,
    Fake,
    GithubActions(ActionsOptions),
}

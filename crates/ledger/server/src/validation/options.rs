//! Validation as the configuration describes it: with URLs and paths, where `setup` has repositories and runners.

use super::runners::github_actions::ActionsOptions;
use super::setup::QueueSettings;
use crate::settings::git::GitOptions;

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

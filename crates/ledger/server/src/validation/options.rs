//! Validation as the configuration describes it: with URLs and paths, where `setup` has repositories and runners.

use super::runners::github_actions::ActionsOptions;
use super::setup::QueueSettings;
use crate::git_options::GitOptions;

/// One of `[[validation.queues]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueOptions {
    pub settings: QueueSettings,
    pub git: GitOptions,
    pub runner: RunnerOptions,
}

/// The runner of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunnerOptions {
    Worker,
    Fake,
    External,
    GithubActions(ActionsOptions),
}

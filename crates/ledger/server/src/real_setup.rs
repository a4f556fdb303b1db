//! Makes the real repositories, runners and webhooks of queues from their options.

use std::sync::Arc;

use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::system_clock::system_time;

use crate::forge_api::account::Sessions;
use crate::repositories::real_setup::Mirrors;
use crate::validation::leader::webhooks::{Webhook, WebhookOptions};
use crate::validation::options::{QueueOptions, RunnerOptions};
use crate::validation::runners::github_actions::GithubActions;
use crate::validation::{FakeRunner, QueueSettings, QueueSetup, Runner};

/// The resources that queues, repositories and webhooks share.
pub struct SharedResources {
    pub mirrors: Mirrors,
    pub sessions: Sessions,
    pub dialer: Dialer,
}

impl SharedResources {
    pub fn queue(&mut self, QueueOptions { settings, git, runner }: &QueueOptions) -> QueueSetup {
        let runner: Option<Arc<dyn Runner>> = match runner {
            RunnerOptions::Worker | RunnerOptions::External => None,
            RunnerOptions::Fake => Some(Arc::new(FakeRunner::new(Arc::new(system_time)))),
            RunnerOptions::GithubActions(options) => Some(Arc::new(GithubActions::new(
                options.clone(),
                self.sessions.clone(),
                self.dialer.clone(),
                Arc::new(system_time),
            ))),
        };
        QueueSetup::new(settings.clone(), self.mirrors.open(&settings.tenant, git), runner)
    }

    /// The queue in a drill: it can be read, and nothing polls, builds or promotes it.
    pub fn idle_queue(&mut self, QueueOptions { settings, git, .. }: &QueueOptions) -> QueueSetup {
        let settings = QueueSettings { promote: None, poll: None, ..settings.clone() };
        let source = self.mirrors.open(&settings.tenant, git);
        QueueSetup::new(settings, source, None)
    }

    pub fn webhook(&self, options: &WebhookOptions) -> Arc<Webhook> {
        Arc::new(Webhook::new(options.clone(), self.dialer.clone()))
    }
}

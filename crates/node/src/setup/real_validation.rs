//! Makes real repositories, runners, webhooks and the gRPC listener from the configuration.

use std::path::Path;
use std::sync::Arc;

use plimsoll_cluster::net::Tcp;
use plimsoll_node_kernel::http::remote_server::Dialer;
use plimsoll_node_kernel::http::secret::Secret;

use super::ValidationSetup;
use super::real_platform::listen;
use crate::backup::restore_marks;
use crate::config::Config;
use crate::error::StartError;
use crate::forge_api::account::{Sessions, Token};
use crate::platform::system_time;
use crate::repositories::real_setup::{Mirrors, repositories};
use crate::validation::leader::webhooks::{Webhook, WebhookOptions};
use crate::validation::options::{QueueOptions, RunnerOptions};
use crate::validation::runners::github_actions::GithubActions;
use crate::validation::{FakeRunner, QueueSettings, QueueSetup, Runner};

impl ValidationSetup {
    /// The queues, repositories, webhooks and gRPC listener of the configuration. No server is contacted yet, so a node starts while its
    /// forge is down.
    pub async fn real(config: &Config) -> Result<Self, StartError> {
        let options = &config.validation;
        let mut shared = Shared {
            mirrors: Mirrors::new(&config.data_dir),
            sessions: Sessions::default(),
            dialer: Dialer::new(Arc::new(Tcp)),
        };
        shared.mirrors.remove_obsolete();
        if restore_marks::is_drill(&config.data_dir) {
            return Ok(Self {
                queues: options.queues.iter().map(|queue| shared.idle_queue(queue)).collect(),
                environments: options.environments.clone(),
                repositories: repositories(&options.repositories, &options.queues, None).await,
                webhooks: Vec::new(),
                forge_secrets: options.forge_secrets.clone(),
                forge_sessions: shared.sessions,
                ..Self::real_for_projections(config)
            });
        }
        check_secret_files(config)?;
        let grpc = match options.grpc_listen {
            Some(address) => Some(listen(address).await?),
            None => None,
        };
        let followed = repositories(&options.repositories, &options.queues, Some(&mut shared.mirrors)).await;
        Ok(Self {
            queues: options.queues.iter().map(|queue| shared.queue(queue)).collect(),
            environments: options.environments.clone(),
            repositories: followed,
            mirror_room: shared.mirrors.room.clone(),
            webhooks: options.webhooks.iter().map(|webhook| shared.webhook(webhook)).collect(),
            forge_secrets: options.forge_secrets.clone(),
            forge_sessions: shared.sessions,
            grpc,
            ..Self::real_for_projections(config)
        })
    }

    /// Only the settings that the projection store needs, such as `[[issuers]]`, `bootstrap` and the cluster key.
    #[must_use]
    pub fn real_for_projections(config: &Config) -> Self {
        let options = &config.validation;
        Self {
            issuers: options.issuers.clone(),
            anonymous_prefixes: options.anonymous_prefixes.clone(),
            bootstrap: options.bootstrap,
            voter_replacement: options.voter_replacement,
            cluster_key_file: options.cluster_key_file.clone(),
            compared: options.compared.clone(),
            ..Self::default()
        }
    }
}

/// The resources that queues, repositories and webhooks share.
struct Shared {
    mirrors: Mirrors,
    sessions: Sessions,
    dialer: Dialer,
}

impl Shared {
    fn queue(&mut self, QueueOptions { settings, git, runner }: &QueueOptions) -> QueueSetup {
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
    fn idle_queue(&mut self, QueueOptions { settings, git, .. }: &QueueOptions) -> QueueSetup {
        let settings = QueueSettings { promote: None, poll: None, ..settings.clone() };
        let source = self.mirrors.open(&settings.tenant, git);
        QueueSetup::new(settings, source, None)
    }

    fn webhook(&self, options: &WebhookOptions) -> Arc<Webhook> {
        Arc::new(Webhook::new(options.clone(), self.dialer.clone()))
    }
}

pub(super) fn check_secret_files(config: &Config) -> Result<(), StartError> {
    let options = &config.validation;
    for (position, entry) in (1..).zip(&options.repositories) {
        let name = entry.settings.name.as_ref().map_or_else(|| format!("{position}"), |name| format!("{name:?}"));
        if let Some(path) = &entry.git.token_file {
            check_secret_file(format!("repository {name}: git_token_file"), path)?;
        }
        if let Some(Token::File(path)) = entry.settings.forge.as_ref().map(|forge| &forge.account.token) {
            check_secret_file(format!("repository {name}: forge_token_file"), path)?;
        }
    }
    for QueueOptions { settings, git, runner } in &options.queues {
        let setting = |key: &str| format!("queue {:?}: {key}", settings.name.as_str());
        if let Some(path) = &git.token_file {
            check_secret_file(setting("git_token_file"), path)?;
        }
        if let RunnerOptions::GithubActions(runner) = runner {
            check_secret_file(setting("runner: token_file"), &runner.token_file)?;
        }
    }
    for webhook in &options.webhooks {
        check_secret_file(format!("webhook {:?}: secret_file", webhook.name.as_str()), &webhook.secret_file)?;
    }
    Ok(())
}

/// The file is read again at each use. Without this check, a mistake would show only when this node becomes the leader.
fn check_secret_file(setting: String, path: &Path) -> Result<(), StartError> {
    Secret::read(path).map(drop).map_err(|source| StartError::SecretFile { setting, source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Sources;

    async fn real(validation: &str) -> Result<ValidationSetup, StartError> {
        let file = Some(("plimsoll.toml".into(), format!("tokens = 'acme:secret'\n[validation]\n{validation}")));
        ValidationSetup::real(&Config::load(&Sources { file, ..Sources::default() }).unwrap()).await
    }

    #[tokio::test]
    async fn queues_share_a_repository_if_location_and_token_file_are_equal() {
        let token = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&token, "token\n").unwrap();
        let with_token = format!("{{ name = 'd', git = 'x', git_token_file = '{}' }}", token.path().display());
        let plain = "{ name = 'a', git = 'x' }, { name = 'b', git = 'x' }, { name = 'c', git = 'y' }";
        let queues = real(&format!("queues = [{plain}, {with_token}]")).await.unwrap().queues;
        assert_eq!([1, 2, 3].map(|other| Arc::ptr_eq(&queues[0].source, &queues[other].source)), [true, false, false]);
    }

    #[tokio::test]
    async fn a_queue_shares_its_mirror_with_the_followed_repository_but_not_with_another_tenant() {
        let setup =
            real("queues = [{ name = 'a', git = 'x' }, { name = 'b', git = 'x', tenant = 'other' }]").await.unwrap();
        let followed = Arc::as_ptr(setup.repositories[0].upstream.as_ref().unwrap());
        assert_eq!(
            [0, 1].map(|queue| std::ptr::addr_eq(Arc::as_ptr(&setup.queues[queue].source), followed)),
            [true, false]
        );
    }

    #[tokio::test]
    async fn a_missing_secret_file_stops_the_start() {
        let runner = "runner = { github_actions = 'a/b', workflow = 'c.yml', token_file = 'hush' }";
        for (validation, setting) in [
            ("queues = [{ name = 'a', git = 'x', git_token_file = 'hush' }]", "queue \"a\": git_token_file"),
            ("[[repositories]]\ngit = 'x'\ngit_token_file = 'hush'", "repository 1: git_token_file"),
            (&format!("queues = [{{ name = 'a', git = 'x', {runner} }}]"), "queue \"a\": runner: token_file"),
            (
                "webhooks = [{ name = 'a', url = 'https://a.example', secret_file = 'hush' }]",
                "webhook \"a\": secret_file",
            ),
        ] {
            let error = real(validation).await.unwrap_err().to_string();
            assert!(error.contains(setting) && !error.contains("hush"), "{error}");
        }
    }
}

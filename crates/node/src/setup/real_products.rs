//! Makes real repositories, runners and webhooks from the configuration.

use std::path::Path;
use std::sync::Arc;

use plimsoll_cluster::net::Tcp;
use plimsoll_ledger_server::forge_api::account::Token;
use plimsoll_ledger_server::real_setup::SharedResources;
use plimsoll_ledger_server::repositories::real_setup::{Mirrors, repositories};
use plimsoll_ledger_server::validation::options::{QueueOptions, RunnerOptions};
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::http::secret::Secret;

use crate::backup::restore_marks;
use crate::config::Config;
use crate::error::StartError;
use crate::node_options::NodeOptions;

impl NodeOptions {
    /// The options of the configuration, with its queues, repositories and webhooks. No server is contacted yet, so a node starts while
    /// its forge is down.
    ///
    /// It removes obsolete mirrors, so lock the data directory first, with [`Platform::real`](crate::platform::Platform::real).
    pub async fn real(config: &Config) -> Result<Self, StartError> {
        let mut options = config.node_options();
        if config.runs_only_projections {
            return Ok(options);
        }
        let products = &mut options.products;
        let mut shared = SharedResources {
            mirrors: Mirrors::new(&config.data_dir),
            sessions: products.forge_sessions.clone(),
            dialer: Dialer::new(Arc::new(Tcp)),
        };
        shared.mirrors.remove_obsolete();
        if restore_marks::is_drill(&config.data_dir) {
            products.queues = config.queues.iter().map(|queue| shared.idle_queue(queue)).collect();
            products.repositories = repositories(&config.repositories, &config.queues, None).await;
            return Ok(options);
        }
        check_secret_files(config)?;
        products.repositories = repositories(&config.repositories, &config.queues, Some(&mut shared.mirrors)).await;
        products.queues = config.queues.iter().map(|queue| shared.queue(queue)).collect();
        products.webhooks = config.webhooks.iter().map(|webhook| shared.webhook(webhook)).collect();
        products.mirror_room = shared.mirrors.room.clone();
        Ok(options)
    }
}

pub(super) fn check_secret_files(config: &Config) -> Result<(), StartError> {
    for (position, entry) in (1..).zip(&config.repositories) {
        let name = entry.settings.name.as_ref().map_or_else(|| format!("{position}"), |name| format!("{name:?}"));
        if let Some(path) = &entry.git.token_file {
            check_secret_file(format!("repository {name}: git_token_file"), path)?;
        }
        if let Some(Token::File(path)) = entry.settings.forge.as_ref().map(|forge| &forge.account.token) {
            check_secret_file(format!("repository {name}: forge_token_file"), path)?;
        }
    }
    for QueueOptions { settings, git, runner } in &config.queues {
        let setting = |key: &str| format!("queue {:?}: {key}", settings.name.as_str());
        if let Some(path) = &git.token_file {
            check_secret_file(setting("git_token_file"), path)?;
        }
        if let RunnerOptions::GithubActions(runner) = runner {
            check_secret_file(setting("runner: token_file"), &runner.token_file)?;
        }
    }
    for webhook in &config.webhooks {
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
    use crate::node_options::ProductOptions;

    async fn real(validation: &str) -> Result<ProductOptions, StartError> {
        let file = Some(("plimsoll.toml".into(), format!("tokens = 'acme:secret'\n[validation]\n{validation}")));
        let config = Config::load(&Sources { file, ..Sources::default() }).unwrap();
        Ok(NodeOptions::real(&config).await?.products)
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

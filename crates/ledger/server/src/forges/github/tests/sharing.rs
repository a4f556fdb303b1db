//! The poller, the comments and the runner of a configuration with one token file.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::StatusCode;
use plimsoll_cluster::net::Tcp;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::{Label, Run};
use plimsoll_server::http::remote_server::Dialer;
use tempfile::NamedTempFile;
use tokio::sync::watch;
use tokio::time::Instant;

use super::github::{Github, TOKEN};
use super::ledger::Ledger;
use super::{LIST, seconds, spawn_pollers, times};
use crate::forge_api::account::Sessions;
use crate::forge_api::client::{Call, Client};
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::poll_error::PollError;
use crate::forges::comments::Comments;
use crate::forges::github::{GithubOptions, repositories, tokens};
use crate::real_setup::SharedResources;
use crate::repositories::all::Repositories;
use crate::repositories::real_setup::{self, Mirrors};
use crate::repositories::{self as repository, RepositorySetup};
use crate::validation::queues::Queues;
use crate::validation::settings::{self, Inherited};
use crate::validation::{QueueSettings, QueueSetup, RunnerError};

/// `acme/web` is polled, `acme/api` gets comments, and a queue builds with GitHub Actions.
struct Team {
    github: Github,
    setup: Setup,
    /// The runner would connect to this port.
    _listener: TcpListener,
    _token_file: NamedTempFile,
}

struct Setup {
    repositories: Vec<RepositorySetup>,
    queues: Vec<QueueSetup>,
    forge_sessions: Sessions,
}

impl Team {
    async fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let authority = listener.local_addr().unwrap().to_string();
        let token_file = NamedTempFile::new().unwrap();
        std::fs::write(&token_file, TOKEN).unwrap();
        let (api, path) = (format!("http://{authority}"), token_file.path().display());
        let forge = format!("tenant = 'acme', forge = 'github', forge_api = '{api}', forge_token_file = '{path}'");
        let text = format!(
            "repositories = [
                 {{ git = '{api}/acme/web', {forge} }},
                 {{ git = '{api}/acme/api', {forge}, poll_s = 0, comment = ['production'] }},
             ]
             [[validation.queues]]
             name = 'web'
             git = '{api}/acme/web'
             runner = {{ github_actions = 'acme/web', workflow = 'ci.yml', api = '{api}', token_file = '{path}' }}"
        );
        let table: toml::Table = text.parse().unwrap();
        let tenant = TenantId::parse("acme").unwrap();
        let entries = repository::settings::of_tables(&table["repositories"], Some(&tenant)).unwrap();
        let inherited = Inherited { tenant: Some(&tenant), github_api: &GithubOptions::default().api };
        let (queues, _) = settings::parse(&table["validation"], &inherited).unwrap();
        let mirrors = Mirrors::new("data".as_ref());
        let mut shared = SharedResources { mirrors, sessions: Sessions::default(), dialer: Dialer::new(Arc::new(Tcp)) };
        let setup = Setup {
            repositories: real_setup::repositories(&entries, &queues, Some(&mut shared.mirrors)).await,
            queues: queues.iter().map(|queue| shared.queue(queue)).collect(),
            forge_sessions: shared.sessions,
        };
        let github = Github::at(&authority);
        github.set("/repos/acme/web", 1, "open", 1);
        Self { github, setup, _listener: listener, _token_file: token_file }
    }

    fn options(&self, repository: usize) -> ForgeOptions {
        self.setup.repositories[repository].settings.forge.clone().unwrap()
    }

    fn client(&self, repository: usize) -> Client {
        let dialer = Dialer::new(self.github.connector());
        Client::new(self.options(repository).account, self.setup.forge_sessions.clone(), dialer, self.github.clock())
    }
}

#[tokio::test(start_paused = true)]
async fn comments_and_builds_respect_the_pause_of_the_poller() {
    let team = Team::new().await;
    let Team { github, setup, .. } = &team;
    let ledger = Ledger::leading(github.clock()).await;
    github.world().failing = Some(StatusCode::TOO_MANY_REQUESTS);
    let followed = Repositories::new(&setup.repositories, &Queues::default());
    spawn_pollers(github, &github.connector(), &ledger, &followed, &GithubOptions::default(), &setup.forge_sessions);
    seconds(10).await;
    assert_eq!(github.take_asked(), [(429, LIST.to_owned())]);

    let signed_in = Comments::new(team.options(1), team.client(1)).sign_in().await;
    assert!(matches!(signed_in, Err(PollError::Limited(wait)) if wait.as_secs() == 50));
    let run = Run { id: Label::new("1"), url: None };
    let cancelled = setup.queues[0].runner.as_ref().unwrap().cancel(&run).await;
    assert!(matches!(cancelled, Err(RunnerError::RateLimited(wait)) if wait.as_secs() == 50), "{cancelled:?}");
    assert_eq!(github.take_asked(), []);
}

#[tokio::test(start_paused = true)]
async fn requests_with_one_token_go_one_at_a_time() {
    let team = Team::new().await;
    team.github.world().delay = Duration::from_secs(2);
    let clients = [0, 1, 0].map(|repository| team.client(repository));
    let answers = join_all(clients.iter().map(|client| client.ask(LIST, Call::Get(None)))).await;
    assert!(answers.iter().all(Result::is_ok));
    assert_eq!(times(&team.github), [0, 2, 4]);
}

#[tokio::test(start_paused = true)]
async fn comments_with_one_token_are_a_second_apart_across_repositories() {
    let team = Team::new().await;
    let clients = [0, 1, 0].map(|repository| team.client(repository));
    let begun = Instant::now();
    join_all(clients.iter().map(Client::wait_to_comment)).await;
    assert_eq!(begun.elapsed(), Duration::from_secs(2));
}

#[tokio::test(start_paused = true)]
async fn a_token_of_github_tokens_shares_its_pause_with_a_file_that_has_the_same_secret() {
    let team = Team::new().await;
    let Team { github, setup, .. } = &team;
    let ledger = Ledger::leading(github.clock()).await;
    github.world().failing = Some(StatusCode::TOO_MANY_REQUESTS);
    let options = GithubOptions {
        api: team.options(0).account.api,
        tokens: tokens(&format!("acme:{TOKEN}")).unwrap(),
        repositories: repositories("acme:acme/*").unwrap(),
        ..GithubOptions::default()
    };
    let queue = QueueSetup::new(
        QueueSettings { repository: Some("acme/web".to_owned()), ..setup.queues[0].settings.clone() },
        Arc::clone(&setup.queues[0].source),
        None,
    );
    let queues = Queues::new(vec![queue], &ledger.consensus, None, &watch::channel(false).1);
    spawn_pollers(
        github,
        &github.connector(),
        &ledger,
        &Repositories::of_queues(&queues),
        &options,
        &setup.forge_sessions,
    );
    seconds(10).await;
    assert_eq!(github.take_asked().len(), 1);

    let signed_in = Comments::new(team.options(1), team.client(1)).sign_in().await;
    assert!(matches!(signed_in, Err(PollError::Limited(_))));
    assert_eq!(github.take_asked(), []);
}

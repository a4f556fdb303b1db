//! What polling costs: the requests of a busy and of an idle hour at each forge, in simulated time.
//!
//! `PLIMSOLL_TEST_LONG=1 cargo test -p plimsoll-ledger-server forges::tests -- --nocapture` prints the figures of the manual.

mod forge;

use std::sync::Arc;
use std::time::Duration;

use plimsoll_ledger_domain::environments::EnvironmentName;
use plimsoll_ledger_domain::validation::{CommitId, Label, QueueName};
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_scm::{FakeRepository, Repository as _};
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_test_size::small_or_long;
use tokio::sync::watch;
use tokio::time::sleep;

use self::forge::FakeForge;
use super::github::GithubOptions;
use super::github::tests::ledger::Ledger;
use super::poller::pollers;
use crate::forge_api::account::{Account, Sessions, Token};
use crate::forge_api::address::ApiAddress;
use crate::forge_api::client::Client;
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::reports::sources::Sources;
use crate::repositories::all::Repositories;
use crate::repositories::{RepositorySettings, RepositorySetup, fetching};
use crate::validation::ingest::refresh;
use crate::validation::queue_handle::QueueHandle;
use crate::validation::queues::Queues;
use crate::validation::{QueueSettings, QueueSetup};

const MAIN: &str = "refs/heads/main";
const MINUTE: Duration = Duration::from_secs(60);

/// A repository with 60 green commits, a queue, and a node that polls it every 30 seconds.
struct Team {
    forge: FakeForge,
    git: Arc<FakeRepository>,
    ledger: Ledger,
    queue: Arc<QueueHandle>,
    environments: Vec<String>,
    _supervisor: Supervisor,
}

impl Team {
    async fn at(kind: Forge, checks: &[&str], environments: usize, limit_a_minute: Option<u64>) -> Self {
        let git = Arc::new(FakeRepository::default());
        let commits: Vec<_> = (0..60).map(|number| git.commit(MAIN, &format!("Change {number}"))).collect();
        let begins_at = git.describe(&commits[59..]).await.unwrap()[0].committed_at;
        let forge = FakeForge::new(kind, begins_at, limit_a_minute);
        let environments: Vec<_> = (0..environments).map(|number| format!("region-{number}")).collect();
        for commit in &commits {
            forge.merge(commit);
            forge.pass(commit);
        }
        for environment in &environments {
            forge.deploy(&commits[59], environment);
        }

        let ledger = Ledger::leading(forge.clock()).await;
        let settings = QueueSettings {
            repository: Some("acme/web".to_owned()),
            is_external: true,
            checks: checks.iter().map(|name| Label::new(name)).collect(),
            ..QueueSettings::new(ledger.tenant.clone(), QueueName::parse("web").unwrap())
        };
        let setup = QueueSetup::new(settings, Arc::clone(&git) as _, None);
        let (running, stopping) = watch::channel(false);
        tokio::spawn(async move { running.closed().await });
        let queues = Queues::new(vec![setup], &ledger.consensus, None, &stopping);
        let queue = Arc::clone(queues.all().next().unwrap());
        refresh(&queue).await.unwrap();

        let account =
            Account { forge: kind, api: ApiAddress::parse("http://127.0.0.1:9000").unwrap(), token: Token::Anonymous };
        let options = ForgeOptions {
            account,
            path: RepositoryName::new("acme/web"),
            deployments: environments.clone(),
            deployed_by: Vec::new(),
            deploys_run_commit: Vec::new(),
            comment: Vec::new(),
            poll: Some(Duration::from_secs(30)),
        };
        let defaults = RepositorySettings::new(ledger.tenant.clone());
        let settings = RepositorySettings { name: Some("acme/web".to_owned()), forge: Some(options), ..defaults };
        let repositories = Repositories::new(&[RepositorySetup::new(settings, Some(Arc::clone(&git) as _))], &queues);
        let mut supervisor = Supervisor::default();
        fetching::start(&mut supervisor, &repositories, &forge.clock());
        let sessions = Sessions::default();
        let client_of = |_: &_, account: &Account| {
            Client::new(account.clone(), sessions.clone(), Dialer::new(forge.connector()), forge.clock())
        };
        let (github, sources) = (GithubOptions::default(), Sources::default());
        for poller in pollers(&ledger.consensus, &forge.clock(), &repositories, &github, &sources, client_of) {
            tokio::spawn(async move { poller.run().await });
        }
        Self { forge, git, ledger, queue, environments, _supervisor: supervisor }
    }

    /// A merge every six minutes. Each is green after four minutes, and deployed to the first environment a minute later.
    async fn work_for(&self, minutes: u32) {
        for _ in 0..minutes / 6 {
            let commit = self.git.commit(MAIN, "Change");
            self.forge.merge(&commit);
            refresh(&self.queue).await.unwrap();
            sleep(4 * MINUTE).await;
            self.forge.pass(&commit);
            sleep(MINUTE).await;
            self.environments.iter().take(1).for_each(|environment| self.forge.deploy(&commit, environment));
            sleep(MINUTE).await;
        }
    }

    async fn assert_knows_the_head(&self) {
        let head: CommitId = self.git.get_ref(MAIN).unwrap();
        assert_eq!(self.queue.state().await.unwrap().last_green.unwrap().commit, head);
        let (ledger, tenant) = (self.ledger.consensus.ledger(), &self.ledger.tenant);
        assert_eq!(ledger.merged_by(tenant, head.as_str()).count(), 1);
        if let Some(first) = self.environments.first() {
            let name = EnvironmentName::parse(format!("acme/web/{first}")).unwrap();
            assert!(
                ledger.environment(tenant, &name).unwrap().unwrap().current.subject.as_str().ends_with(head.as_str())
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_hour_costs_at_most_400_requests_and_no_poll_sends_over_20_in_a_row() {
    let set_ups = [
        (Forge::Github, &["ci.yml"][..], 2),
        (Forge::Github, &["ci.yml", "test", "ci"], 40),
        (Forge::Gitlab, &["pipeline"], 40),
        (Forge::Gitea, &["ci"], 0),
    ];
    for &(kind, checks, environments) in small_or_long(&set_ups[..1], &set_ups[..]) {
        let team = Team::at(kind, checks, environments, None).await;
        sleep(5 * MINUTE).await;
        let first = team.forge.take_cost();
        team.assert_knows_the_head().await;
        team.work_for(small_or_long(6, 60)).await;
        let busy = team.forge.take_cost();
        team.assert_knows_the_head().await;
        sleep(60 * MINUTE).await;
        let idle = team.forge.take_cost();
        println!(
            "{kind:?}, {checks:?}, {environments} environments\n  first {first:?}\n  busy {busy:?}\n  idle {idle:?}"
        );
        assert!(idle.requests <= 400 && busy.requests <= 600 && idle.in_a_row.max(busy.in_a_row) <= 20);
        // GitHub charges only for content. An old commit gets its turn so rarely that its page has left the cache.
        assert!(kind != Forge::Github || idle.with_content <= 100);
    }
}

#[tokio::test(start_paused = true)]
async fn a_first_poll_of_more_environments_than_a_minute_allows_goes_on_where_it_has_stopped() {
    let team = Team::at(Forge::Gitlab, &["pipeline"], 60, Some(100)).await;
    sleep(10 * MINUTE).await;
    for environment in &team.environments {
        let name = EnvironmentName::parse(format!("acme/web/{environment}")).unwrap();
        assert!(team.ledger.consensus.ledger().environment(&team.ledger.tenant, &name).unwrap().is_some(), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_poll_at_a_free_account_leaves_half_of_each_minute_and_still_ends() {
    let team = Team::at(Forge::Gitlab, &["pipeline"], 2, Some(100)).await;
    sleep(5 * MINUTE).await;
    let cost = team.forge.take_cost();
    assert!((100..150).contains(&cost.requests) && cost.in_a_minute == 50, "{cost:?}");
    team.assert_knows_the_head().await;
}

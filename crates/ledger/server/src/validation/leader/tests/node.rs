//! A ledger with one queue, whose leader's tasks can be dropped and started again.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::clock::NodeClock;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{QueueName, Request, RequestState};
use plimsoll_scm::FakeRepository;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::options::WallClock;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::sole_voter;
use crate::validation::ingest::ingest_without_timeout;
use crate::validation::leader::{self, webhooks::Webhook};
use crate::validation::queue_handle::QueueHandle;
use crate::validation::queues::Queues;
use crate::validation::{QueueSettings, QueueSetup, Runner};

pub(super) const BRANCH: &str = "refs/heads/main";
pub(super) const SECOND: Duration = Duration::from_secs(1);

pub(super) struct Node {
    pub(super) queue: Arc<QueueHandle>,
    pub(super) repository: Arc<FakeRepository>,
    queues: Queues,
    leader: JoinSet<()>,
    _running: (JoinSet<()>, watch::Sender<bool>),
}

impl Node {
    /// The leader's tasks do not run yet.
    pub(super) async fn start(wall_clock: WallClock, runner: Option<Arc<dyn Runner>>, deadline: Duration) -> Self {
        let mut tasks = JoinSet::new();
        let options = sole_voter::options(Memory::new(), NodeClock::start(wall_clock), &mut tasks);
        let ledger = sole_voter::start(options, &mut tasks).await;

        let defaults = QueueSettings::new(TenantId::parse("acme").unwrap(), QueueName::parse("web/main").unwrap());
        let settings = QueueSettings { deadline, poll: None, ..defaults };
        let (repository, (stop, stopping)) = (Arc::new(FakeRepository::default()), watch::channel(false));
        let setup = QueueSetup::new(settings, Arc::<FakeRepository>::clone(&repository), runner);
        let queues = Queues::new(vec![setup], &ledger, None, &stopping);
        tasks.spawn(queues.clone().follow(ledger));
        let queue = Arc::clone(queues.all().next().unwrap());
        Self { queue, repository, queues, leader: JoinSet::new(), _running: (tasks, stop) }
    }

    /// Drops the leader's tasks, and starts new ones, as a failover does.
    pub(super) async fn lead(&mut self, webhooks: &[&Arc<Webhook>]) {
        self.leader.shutdown().await;
        sleep(SECOND).await;
        let webhooks = webhooks.iter().copied().cloned().collect();
        self.leader.spawn(leader::run(
            self.queues.clone(),
            self.queue.ledger.clone(),
            webhooks,
            self.queue.ledger.now(),
        ));
    }

    /// Commits to the branch, and ingests it.
    pub(super) async fn push(&self, title: &str) -> Request {
        self.repository.commit(BRANCH, title);
        Box::pin(ingest_without_timeout(&self.queue)).await.unwrap().unwrap()
    }

    /// Waits until a request has ended.
    pub(super) async fn ended(&self, request: &Request) -> Request {
        let current = async || self.queue.read(|state| state.known_request(request.number)).await.unwrap();
        until(async || !matches!(current().await.state, RequestState::Accepted | RequestState::Processing)).await;
        current().await
    }
}

/// A wall clock that follows the paused time.
pub(super) fn clock() -> WallClock {
    let begun = Instant::now();
    Arc::new(move || UnixNanos::new(1_776_000_000_000_000_000).after(begun.elapsed()))
}

pub(super) async fn until(condition: impl AsyncFn() -> bool) {
    let since = Instant::now();
    while !condition().await {
        assert!(since.elapsed() < 7_200 * SECOND, "the condition was not met within two hours");
        sleep(SECOND).await;
    }
}

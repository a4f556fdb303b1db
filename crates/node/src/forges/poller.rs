//! Polls the forges of connected repositories, while this node leads the ledger.
//!
//! Rate limits belong to a token, and GitHub asks for one request at a time. So one poller serves all repositories with the same token. An
//! error of the token or the connection pauses the poller; any other delays only its topic.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::consensus::{Consensus, SubmitError};
use plimsoll_store::options::WallClock;
use plimsoll_wire::http::v1::SourceKind;
use plimsoll_wire::peer::HAS_REPORTS;
use tokio::time::{Instant, sleep};

use super::listing::{Listing, PageCache};
use super::recorder::Recorder;
use super::topic::{Topic, TopicError};
use crate::forge_api::api::Api;
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::rate_limit::backoff;
use crate::forge_api::rate_limited::{PollError, RateLimitedClient};
use crate::http::app::App;
use crate::http::remote_server::Dialer;
use crate::http::secret::Secret;
use crate::reports::sources::SourceHealth;
use crate::repositories::followed::Followed;

/// How often a poller looks whether its node leads, and whether a repository is due.
const LOOK_EVERY: Duration = Duration::from_millis(500);

pub(crate) struct Poller {
    ledger: Consensus,
    clock: WallClock,
    client: RateLimitedClient,
    token_file: Option<PathBuf>,
    repositories: Vec<Repository>,
    /// Failures in a row that have paused the poller.
    failures: u32,
    paused_until: Instant,
}

struct Repository {
    options: ForgeOptions,
    interval: Duration,
    topics: Vec<Scheduled>,
    cache: PageCache,
    health: Arc<SourceHealth>,
}

struct Scheduled {
    topic: Topic,
    due: Instant,
    /// Failures in a row, and the latest of them.
    failures: u32,
    error: Option<String>,
}

/// A poller for each token of the connected repositories. `dialer` is not called if there are none.
pub(crate) fn pollers(app: &App, ledger: &Consensus, dialer: impl Fn() -> Dialer) -> Vec<Poller> {
    let mut pollers: Vec<Poller> = Vec::new();
    for followed in app.repositories.all() {
        let Some(repository) = Repository::new(app, followed) else { continue };
        let tenant = &followed.settings.tenant;
        let ForgeOptions { forge, api, token_file, .. } = &repository.options;
        let has_token = |poller: &&mut Poller| {
            poller.client.tenant() == tenant && poller.client.address() == api && poller.token_file == *token_file
        };
        if let Some(poller) = pollers.iter_mut().find(has_token) {
            poller.repositories.push(repository);
            continue;
        }
        let api = Api::new(*forge, api.clone(), dialer());
        pollers.push(Poller {
            ledger: ledger.clone(),
            clock: app.clock.as_wall_clock(),
            client: RateLimitedClient::new(
                api,
                tenant.clone(),
                app.clock.as_wall_clock(),
                Arc::clone(&app.metrics.github),
            ),
            token_file: token_file.clone(),
            repositories: vec![repository],
            failures: 0,
            paused_until: Instant::now(),
        });
    }
    pollers
}

impl Poller {
    /// Runs for ever.
    pub(crate) async fn run(mut self) {
        loop {
            let is_due = self.paused_until <= Instant::now() && self.repositories.iter().any(Repository::is_due);
            let is_its_turn = is_due && self.ledger.leads();
            if is_its_turn && !self.ledger.members_speak(HAS_REPORTS) {
                self.repositories.iter().for_each(|repository| repository.health.failed(SubmitError::UpgradeNeeded));
            } else if is_its_turn {
                match self.round().await {
                    Ok(()) => self.failures = 0,
                    Err(error) => self.pause(&error),
                }
            }
            sleep(LOOK_EVERY).await;
        }
    }

    async fn round(&mut self) -> Result<(), PollError> {
        self.read_token().map_err(|error| PollError::Failed(format!("cannot read the token file: {error}")))?;
        let tenant = self.client.tenant().clone();
        // The longest wait goes first, so a tight rate limit starves no repository.
        self.repositories.sort_by_key(Repository::due);
        for repository in &mut self.repositories {
            if repository.is_due() && self.ledger.leads() {
                let recorder = Recorder::new(&self.ledger, &tenant, repository.options.forge);
                repository.poll(&mut self.client, &recorder).await?;
                match repository.topics.iter().find_map(|scheduled| scheduled.error.as_ref()) {
                    Some(error) => repository.health.failed(error),
                    None => repository.health.delivered((self.clock)()),
                }
            }
        }
        Ok(())
    }

    /// The file may be replaced at any time. That of git may have `user:token`.
    fn read_token(&mut self) -> io::Result<()> {
        if let Some(path) = &self.token_file {
            self.client.set_token(&Secret::read(path)?.without_user());
        }
        Ok(())
    }

    fn pause(&mut self, error: &PollError) {
        self.repositories.iter().for_each(|repository| repository.health.failed(error));
        self.failures = self.failures.saturating_add(1);
        let pause = if let PollError::Limited(wait) = error { *wait } else { backoff(self.failures) };
        self.paused_until = Instant::now() + pause;
    }
}

impl Repository {
    /// `None` if there is nothing to poll.
    fn new(app: &App, followed: &Arc<Followed>) -> Option<Self> {
        let tenant = &followed.settings.tenant;
        let options = followed.settings.forge.clone()?;
        let interval = options.poll?;
        let mut topics = Vec::new();
        if !app.github.covers(tenant, &options) {
            topics.push(Topic::PullRequests { polled_at: None });
        }
        if !options.deployments.is_empty() {
            topics.push(Topic::Deployments { followed: Arc::clone(followed), polled_at: None });
        }
        let queues = followed.queues.iter().filter(|queue| !queue.settings.checks.is_empty());
        topics.extend(queues.map(|queue| Topic::Checks { queue: Arc::clone(queue), polls: 0 }));
        let schedule = |topic| Scheduled { topic, due: Instant::now(), failures: 0, error: None };
        (!topics.is_empty()).then(|| Self {
            health: app.sources.get(tenant, SourceKind::Poll, followed.name.as_ref().unwrap_or(&options.path).as_str()),
            options,
            interval,
            topics: topics.into_iter().map(schedule).collect(),
            cache: PageCache::default(),
        })
    }

    fn due(&self) -> Option<Instant> {
        self.topics.iter().map(|scheduled| scheduled.due).min()
    }

    fn is_due(&self) -> bool {
        self.due().is_some_and(|due| due <= Instant::now())
    }

    /// Polls the topics that are due. Fails only with an error that affects all requests.
    async fn poll(&mut self, client: &mut RateLimitedClient, recorder: &Recorder<'_>) -> Result<(), PollError> {
        let mut listing = Listing { options: &self.options, client, cache: &mut self.cache };
        self.topics.sort_by_key(|scheduled| scheduled.due);
        for scheduled in &mut self.topics {
            if scheduled.due > Instant::now() {
                break;
            }
            let polled = scheduled.topic.poll(&mut listing, recorder).await;
            scheduled.due = Instant::now() + self.interval;
            match polled {
                Ok(()) if scheduled.topic.awaits_branch() => scheduled.due = Instant::now() + LOOK_EVERY,
                Ok(()) => (scheduled.failures, scheduled.error) = (0, None),
                Err(TopicError::Forge(error)) if error.affects_all_requests() => return Err(error),
                Err(error) => {
                    scheduled.failures = scheduled.failures.saturating_add(1);
                    scheduled.error = Some(format!("cannot poll the {}: {error}", scheduled.topic.name()));
                    scheduled.due = scheduled.due.max(Instant::now() + backoff(scheduled.failures));
                }
            }
        }
        self.cache.evict_unused();
        Ok(())
    }
}

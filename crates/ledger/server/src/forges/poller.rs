//! Polls forges, while this node leads the ledger.
//!
//! One poller serves all repositories of a tenant that have the same token. An error of the token or the connection pauses the poller; any
//! other error delays only its topic. Nothing is kept on disk: a new leader starts over, which costs some pages for each repository.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_storage::options::WallClock;
use plimsoll_wire::http::v1::SourceKind;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use super::github::GithubOptions;
use super::github::discovery::Discovery;
use super::listing::Listing;
use super::pace::{Burst, stretched};
use super::polling::TopicError;
use super::recorder::Recorder;
use super::topic::Topic;
use crate::forge_api::account::{Account, Token};
use crate::forge_api::client::Client;
use crate::forge_api::forge::Forge;
use crate::forge_api::poll_error::{PollError, RETRY};
use crate::ledger::leader::while_leading;
use crate::reports::sources::{SourceHealth, Sources};
use crate::repositories::all::Repositories;

/// A poll with more requests has caught up, as on a push of many commits. It is not what an idle repository costs.
const CATCHING_UP: u32 = 20;

/// The pause while git has not been read yet, or a member is not upgraded.
const NOT_READY_PAUSE: Duration = Duration::from_millis(500);

/// The pause after GitHub has refused a token of `github_tokens`. Only a restart can replace it.
const REFUSED_PAUSE: Duration = Duration::from_secs(600);

/// The poller of one token. It is cloned for each term, so it keeps its initial state.
#[derive(Clone)]
pub(crate) struct Poller {
    ledger: Consensus,
    clock: WallClock,
    tenant: TenantId,
    client: Client,
    sources: Vec<Source>,
    /// Counts the errors of the token or the connection since the forge has last answered.
    back_off: BackOff,
}

/// A line of `plimsoll status`: a connected repository, or all of a tenant's `github_repositories`.
#[derive(Clone)]
struct Source {
    health: Arc<SourceHealth>,
    interval: Duration,
    topics: Vec<Scheduled>,
    burst: Burst,
    /// For `github_repositories`: it adds and removes their topics.
    discovery: Option<Discovery>,
}

#[derive(Clone)]
struct Scheduled {
    topic: Topic,
    listing: Listing,
    due: Instant,
    back_off: BackOff,
    /// The requests of the latest poll if it has found nothing new, and else 0. `None` until a poll has caught up.
    idle_requests: Option<u32>,
    /// Why the latest poll has failed.
    error: Option<String>,
}

/// A poller for each token of the connected repositories, and for each of `github_tokens`.
pub(crate) fn pollers(
    ledger: &Consensus,
    clock: &WallClock,
    repositories: &Repositories,
    github: &GithubOptions,
    sources: &Sources,
    client_of: impl Fn(&TenantId, &Account) -> Client,
) -> Vec<Poller> {
    let mut pollers: Vec<Poller> = Vec::new();
    let mut add = |tenant: &TenantId, client: Client, source| {
        let has_token = |poller: &&mut Poller| poller.tenant == *tenant && poller.client.account == client.account;
        match pollers.iter_mut().find(has_token) {
            Some(poller) => poller.sources.push(source),
            None => pollers.push(Poller {
                ledger: ledger.clone(),
                clock: Arc::clone(clock),
                tenant: tenant.clone(),
                client,
                sources: vec![source],
                back_off: RETRY,
            }),
        }
    };
    for followed in repositories.all() {
        let tenant = &followed.settings.tenant;
        let Some(options) = &followed.settings.forge else { continue };
        let topics = Topic::of_connected(followed, options, github);
        let Some(interval) = options.poll.filter(|_| !topics.is_empty()) else { continue };
        let client = client_of(tenant, &options.account);
        let health = sources.get(tenant, SourceKind::Poll, followed.name.as_ref().unwrap_or(&options.path).as_str());
        let topics = topics.into_iter().map(|topic| Scheduled::new(topic, &client, options.path.as_str())).collect();
        add(tenant, client, Source { health, interval, topics, burst: Burst::default(), discovery: None });
    }
    for (tenant, token) in &github.tokens {
        let account = Account { forge: Forge::Github, api: github.api.clone(), token: Token::Fixed(token.clone()) };
        let client = client_of(tenant, &account);
        let health = sources.get(tenant, SourceKind::Poll, "github_repositories");
        let discovery = Some(Discovery::new(github, tenant, repositories.of(tenant)));
        add(
            tenant,
            client,
            Source { health, interval: github.poll, topics: Vec::new(), burst: Burst::default(), discovery },
        );
    }
    pollers
}

impl Poller {
    /// Runs for ever.
    pub(crate) async fn run(&self) {
        // A leader that loses its quorum for a moment keeps its entity tags and pauses. A round that is cut short may have stored a tag
        // whose changes are not recorded yet, so the state is here only between rounds.
        let between_rounds = Mutex::new(None);
        while_leading(&self.ledger, || async {
            let term = self.ledger.term();
            loop {
                let kept = between_rounds.lock().await.take().filter(|(kept_in, _)| *kept_in == term);
                let mut poller = kept.map_or_else(|| self.clone(), |(_, poller)| poller);
                let Some(due) = poller.poll().await else { return };
                *between_rounds.lock().await = Some((term, poller));
                sleep_until(due).await;
            }
        })
        .await;
    }

    /// Polls what is due. Returns when to poll next; `None` if nothing is left to poll.
    async fn poll(&mut self) -> Option<Instant> {
        let pause = if let Err(error) = self.round().await {
            self.sources.iter().for_each(|source| source.health.failed(&error));
            match (error, &self.client.account.token) {
                (PollError::Limited(wait) | PollError::Reserved(wait), _) => wait,
                (PollError::Refused, Token::Fixed(_)) => REFUSED_PAUSE,
                _ => self.back_off.failed(),
            }
        } else {
            Duration::ZERO
        };
        let due = self.sources.iter().filter_map(Source::due).min()?;
        Some(due.max(Instant::now() + pause))
    }

    /// Polls the sources that are due. Fails only with an error that affects all requests.
    async fn round(&mut self) -> Result<(), PollError> {
        let recorder = Recorder::new(&self.ledger, &self.tenant, self.client.account.forge);
        // The longest wait goes first, so a tight rate limit starves no repository.
        self.sources.sort_by_key(Source::due);
        for source in &mut self.sources {
            if source.due().is_some_and(|due| due <= Instant::now()) {
                source.discover(&self.client, &recorder).await;
                source.poll(&recorder, &mut self.back_off).await?;
                match source.topics.iter().find_map(|scheduled| scheduled.error.as_ref()) {
                    Some(error) => source.health.failed(error),
                    None => source.health.delivered((self.clock)()),
                }
            }
        }
        Ok(())
    }
}

impl Source {
    fn due(&self) -> Option<Instant> {
        let discovery = self.discovery.as_ref().map(|discovery| discovery.due);
        self.topics.iter().map(|scheduled| scheduled.due).chain(discovery).min()
    }

    async fn discover(&mut self, client: &Client, recorder: &Recorder<'_>) {
        let Some(discovery) = self.discovery.as_mut().filter(|discovery| discovery.due <= Instant::now()) else {
            return;
        };
        discovery.due = Instant::now() + self.interval;
        match discovery.new_repositories(recorder).await {
            Ok(found) => self.topics.extend(found.into_iter().map(|poll| {
                let path = poll.repository.to_string();
                Scheduled::new(Topic::Listed(poll), client, &path)
            })),
            Err(error) => tracing::error!(%error, "cannot read the pull requests in the ledger"),
        }
        self.topics.retain(|scheduled| matches!(&scheduled.topic, Topic::Listed(poll) if discovery.keeps(poll)));
    }

    async fn poll(&mut self, recorder: &Recorder<'_>, back_off: &mut BackOff) -> Result<(), PollError> {
        self.topics.sort_by_key(|scheduled| scheduled.due);
        // Each of `github_repositories` is a repository of its own, and costs one request.
        let is_paced = self.discovery.is_none();
        for index in 0..self.topics.len() {
            if self.topics[index].due > Instant::now() {
                break;
            }
            if let Some(end) = self.burst.blocks_until().filter(|_| is_paced) {
                self.topics[index].due = end;
                continue;
            }
            let sent_before = self.topics[index].listing.sent;
            let polled = self.topics[index].poll(recorder, self.interval).await;
            let idle_requests = self.topics.iter().filter(|_| is_paced).filter_map(|one| one.idle_requests).sum();
            let scheduled = &mut self.topics[index];
            self.burst.add(scheduled.listing.sent.wrapping_sub(sent_before), self.interval);
            // After an error of the token, the topic is due as soon as the poller continues.
            scheduled.due = Instant::now();
            scheduled.due += polled?.unwrap_or_else(|| stretched(self.interval, idle_requests));
            back_off.reset();
        }
        Ok(())
    }
}

impl Scheduled {
    fn new(topic: Topic, client: &Client, repository: &str) -> Self {
        let listing = Listing::of_poller(client, repository);
        Self { topic, listing, due: Instant::now(), back_off: RETRY, idle_requests: None, error: None }
    }

    /// Polls the topic. Returns the time until its next poll, unless that is the usual time.
    async fn poll(&mut self, recorder: &Recorder<'_>, interval: Duration) -> Result<Option<Duration>, PollError> {
        let (sent_before, submitted_before) = (self.listing.sent, recorder.submitted());
        match self.topic.poll(&mut self.listing, recorder).await {
            Ok(()) if self.topic.awaits_git() => Ok(Some(NOT_READY_PAUSE)),
            Ok(()) => {
                self.back_off.reset();
                self.error = None;
                let sent = self.listing.sent.wrapping_sub(sent_before);
                let has_caught_up = self.idle_requests.is_none() || sent > CATCHING_UP;
                let is_idle = !has_caught_up && recorder.submitted() == submitted_before;
                self.idle_requests = Some(if is_idle { sent } else { 0 });
                Ok(None)
            }
            Err(TopicError::Forge(error)) if error.affects_all_requests() => Err(error),
            Err(error) => {
                let text = format!("cannot poll the {}: {error}", self.topic);
                // The status shows only one error for all of `github_repositories`.
                if self.back_off.failures() == 0 && matches!(self.topic, Topic::Listed(_)) {
                    tracing::warn!(tenant = %recorder.tenant, error = text, "a listed repository fails");
                }
                // Any writer can name `acme/wbe` in a directive. That must not alert the operator, who has listed `acme/*`.
                let may_be_typo = matches!(&self.topic, Topic::Listed(poll) if !poll.is_configured);
                self.error =
                    (!may_be_typo || !matches!(error, TopicError::Forge(PollError::Absent(_)))).then_some(text);
                Ok(Some(self.topic.pause_after(&error, self.back_off.failed(), interval)))
            }
        }
    }
}

//! Polls GitHub for the state of a tenant's pull requests, while this node leads the ledger.
//!
//! Each listed repository is polled every `github_poll_s`. An error of one repository delays only that one; an error of the token or the
//! connection delays all. Nothing is kept on disk: a new leader starts over, which costs some pages for each repository.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use tokio::time::{Instant, sleep_until};

use super::records::Records;
use super::repository::{ListedRepositories, Repository, by_repository};
use super::repository_poll::{Reporter, RepositoryPoll};
use crate::forge_api::rate_limit::backoff;
use crate::forge_api::rate_limited::{PollError, RateLimitedClient};

/// How often a node looks whether it leads, and whether the ledger takes reports again.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// How long a repository is asked for after its last open pull request.
const KEPT_FOR: Duration = Duration::from_secs(7 * 86_400);

/// Between two tries with a token that GitHub refuses.
const REFUSED_RETRY: Duration = Duration::from_secs(600);

/// Between two tries for a repository that the token does not see, or that is gone.
const ABSENT_RETRY: Duration = Duration::from_secs(3_600);

/// The polling loop of one tenant.
pub(crate) struct Poller<Store> {
    client: RateLimitedClient,
    records: Store,
    interval: Duration,
    listed: Vec<ListedRepositories>,
    /// These are polled even without an open pull request of a directive.
    always: Vec<Repository>,
    repositories: BTreeMap<Repository, Schedule>,
    /// Those that are not listed, though directives name pull requests of them.
    passed_over: BTreeSet<Repository>,
    token: Token,
}

/// A repository, and when it is polled next.
struct Schedule {
    watched: RepositoryPoll,
    next: Instant,
    /// When the ledger had an open pull request of it last.
    named: Instant,
    failures: u32,
    is_absent: bool,
}

/// The back-off state of the tenant's token.
struct Token {
    tenant: TenantId,
    /// No request is sent before this time.
    paused_until: Instant,
    failures: u32,
    is_refused: bool,
}

impl<Store: Records> Poller<Store> {
    pub(crate) fn new(
        client: RateLimitedClient,
        records: Store,
        interval: Duration,
        listed: Vec<ListedRepositories>,
    ) -> Self {
        let tenant = client.tenant().clone();
        let token = Token { tenant, paused_until: Instant::now(), failures: 0, is_refused: false };
        let (always, repositories, passed_over) = Default::default();
        Self { client, records, interval, listed, always, repositories, passed_over, token }
    }

    /// Also polls these repositories, if they are listed, for the merge commits of all their pull requests.
    pub(crate) fn always_polling<'a>(self, repositories: impl Iterator<Item = &'a str>) -> Self {
        Self { always: repositories.filter_map(Repository::parse).collect(), ..self }
    }

    /// Runs for ever.
    pub(crate) async fn run(mut self) {
        loop {
            let next = if self.records.is_leader() {
                self.round().await
            } else {
                self.repositories.clear();
                Instant::now() + LOOK_EVERY
            };
            sleep_until(next).await;
        }
    }

    /// Polls each repository that is due. Returns when the next one is due.
    async fn round(&mut self) -> Instant {
        let Self { client, records, interval, listed, always, repositories, passed_over, token } = self;
        let (started, tenant, web) = (Instant::now(), token.tenant.clone(), client.address().web());
        let Some(open) = records.open(&tenant, &web).await else { return started + LOOK_EVERY };
        let mut open = by_repository(&web, &open);
        for repository in &*always {
            open.entry(repository.clone()).or_default();
        }
        let unlisted = open.extract_if(.., |repository, _| !listed.iter().any(|listed| listed.contain(repository)));
        let unlisted: BTreeSet<Repository> = unlisted.map(|(repository, _)| repository).collect();
        for repository in unlisted.difference(passed_over) {
            tracing::info!(
                %tenant, %repository,
                "pull requests of this repository are not polled: github_repositories does not list it"
            );
        }
        *passed_over = unlisted;
        for repository in open.keys() {
            let schedule = repositories
                .entry(repository.clone())
                .or_insert_with(|| Schedule::new(repository, always.contains(repository), started));
            schedule.named = started;
        }
        // A closed pull request may be reopened.
        repositories.retain(|_, schedule| schedule.named + KEPT_FOR > started);
        let reporter = Reporter { records: &*records, tenant: &tenant, web: &web };
        let none = BTreeSet::new();
        for (repository, schedule) in &mut *repositories {
            if token.paused_until > Instant::now() {
                break;
            }
            if schedule.next <= started {
                let numbers = open.get(repository).unwrap_or(&none);
                let asked = schedule.watched.ask(client, &reporter, numbers).await;
                schedule.next = started + *interval;
                match asked {
                    Ok(()) => schedule.went_well(token),
                    Err(error) => schedule.went_wrong(repository, error, token),
                }
            }
        }
        let turns = repositories.values().map(|schedule| schedule.next);
        // Directives name new pull requests meanwhile.
        turns.fold(started + *interval, Instant::min).max(token.paused_until)
    }
}

impl Schedule {
    fn new(repository: &Repository, has_queue: bool, next: Instant) -> Self {
        Self {
            watched: RepositoryPoll::new(repository.clone(), has_queue),
            next,
            named: next,
            failures: 0,
            is_absent: false,
        }
    }

    fn went_well(&mut self, token: &mut Token) {
        if token.is_refused {
            tracing::info!(tenant = %token.tenant, "GitHub accepts the tenant's token again");
        }
        (self.failures, self.is_absent) = (0, false);
        (token.failures, token.is_refused) = (0, false);
    }

    fn went_wrong(&mut self, repository: &Repository, error: PollError, token: &mut Token) {
        let (now, tenant) = (Instant::now(), &token.tenant);
        match error {
            PollError::Absent => {
                if !self.is_absent {
                    tracing::warn!(%tenant, %repository, "the tenant's GitHub token has no access to the repository");
                }
                self.is_absent = true;
                self.next = now + ABSENT_RETRY;
            }
            PollError::Rejected(error) => {
                if !self.is_absent {
                    tracing::warn!(%tenant, %repository, %error, "GitHub rejects requests for the repository");
                }
                self.is_absent = true;
                self.next = now + ABSENT_RETRY;
            }
            PollError::Failed(error) => {
                if self.failures == 0 {
                    tracing::warn!(%tenant, %repository, %error, "cannot poll the repository at GitHub now");
                }
                self.failures = self.failures.saturating_add(1);
                self.next = now + backoff(self.failures);
            }
            PollError::NotTaken => self.next = now + LOOK_EVERY,
            PollError::Refused => {
                if !token.is_refused {
                    tracing::error!(%tenant, "GitHub refuses the tenant's token: it has expired or was revoked");
                }
                token.is_refused = true;
                (self.next, token.paused_until) = (now, now + REFUSED_RETRY);
            }
            PollError::Limited(wait) => {
                tracing::warn!(%tenant, seconds = wait.as_secs(), "GitHub's rate limit for the tenant's token is used up");
                (self.next, token.paused_until) = (now, now + wait);
            }
            PollError::Unanswered(error) => {
                if token.failures == 0 {
                    tracing::warn!(%tenant, %error, "GitHub does not answer");
                }
                token.failures = token.failures.saturating_add(1);
                (self.next, token.paused_until) = (now, now + backoff(token.failures));
            }
        }
    }
}

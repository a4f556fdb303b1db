//! The parts of a poll. Each chooses what to ask the forge, and records the answers in an order that never shows the past as the present.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use plimsoll_domain::ledger::validation::{Colour, CommitId, Label, LinePosition, Queue};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::ledger::LedgerError;

use super::github::GithubOptions;
use super::github::repository_poll::RepositoryPoll;
use super::listing::Listing;
use super::polling::{RECENT_PAST, TopicError, before};
use super::recorder::{RecordError, Recorder};
use super::report::Check;
use super::{gitea, github, gitlab};
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::poll_error::PollError;
use crate::repositories::followed::Followed;
use crate::validation::queue_handle::{LocalState, QueueHandle};

/// How far a poll reads into the time before the previous one: lists lag, and clocks differ.
const OVERLAP: Duration = Duration::from_secs(600);

/// This many merges share an entry of the ledger's log.
const MERGES_AT_ONCE: usize = 100;

/// Statuses can only be listed by commit. So most polls go back only to the last green commit, within these bounds.
const COMMITS_MIN: usize = 3;
const COMMITS_MAX: usize = 20;

/// The first poll and every tenth go further back, to find runs that were repeated.
const DEEP_EVERY: u64 = 10;
const DEEP_COMMITS: usize = 50;

/// After failures for this many commits, the older ones would fail too.
const FAILED_COMMITS_MAX: usize = 3;

/// The pause for a listed repository that the token cannot see, or that is gone. A directive may name any repository.
const ABSENT_PAUSE: Duration = Duration::from_secs(3_600);

/// The pause for a listed repository while the ledger accepts no reports.
const UNRECORDED_PAUSE: Duration = Duration::from_secs(5);

/// A part of a poll that succeeds or fails by itself: a token may have the permission for only some.
#[derive(Clone)]
pub(super) enum Topic {
    /// The pull requests of one of `github_repositories`. The other topics are those of a connected repository.
    Listed(RepositoryPoll),
    PullRequests {
        polled_at: Option<UnixNanos>,
    },
    Checks {
        queue: Arc<QueueHandle>,
        polls: u64,
    },
    Deployments {
        followed: Arc<Followed>,
        polled_at: Option<UnixNanos>,
    },
}

impl Topic {
    /// The topics of a connected repository.
    pub(super) fn of_connected(followed: &Arc<Followed>, options: &ForgeOptions, github: &GithubOptions) -> Vec<Self> {
        let mut topics = Vec::new();
        if !github.covers(&followed.settings.tenant, options) {
            topics.push(Self::PullRequests { polled_at: None });
        }
        if !options.deployments.is_empty() {
            topics.push(Self::Deployments { followed: Arc::clone(followed), polled_at: None });
        }
        let queues = followed.queues.iter().filter(|queue| !queue.settings.checks.is_empty());
        topics.extend(queues.map(|queue| Self::Checks { queue: Arc::clone(queue), polls: 0 }));
        topics
    }

    /// Whether the last poll had no commits to ask about, as the queue has not read the branch yet.
    pub(super) const fn awaits_branch(&self) -> bool {
        matches!(self, Self::Checks { polls: 0, .. })
    }

    pub(super) async fn poll(&mut self, listing: &mut Listing, recorder: &Recorder<'_>) -> Result<(), TopicError> {
        let now = recorder.ledger.now();
        let since = |polled_at: Option<UnixNanos>| polled_at.map_or(before(now, RECENT_PAST), |at| before(at, OVERLAP));
        listing.evict_unused_pages();
        // A connected repository follows its name, as git does. Directives mean the repository that once had the name.
        if !matches!(self, Self::Listed(_)) {
            listing.forget_rename();
        }
        match self {
            Self::Listed(repository) => repository.poll(listing, recorder).await?,
            Self::PullRequests { polled_at } => {
                pull_requests(listing, recorder, since(*polled_at)).await?;
                *polled_at = Some(now);
            }
            Self::Checks { queue, polls } => {
                let commits = queue.read(|state| commits_to_ask(state, *polls)).await.map_err(RecordError::Read)?;
                checks(listing, recorder, queue, &commits).await?;
                // Until the branch has been read, the first poll is still to come.
                *polls += u64::from(!commits.is_empty());
            }
            Self::Deployments { followed, polled_at } => {
                deployments(listing, recorder, followed, since(*polled_at)).await?;
                *polled_at = Some(now);
            }
        }
        Ok(())
    }

    /// The time until the next poll after an error.
    pub(super) fn pause_after(&self, error: &TopicError, back_off: Duration, interval: Duration) -> Duration {
        match (self, error) {
            (Self::Listed(_), TopicError::Forge(PollError::Absent | PollError::Rejected(_))) => ABSENT_PAUSE,
            (Self::Listed(_), TopicError::Record(_)) => UNRECORDED_PAUSE,
            (Self::Listed(_), TopicError::Forge(_)) => back_off,
            _ => back_off.max(interval),
        }
    }
}

impl fmt::Display for Topic {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Listed(poll) => write!(formatter, "pull requests of {}", poll.repository),
            Self::PullRequests { .. } => formatter.write_str("pull requests"),
            Self::Checks { .. } => formatter.write_str("checks"),
            Self::Deployments { .. } => formatter.write_str("deployments"),
        }
    }
}

async fn pull_requests(listing: &mut Listing, recorder: &Recorder<'_>, since: UnixNanos) -> Result<(), TopicError> {
    let mut found = match listing.client.account.forge {
        Forge::Github => github::pulls::list(listing, since).await?,
        Forge::Gitlab => gitlab::merge_requests::list(listing, since).await?,
        Forge::Gitea => gitea::pulls::list(listing, since).await?,
    };
    found.sort_by_key(|pull_request| pull_request.updated_at);
    for batch in found.chunks(MERGES_AT_ONCE) {
        try_join_all(batch.iter().map(|pull_request| recorder.pull_request(pull_request))).await?;
    }
    Ok(())
}

/// The newest commits of the line, from its head, and the last green commit however old it is.
fn commits_to_ask(state: &LocalState<'_>, polls: u64) -> Result<Vec<CommitId>, LedgerError> {
    let Some(Queue { line: Some(line), last_green, .. }) = state.queue()? else { return Ok(Vec::new()) };
    let (count_min, count_max) =
        if polls.is_multiple_of(DEEP_EVERY) { (DEEP_COMMITS, DEEP_COMMITS) } else { (COMMITS_MIN, COMMITS_MAX) };
    let mut commits = Vec::new();
    let mut has_green = false;
    for position in (line.first.number()..=line.last.number()).rev().take(count_max).map(LinePosition::new) {
        commits.extend(state.commit(position)?.map(|commit| commit.id));
        has_green |= state.verdict(position)?.is_some_and(|known| known.verdict.colour == Colour::Green);
        if has_green && commits.len() >= count_min {
            break;
        }
    }
    commits.extend(last_green.filter(|_| !has_green).map(|green| green.commit));
    Ok(commits)
}

/// Records the checks that were found, even if a list fails.
async fn checks(
    listing: &mut Listing,
    recorder: &Recorder<'_>,
    queue: &QueueHandle,
    commits: &[CommitId],
) -> Result<(), TopicError> {
    let mut found = Vec::new();
    let mut failures = Vec::new();
    for commit in commits {
        failures.extend(list_checks(listing, commit, &queue.settings.checks, &mut found).await.err());
        if failures.len() == FAILED_COMMITS_MAX || failures.last().is_some_and(PollError::affects_all_requests) {
            break;
        }
    }
    found.retain(|check| check.branch.as_ref().is_none_or(|branch| *branch == queue.settings.branch));
    for commit in commits.iter().rev() {
        for check in newest_with_red_first(found.iter().filter(|check| check.commit == *commit).collect()) {
            recorder.check(queue, check).await?;
        }
    }
    failures.pop().map_or(Ok(()), |failure| Err(failure.into()))
}

/// The newest result of each check of a commit. In another order, an outdated success could make the commit green for a moment.
fn newest_with_red_first(mut checks: Vec<&Check>) -> Vec<&Check> {
    checks.sort_by_key(|check| check.result.order());
    let newest: BTreeMap<_, _> = checks.into_iter().map(|check| (&check.result.check, check)).collect();
    let mut newest: Vec<_> = newest.into_values().collect();
    newest.sort_by_key(|check| check.result.colour == Colour::Green);
    newest
}

async fn list_checks(
    listing: &mut Listing,
    commit: &CommitId,
    names: &[Label],
    found: &mut Vec<Check>,
) -> Result<(), PollError> {
    match listing.client.account.forge {
        Forge::Github => github::checks::list(listing, commit, names, found).await?,
        Forge::Gitlab => found.extend(gitlab::pipelines::list(listing, commit).await?),
        Forge::Gitea => found.extend(gitea::statuses::list(listing, commit).await?),
    }
    Ok(())
}

async fn deployments(
    listing: &mut Listing,
    recorder: &Recorder<'_>,
    followed: &Followed,
    since: UnixNanos,
) -> Result<(), TopicError> {
    let Some(options) = &followed.settings.forge else { return Ok(()) };
    // A plain name gets a list of its own, in which no previews bury its deployments. Patterns share the list of all.
    let patterns = options.deployments.iter();
    let environments: BTreeSet<_> = patterns.map(|name| (!name.contains('*')).then_some(name.as_str())).collect();
    let mut found = Vec::new();
    for environment in environments {
        found.extend(match listing.client.account.forge {
            Forge::Github => github::deployments::list(listing, options, environment, since).await?,
            Forge::Gitlab => gitlab::deployments::list(listing, environment, since).await?,
            Forge::Gitea => Vec::new(),
        });
    }
    found.sort_by_key(|deployment| (deployment.at, deployment.id.number));
    // The running deployments go first, so that no older one seems to run for a moment. Environments get the order of their oldest deployments.
    let mut running: BTreeMap<_, _> = found.iter().map(|deployment| (&deployment.environment, deployment)).collect();
    let running: Vec<_> = found.iter().filter_map(|deployment| running.remove(&deployment.environment)).collect();
    let mut outcome = Ok(());
    for deployment in running.into_iter().chain(&found) {
        match recorder.deployment(followed, deployment).await {
            // The other environments still count.
            Err(error @ RecordError::Name) => outcome = Err(error.into()),
            recorded => recorded?,
        }
    }
    outcome
}

//! The parts of a poll. Each chooses what to ask the forge, and records the answers in an order that never shows the past as the present.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use plimsoll_domain::ledger::validation::{Colour, CommitId, Label, LinePosition, Queue};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::ledger::LedgerError;
use thiserror::Error;

use super::listing::Listing;
use super::recorder::{RecordError, Recorder};
use super::report::Check;
use super::{gitea, github, gitlab};
use crate::forge_api::forge::Forge;
use crate::forge_api::rate_limited::PollError;
use crate::repositories::followed::Followed;
use crate::validation::queue_handle::{LocalState, QueueHandle};

/// How far back the first poll reads.
const RECENT_PAST: Duration = Duration::from_secs(30 * 86_400);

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

/// A part of a poll that succeeds or fails by itself: a token may have the permission for only some.
pub(super) enum Topic {
    PullRequests { polled_at: Option<UnixNanos> },
    Checks { queue: Arc<QueueHandle>, polls: u64 },
    Deployments { followed: Arc<Followed>, polled_at: Option<UnixNanos> },
}

/// The next poll asks for the same again.
#[derive(Debug, Error)]
pub(super) enum TopicError {
    #[error(transparent)]
    Forge(#[from] PollError),
    #[error(transparent)]
    Record(#[from] RecordError),
}

impl Topic {
    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::PullRequests { .. } => "pull requests",
            Self::Checks { .. } => "checks",
            Self::Deployments { .. } => "deployments",
        }
    }

    /// Whether its last poll had no commits to ask about, as its queue has not read the branch yet.
    pub(super) const fn awaits_branch(&self) -> bool {
        matches!(self, Self::Checks { polls: 0, .. })
    }

    pub(super) async fn poll(&mut self, listing: &mut Listing<'_>, recorder: &Recorder<'_>) -> Result<(), TopicError> {
        let now = recorder.ledger.now();
        let since = |polled_at: Option<UnixNanos>| polled_at.map_or(before(now, RECENT_PAST), |at| before(at, OVERLAP));
        match self {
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
}

fn before(time: UnixNanos, duration: Duration) -> UnixNanos {
    UnixNanos::new(time.get().saturating_sub(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
}

async fn pull_requests(listing: &mut Listing<'_>, recorder: &Recorder<'_>, since: UnixNanos) -> Result<(), TopicError> {
    let mut found = match listing.options.forge {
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

/// The newest commits of the line, from its head, and last green however old it is.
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

/// Records what it has found even if a list fails.
async fn checks(
    listing: &mut Listing<'_>,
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
    listing: &mut Listing<'_>,
    commit: &CommitId,
    names: &[Label],
    found: &mut Vec<Check>,
) -> Result<(), PollError> {
    match listing.options.forge {
        Forge::Github => github::checks::list(listing, commit, names, found).await?,
        Forge::Gitlab => found.extend(gitlab::pipelines::list(listing, commit).await?),
        Forge::Gitea => found.extend(gitea::statuses::list(listing, commit).await?),
    }
    Ok(())
}

async fn deployments(
    listing: &mut Listing<'_>,
    recorder: &Recorder<'_>,
    followed: &Followed,
    since: UnixNanos,
) -> Result<(), TopicError> {
    // A plain name gets a list of its own, in which no previews bury its deployments. Patterns share the list of all.
    let patterns = listing.options.deployments.iter();
    let environments: BTreeSet<_> = patterns.map(|name| (!name.contains('*')).then_some(name.as_str())).collect();
    let mut found = Vec::new();
    for environment in environments {
        found.extend(match listing.options.forge {
            Forge::Github => github::deployments::list(listing, environment, since).await?,
            Forge::Gitlab => gitlab::deployments::list(listing, environment, since).await?,
            Forge::Gitea => Vec::new(),
        });
    }
    found.sort_by_key(|deployment| (deployment.at, deployment.id.number));
    // What runs goes first, so that nothing older seems to run for a moment. Environments get the order of their oldest deployments.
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

//! Polls the checks of a queue.
//!
//! Statuses can only be listed by commit, and each commit costs one request or more. So a poll asks for the commits that are likely to
//! have news: new commits, the head, and recent commits since last green. The other commits take turns, to find runs that were repeated.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{Colour, CommitId, Label, LinePosition, Queue};
use plimsoll_ledger_storage::LedgerError;

use super::github::checks::KnownJobs;
use super::listing::Listing;
use super::polling::TopicError;
use super::recorder::{RecordError, Recorder};
use super::report::{Check, CommitChecks};
use super::{gitea, github, gitlab};
use crate::forge_api::forge::Forge;
use crate::forge_api::poll_error::PollError;
use crate::validation::queue_handle::{LocalState, QueueHandle};
use crate::validation::settings::is_workflow;

/// The newest commits of the line that are polled. Of older commits, only last green is.
const COMMITS_MAX: usize = 50;

/// Most runs have ended this long after their push, also with a second attempt.
const RECENT: Duration = Duration::from_secs(2 * 3_600);

/// After this many requests, a poll goes on only with commits that it has never asked for.
const REQUESTS_MAX: u32 = 6;

/// Every third poll asks for one of the other commits.
const TURN_EVERY: u64 = 3;

/// After failures for this many commits, the older commits would fail too.
const FAILED_COMMITS_MAX: usize = 3;

/// If GitHub lists no run of a push at all, its index may lag. A workflow then counts as not started only this long after another check
/// has ended.
const LISTING_LAG_MAX: Duration = Duration::from_mins(2);

/// How many commits are searched for the latest run of a workflow with a path filter.
const LATEST_RUN_WITHIN: usize = 1_000;

#[derive(Clone)]
pub(super) struct ChecksPoll {
    queue: Arc<QueueHandle>,
    /// The number of polls that had commits to ask for.
    polls: u64,
    asked: BTreeMap<CommitId, Asked>,
    /// The checks that have had a result for any commit.
    seen: BTreeSet<Label>,
    known_jobs: KnownJobs,
}

#[derive(Clone)]
struct Asked {
    /// The latest poll that has asked for the commit.
    poll: u64,
    started: BTreeSet<Label>,
}

/// The latest run of a workflow before a commit.
#[derive(PartialEq, Eq)]
enum EarlierRun {
    /// Also if the workflow has never run.
    Passed,
    Failed,
    /// It has no result yet, or a commit in between was not asked for yet.
    Unknown,
}

struct Candidate {
    position: LinePosition,
    id: CommitId,
    is_likely_to_change: bool,
}

impl ChecksPoll {
    pub(super) fn new(queue: &Arc<QueueHandle>) -> Self {
        let (asked, seen, known_jobs) = Default::default();
        Self { queue: Arc::clone(queue), polls: 0, asked, seen, known_jobs }
    }

    pub(super) const fn awaits_git(&self) -> bool {
        self.polls == 0
    }

    /// Records the checks that were found, even if a list fails. So a first poll that meets the rate limit goes on where it has stopped.
    pub(super) async fn poll(&mut self, listing: &mut Listing, recorder: &Recorder<'_>) -> Result<(), TopicError> {
        let now = recorder.ledger.now();
        let candidates = self.queue.read(|state| candidates(state, now)).await.map_err(RecordError::Read)?;
        self.polls += u64::from(!candidates.is_empty());
        self.asked.retain(|id, _| candidates.iter().any(|candidate| candidate.id == *id));
        let sent_before = listing.sent;
        let (mut found, mut failures, mut denied) = (Vec::new(), Vec::new(), None);
        for candidate in self.in_order_of_asking(&candidates) {
            // A head with many runs must not crowd out all other commits.
            let is_spent = found.len() > 1 && listing.sent.wrapping_sub(sent_before) >= REQUESTS_MAX;
            if is_spent && self.asked.contains_key(&candidate.id) {
                continue;
            }
            match self.list(listing, &candidate.id).await {
                Ok(mut checks) => {
                    denied = checks.denied.take().or(denied);
                    found.push((candidate, checks));
                }
                Err(error) => failures.push(error),
            }
            if failures.len() == FAILED_COMMITS_MAX || failures.last().is_some_and(PollError::affects_all_requests) {
                break;
            }
        }
        found.sort_by_key(|(candidate, _)| candidate.position);
        for (candidate, checks) in found {
            self.record(recorder, candidate, checks, &candidates).await?;
        }
        let is_any_unseen =
            self.queue.settings.checks.iter().any(|name| !is_workflow(name.as_str()) && !self.seen.contains(name));
        failures.pop().or(denied.filter(|_| is_any_unseen)).map_or(Ok(()), |failure| Err(failure.into()))
    }

    /// The head, the commit whose turn it is, the new commits, and the commits that are likely to change.
    fn in_order_of_asking<'a>(&self, candidates: &'a [Candidate]) -> Vec<&'a Candidate> {
        let Some((head, others)) = candidates.split_first() else { return Vec::new() };
        let waited = |one: &Candidate| self.asked.get(&one.id).map_or(u64::MAX, |asked| self.polls - asked.poll);
        let is_due = |one: &Candidate| one.is_likely_to_change || !self.asked.contains_key(&one.id);
        let mut due: Vec<_> = others.iter().filter(|one| is_due(one)).collect();
        due.sort_by_key(|one| Reverse(waited(one)));
        // The tenth commit gets its turn a tenth as often as the first.
        let settled = (1..).zip(others).filter(|(_, one)| !is_due(one) && self.polls.is_multiple_of(TURN_EVERY));
        let turn = settled.max_by_key(|(depth, one)| waited(one) * COMMITS_MAX as u64 / depth).map(|(_, one)| one);
        [head].into_iter().chain(turn).chain(due).collect()
    }

    async fn list(&mut self, listing: &mut Listing, commit: &CommitId) -> Result<CommitChecks, PollError> {
        let settings = &self.queue.settings;
        let finished = match listing.client.account.forge {
            Forge::Github => {
                return github::checks::list(listing, commit, &settings.branch, &settings.checks, &mut self.known_jobs)
                    .await;
            }
            Forge::Gitlab => gitlab::pipelines::list(listing, commit).await?,
            Forge::Gitea => gitea::statuses::list(listing, commit).await?,
        };
        // Only GitHub tells that a workflow was not started.
        Ok(CommitChecks {
            finished,
            started: settings.checks_if_run.iter().cloned().collect(),
            has_runs: true,
            denied: None,
        })
    }

    async fn record(
        &mut self,
        recorder: &Recorder<'_>,
        candidate: &Candidate,
        CommitChecks { mut finished, started, has_runs, .. }: CommitChecks,
        candidates: &[Candidate],
    ) -> Result<(), RecordError> {
        let settings = &self.queue.settings;
        finished.retain(|check| {
            check.commit == candidate.id && check.branch.as_ref().is_none_or(|branch| *branch == settings.branch)
        });
        let now = recorder.ledger.now();
        let is_list_complete = has_runs || finished.iter().any(|check| now.since(check.result.at) >= LISTING_LAG_MAX);
        let mut required = settings.checks.clone();
        for workflow in &settings.checks_if_run {
            // A webhook may have brought the result of a run that the list still lacks.
            let recorded = self.queue.read(|state| state.checks(&candidate.id)).await?.unwrap_or_default().results;
            let mut results = finished.iter().map(|check| &check.result).chain(&recorded);
            let has_result = results.any(|result| result.check == *workflow);
            if finished.is_empty() || has_result {
                continue;
            }
            let earlier =
                self.queue.read(|state| self.earlier_run(state, candidate.position, workflow, candidates)).await?;
            if started.contains(workflow) || earlier == EarlierRun::Failed {
                recorder.require_again(&self.queue, &candidate.id, workflow).await?;
            } else if is_list_complete && earlier == EarlierRun::Passed {
                required.retain(|name| name != workflow);
            }
        }
        for check in newest_with_red_first(finished.iter().collect()) {
            recorder.check(&self.queue, check, &required).await?;
        }
        self.seen.extend(finished.into_iter().map(|check| check.result.check));
        self.asked.insert(candidate.id.clone(), Asked { poll: self.polls, started });
        Ok(())
    }

    /// A commit that touches only `web/` does not fix an earlier failure of `api.yml`.
    fn earlier_run(
        &self,
        state: &LocalState<'_>,
        position: LinePosition,
        workflow: &Label,
        candidates: &[Candidate],
    ) -> Result<EarlierRun, LedgerError> {
        for earlier in (0..position.number()).rev().take(LATEST_RUN_WITHIN).map(LinePosition::new) {
            let Some(commit) = state.commit(earlier)? else { break };
            let results = state.checks(&commit.id)?.unwrap_or_default().results;
            if let Some(result) = results.iter().find(|result| result.check == *workflow) {
                return Ok(if result.colour == Colour::Green { EarlierRun::Passed } else { EarlierRun::Failed });
            }
            let may_still_run = match self.asked.get(&commit.id) {
                Some(asked) => asked.started.contains(workflow),
                None => candidates.iter().any(|candidate| candidate.id == commit.id),
            };
            if may_still_run {
                return Ok(EarlierRun::Unknown);
            }
        }
        Ok(EarlierRun::Passed)
    }
}

/// The newest commits of the line, from its head, and the last green commit however old it is.
fn candidates(state: &LocalState<'_>, now: UnixNanos) -> Result<Vec<Candidate>, LedgerError> {
    let Some(Queue { line: Some(line), last_green, .. }) = state.queue()? else { return Ok(Vec::new()) };
    let mut candidates = Vec::new();
    for position in (line.first.number()..=line.last.number()).rev().take(COMMITS_MAX).map(LinePosition::new) {
        let Some(commit) = state.commit(position)? else { break };
        let is_after_green = last_green.as_ref().is_none_or(|green| position > green.position);
        let is_likely_to_change = is_after_green && now.since(commit.committed_at) < RECENT;
        candidates.push(Candidate { position, id: commit.id, is_likely_to_change });
    }
    let older = last_green.filter(|green| candidates.last().is_some_and(|oldest| green.position < oldest.position));
    candidates.extend(older.map(|green| Candidate {
        position: green.position,
        id: green.commit,
        is_likely_to_change: false,
    }));
    Ok(candidates)
}

/// The newest result of each check of a commit. In another order, an outdated success could make the commit green for a moment.
fn newest_with_red_first(mut checks: Vec<&Check>) -> Vec<&Check> {
    checks.sort_by_key(|check| check.result.order());
    let newest: BTreeMap<_, _> = checks.into_iter().map(|check| (&check.result.check, check)).collect();
    let mut newest: Vec<_> = newest.into_values().collect();
    newest.sort_by_key(|check| check.result.colour == Colour::Green);
    newest
}

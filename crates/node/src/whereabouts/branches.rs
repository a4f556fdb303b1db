//! Finds a change on the branches of the queues, with the commit whose validation decides about it on each.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll_domain::ledger::directives::PullRequestState;
use plimsoll_domain::ledger::validation::{self, CommitId, LinePosition, QueueName, Reason, RequestNumber};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::whereabouts::{CommitLine, LineCommit, Presence, RepositoryName, mentions};
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::http::v1::StepState;

use super::change::Change;
use super::lookup::Lookup;
use crate::validation::queue_handle::{LocalState, QueueHandle};
use crate::validation::views::first_green;

/// A change on the branch of one queue.
pub(super) struct Landing {
    pub(super) queue: QueueName,
    pub(super) repository: Option<RepositoryName>,
    pub(super) line: Arc<CommitLine>,
    pub(super) presence: Presence,
    /// `None` while it is reverted.
    pub(super) validation: Option<Validation>,
}

/// The commit whose validation decides about a change.
pub(super) struct Validation {
    pub(super) state: StepState,
    pub(super) since: Option<UnixNanos>,
    pub(super) commit: CommitId,
    pub(super) request: Option<RequestNumber>,
    pub(super) explanation: String,
}

/// The queues on whose branches a change may be.
pub(super) struct Branches<'a> {
    lookup: &'a Lookup<'a>,
    change: &'a Change,
    queues: Vec<(&'a QueueHandle, Option<RepositoryName>)>,
    /// The queues of the pull request's repository.
    pub(super) own_queues: Vec<&'a str>,
    commit: Option<CommitId>,
    /// When the forge last saw the pull request open. An older commit with its number is of another one, as in a fork.
    open_at: Option<UnixNanos>,
}

impl<'a> Branches<'a> {
    pub(super) fn new(lookup: &'a Lookup<'a>, change: &'a Change) -> Self {
        let open = change.record.as_ref().filter(|record| record.state == PullRequestState::Open);
        let commit = change.commit().and_then(|commit| CommitId::parse(commit.digits()).ok());
        let queues = lookup.queues();
        let own = queues.iter().filter(|(_, repository)| change.is_of(repository.as_ref()));
        let own_queues = own.map(|(queue, _)| queue.settings.name.as_str()).collect();
        Self { lookup, change, queues, own_queues, commit, open_at: open.and_then(|record| record.updated_at) }
    }

    /// The branches that the change is on, or was.
    pub(super) async fn landings(&self) -> Result<Vec<Landing>, LedgerError> {
        let direct = self.land_all(&[]).await?;
        let is_all = direct.is_empty() || (direct.len() == 1 && self.own_queues.len() <= 1);
        // One branch may have got the change, or its revert, by merging another.
        if is_all { Ok(direct) } else { self.land_all(&direct).await }
    }

    async fn land_all(&self, known: &[Landing]) -> Result<Vec<Landing>, LedgerError> {
        let mut landings = Vec::new();
        for (queue, repository) in &self.queues {
            landings.extend(self.land(queue, repository.as_ref(), known).await?);
        }
        Ok(landings)
    }

    async fn land(
        &self,
        queue: &QueueHandle,
        repository: Option<&RepositoryName>,
        known: &[Landing],
    ) -> Result<Option<Landing>, LedgerError> {
        let is_own = self.change.is_of(repository);
        let (by_title, by_commit) = match &self.change.asked_commit {
            Some(asked) => (false, asked.may_be_in(repository)),
            // The id of a commit is enough where a repository has no queue under its name, as after a rename.
            None => (is_own, is_own || self.own_queues.is_empty()),
        };
        let commit = self.commit.as_ref().filter(|_| by_commit);
        // This check keeps the lines of other queues out of memory.
        if !by_title && (commit.is_none() || queue.read(|state| position_of(state, commit)).await?.is_none()) {
            return Ok(None);
        }
        let id = self.change.pull_request.as_ref().filter(|_| is_own);
        let merges_it = |commit: &LineCommit| {
            self.open_at.is_none_or(|open_at| commit.committed_at >= open_at)
                && id.is_some_and(|id| mentions(commit.title.as_str()).any(|mention| id.is_meant_by(mention)))
        };
        let land = |state: &LocalState<'_>, line: &Arc<CommitLine>| {
            let merged_at = position_of(state, commit)?;
            let presence = line.presence(merged_at, &carried(state, known, merged_at)?, merges_it);
            presence.map(|presence| Landing::new(queue, repository.cloned(), state, line, presence)).transpose()
        };
        self.lookup.indexes.lines.read(queue, land).await
    }
}

/// The commits of a queue's line that have merged the change or its revert from another branch, each with whether it has the change.
fn carried(
    state: &LocalState<'_>,
    others: &[Landing],
    merged_at: Option<LinePosition>,
) -> Result<BTreeMap<LinePosition, bool>, LedgerError> {
    let mut carried = BTreeMap::new();
    for other in others.iter().filter(|other| other.queue != *state.name) {
        let mut turns = Vec::new();
        for (commit, has_it) in other.presence.turns() {
            turns.extend(state.location(&commit.id)?.filter(|at| at.is_merged).map(|at| (at.position, has_it)));
        }
        // A merge and its revert that come together change nothing.
        for together in turns.chunk_by(|one, next| one.0 == next.0) {
            carried
                .extend(together.last().copied().filter(|(at, _)| together.len() % 2 == 1 || Some(*at) == merged_at));
        }
    }
    Ok(carried)
}

fn position_of(state: &LocalState<'_>, commit: Option<&CommitId>) -> Result<Option<LinePosition>, LedgerError> {
    Ok(commit.map(|commit| state.location(commit)).transpose()?.flatten().map(|location| location.position))
}

impl Landing {
    fn new(
        queue: &QueueHandle,
        repository: Option<RepositoryName>,
        state: &LocalState<'_>,
        line: &Arc<CommitLine>,
        presence: Presence,
    ) -> Result<Self, LedgerError> {
        let validation =
            if presence.is_reverted() { None } else { validation(queue, state, presence.last().position)? };
        Ok(Self { queue: state.name.clone(), repository, line: Arc::clone(line), presence, validation })
    }
}

/// Of the commits from a position on: the earliest green one, else the newest red one, else the next that will get a verdict, else the head.
fn validation(
    handle: &QueueHandle,
    state: &LocalState<'_>,
    from: LinePosition,
) -> Result<Option<Validation>, LedgerError> {
    if let Some(green) = first_green(handle, from)? {
        let since = Some(green.verdict.at);
        let request = Some(green.verdict.request);
        return Ok(Some(Validation {
            state: StepState::Green,
            since,
            commit: green.commit,
            request,
            explanation: String::new(),
        }));
    }
    let queue = state.queue()?.unwrap_or_default();
    let red = queue.last_validated.clone().filter(|last| last.position >= from);
    let mut candidates = Vec::from_iter(red.as_ref().map(|red| red.commit.clone()));
    for request in state.known_requests(&[&queue.processing[..], &queue.waiting].concat())? {
        if state.position(&request.commit)?.is_some_and(|position| position >= from) {
            candidates.push(request.commit);
        }
    }
    let Some(commit) = candidates.first().or(queue.head()).cloned() else { return Ok(None) };
    let why = validation::why(state, &commit, None)?;
    let since = why.request.as_ref().map(|request| request.state_since);
    let (name, since) = match (why.reason, red) {
        (Reason::Building, _) => (StepState::Building, since),
        (Reason::Paused | Reason::WaitingForSlot | Reason::WaitingForRunner, _) => (StepState::Waiting, since),
        (_, Some(red)) => (StepState::Red, Some(red.verdict.at)),
        (_, None) => (StepState::NeverChecked, None),
    };
    let request = why.request.map(|request| request.number);
    Ok(Some(Validation { state: name, since, commit, request, explanation: why.sentence }))
}

//! The commit whose validation decides about a change in a queue.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{CommitId, LinePosition, LineVerdict, Reason, RequestNumber};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::StepState;

use crate::validation::queue_handle::LocalState;
use crate::validation::verdicts::Verdicts;

pub(super) struct Validation {
    pub(super) state: StepState,
    pub(super) since: Option<UnixNanos>,
    pub(super) commit: CommitId,
    pub(super) request: Option<RequestNumber>,
    pub(super) explanation: String,
    /// The required checks that have no result, if other checks of the commit have a result.
    pub(super) missing: Vec<String>,
    /// Set if no results have listed the project.
    pub(super) warning: Option<String>,
}

/// Of the commits from a position on: the earliest green commit, else the newest red commit, else the next commit that will get a
/// verdict, else the first commit if it has some of its results, else the head.
pub(super) fn validation(verdicts: &Verdicts<'_>, from: LinePosition) -> Result<Option<Validation>, LedgerError> {
    let state = verdicts.state;
    let warning = verdicts.warning();
    if let Some(green) = verdicts.first_green(from)? {
        let since = Some(decided_at(state, &green)?);
        let request = Some(green.verdict.request);
        let explanation = String::new();
        let commit = green.commit;
        let missing = Vec::new();
        return Ok(Some(Validation { state: StepState::Green, since, commit, request, explanation, missing, warning }));
    }
    let queue = verdicts.queue()?;
    let red = queue.last_validated.clone().filter(|last| last.position >= from);
    let mut candidates = Vec::from_iter(red.as_ref().map(|red| red.commit.clone()));
    for request in state.known_requests(&[&queue.processing[..], &queue.waiting].concat())? {
        if state.position(&request.commit)?.is_some_and(|position| position >= from) {
            candidates.push(request.commit);
        }
    }
    // A path filter may have kept a check from running for the change itself.
    if let Some(own) = state.commit(from)?
        && state.checks(&own.id)?.is_some()
    {
        candidates.push(own.id);
    }
    let Some(commit) = candidates.first().or(queue.head()).cloned() else { return Ok(None) };
    let why = verdicts.why(&commit, None)?;
    let since = why.request.as_ref().map(|request| request.state_since);
    let (name, since) = match (why.reason, red) {
        (Reason::Building, _) => (StepState::Building, since),
        (Reason::Paused | Reason::WaitingForSlot | Reason::WaitingForRunner, _) => (StepState::Waiting, since),
        (Reason::WaitingForReport, _) => (StepState::Waiting, None),
        (_, Some(red)) => (StepState::Red, Some(decided_at(state, &red)?)),
        (_, None) => (StepState::NeverChecked, None),
    };
    let request = why.request.map(|request| request.number);
    let checks = state.checks(&commit)?.filter(|_| why.reason == Reason::WaitingForReport).unwrap_or_default();
    let missing = checks.missing().map(ToString::to_string).collect();
    Ok(Some(Validation { state: name, since, commit, request, explanation: why.sentence, missing, warning }))
}

/// A poll may record a verdict days after its build.
fn decided_at(
    state: &LocalState<'_>,
    LineVerdict { commit, verdict, .. }: &LineVerdict,
) -> Result<UnixNanos, LedgerError> {
    let checks = state.checks(commit)?.unwrap_or_default();
    let reported = checks.decisive().filter(|result| result.colour == verdict.colour);
    Ok(reported.map_or(verdict.at, |result| result.at.min(verdict.at)))
}

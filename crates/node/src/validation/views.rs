//! The state of a queue as the JSON of the API.

use plimsoll_domain::ledger::validation::{self, Attempt, CommitId, LinePosition, LineVerdict, QueueName, Request};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::http::v1;

use super::queue_handle::{LocalState, QueueHandle};

fn text(value: Option<&impl ToString>) -> Option<String> {
    value.map(ToString::to_string)
}

pub(crate) fn queue(handle: &QueueHandle, state: &LocalState<'_>) -> Result<v1::ValidationQueue, LedgerError> {
    let settings = &handle.settings;
    let queue = state.queue()?.unwrap_or_default();
    let requests = |numbers| {
        let requests = state.known_requests(numbers)?;
        Ok::<_, LedgerError>(requests.iter().map(|one| request(state.name, one)).collect())
    };
    let promotion = settings.promote.clone().zip(queue.promotion.as_ref());
    Ok(v1::ValidationQueue {
        name: settings.name.to_string(),
        repository: settings.repository.clone(),
        branch: settings.branch.clone(),
        runner: handle.runner_name().to_owned(),
        max_concurrent: settings.max_concurrent,
        paused: queue.is_paused,
        colour: queue.colour().map(|colour| colour.name().to_owned()),
        head: queue.line.as_ref().map(|line| commit(state, line.last)).transpose()?.flatten(),
        last_green: queue.last_green.as_ref().map(|last| green(state.name, last)),
        commits_since_green: queue.commits_since_green(),
        building: requests(&queue.processing)?,
        waiting: requests(&queue.waiting)?,
        source_error: text(queue.source_error.as_ref()),
        promotion: promotion.map(|(reference, promotion)| v1::ValidationPromotion {
            reference,
            commit: promotion.commit.to_string(),
            error: text(promotion.error.as_ref()),
        }),
    })
}

pub(crate) fn green(queue: &QueueName, green: &LineVerdict) -> v1::GreenCommit {
    let LineVerdict { commit, verdict, .. } = green;
    v1::GreenCommit { commit: commit.to_string(), request_id: verdict.request.id(queue), since: verdict.at.to_text() }
}

pub(crate) fn commit(
    state: &LocalState<'_>,
    position: LinePosition,
) -> Result<Option<v1::ValidationCommit>, LedgerError> {
    let Some(commit) = state.commit(position)? else { return Ok(None) };
    let requests = state.commit_requests(&commit.id)?;
    Ok(Some(v1::ValidationCommit {
        commit: commit.id.to_string(),
        position: position.number(),
        title: commit.title.to_string(),
        author: commit.author.to_string(),
        committed_at: commit.committed_at.to_text(),
        merged: commit.merged.iter().map(ToString::to_string).collect(),
        degree: requests.and_then(|requests| requests.verdict).map(|verdict| verdict.colour.degree()),
        request_id: requests.map(|requests| requests.latest.id(state.name)),
    }))
}

pub(crate) fn request(queue: &QueueName, request: &Request) -> v1::ValidationRequest {
    v1::ValidationRequest {
        id: request.number.id(queue),
        number: request.number.number(),
        commit: request.commit.to_string(),
        title: request.title.to_string(),
        state: request.state.name().to_owned(),
        state_since: request.state_since.to_text(),
        accepted_at: request.accepted_at.to_text(),
        forced: request.is_forced,
        strategy: request.strategy().map(str::to_owned),
        base: text(request.base.as_ref()),
        outcome_reason: request.outcome_reason().map(str::to_owned),
        degree: request.verdict().map(|verdict| verdict.colour.degree()),
        flaky: request.is_flaky(),
        superseded_by: request.superseded_by.map(|newer| newer.id(queue)),
        retry_at: request.retry_at.map(UnixNanos::to_text),
        attempts: (1..).zip(&request.attempts).map(|(number, one)| attempt(number, one)).collect(),
    }
}

fn attempt(number: u64, attempt: &Attempt) -> v1::ValidationAttempt {
    let end = attempt.end.as_ref();
    v1::ValidationAttempt {
        number,
        mark: attempt.mark.to_string(),
        runner: attempt.runner.to_string(),
        url: text(attempt.run.as_ref().and_then(|run| run.url.as_ref())),
        taken_at: attempt.taken_at.to_text(),
        started_at: attempt.started_at.map(UnixNanos::to_text),
        ended_at: attempt.ended_at.map(UnixNanos::to_text),
        outcome: end.map(|end| end.outcome.name().to_owned()),
        detail: end.map(|end| end.detail.to_string()).filter(|detail| !detail.is_empty()),
        log_package_id: text(end.and_then(|end| end.log.as_ref())),
    }
}

/// The earliest green commit at or after a position of the line.
pub(crate) fn first_green(queue: &QueueHandle, from: LinePosition) -> Result<Option<LineVerdict>, LedgerError> {
    queue.ledger.ledger().first_green(&queue.settings.tenant, &queue.settings.name, from)
}

/// `path` is that of the queue in the API.
pub(crate) fn why(
    queue: &QueueHandle,
    state: &LocalState<'_>,
    commit: &CommitId,
    path: &str,
) -> Result<v1::ValidationWhy, LedgerError> {
    let position = state.location(commit)?.map(|location| location.position);
    let nearest = position.map(|position| first_green(queue, position)).transpose()?.flatten();
    let stored = state.queue()?.unwrap_or_default();
    let head = stored.head().map(ToString::to_string);
    let newest = stored.last_validated;
    let red = newest.filter(|newest| nearest.is_none() && position.is_some_and(|position| position <= newest.position));
    let why = validation::why(state, queue.settings.builder(), commit, nearest.as_ref())?;
    let has_log = |attempt: &Attempt| attempt.end.as_ref().map_or(queue.runner.is_none(), |end| end.log.is_some());
    let log = why.request.as_ref().and_then(|request| {
        let attempt = request.attempts.iter().rposition(has_log)? + 1;
        Some(format!("{path}/requests/{}/attempts/{attempt}/log", request.number))
    });
    Ok(v1::ValidationWhy {
        commit: commit.to_string(),
        reason: why.reason.name().to_owned(),
        head,
        message: why.sentence,
        request: why.request.map(|latest| request(state.name, &latest)),
        green: nearest.map(|nearest| green(state.name, &nearest)),
        red: red.map(|red| red.commit.to_string()),
        log,
    })
}

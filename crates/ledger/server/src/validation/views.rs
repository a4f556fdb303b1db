//! The state of a queue as the JSON of the API.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{Attempt, CommitId, LinePosition, LineVerdict, QueueName, Request, Results};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1;

use super::queue_handle::LocalState;
use super::verdicts::Verdicts;

fn text(value: Option<&impl ToString>) -> Option<String> {
    value.map(ToString::to_string)
}

pub(crate) fn queue(verdicts: &Verdicts<'_>) -> Result<v1::ValidationQueue, LedgerError> {
    let Verdicts { handle, state, project, .. } = verdicts;
    let settings = &handle.settings;
    let queue = verdicts.queue()?;
    let requests =
        |numbers| state.known_requests(numbers)?.iter().map(|one| request(state, one)).collect::<Result<_, _>>();
    let promotion = settings.promote.clone().zip(queue.promotion.as_ref());
    Ok(v1::ValidationQueue {
        name: settings.name.to_string(),
        repository: settings.repository.clone(),
        branch: settings.branch.clone(),
        runner: handle.runner_name().to_owned(),
        max_concurrent: settings.max_concurrent,
        paused: queue.is_paused,
        colour: queue.colour().map(|colour| colour.name().to_owned()),
        head: queue.line.as_ref().map(|line| commit(verdicts, line.last)).transpose()?.flatten(),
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
        project: project.as_ref().map(|project| project.name.to_string()),
        warning: verdicts.warning(),
    })
}

pub(crate) fn green(queue: &QueueName, green: &LineVerdict) -> v1::GreenCommit {
    let LineVerdict { commit, verdict, .. } = green;
    v1::GreenCommit { commit: commit.to_string(), request_id: verdict.request.id(queue), since: verdict.at.to_text() }
}

pub(crate) fn commit(
    verdicts: &Verdicts<'_>,
    position: LinePosition,
) -> Result<Option<v1::ValidationCommit>, LedgerError> {
    let state = verdicts.state;
    let Some(commit) = state.commit(position)? else { return Ok(None) };
    let requests = state.commit_requests(&commit.id)?;
    Ok(Some(v1::ValidationCommit {
        commit: commit.id.to_string(),
        position: position.number(),
        title: commit.title.to_string(),
        author: commit.author.to_string(),
        committed_at: commit.committed_at.to_text(),
        merged: commit.merged.iter().map(ToString::to_string).collect(),
        degree: verdicts.degree(&commit.id, requests.and_then(|requests| requests.verdict))?,
        request_id: requests.map(|requests| requests.latest.id(state.name)),
    }))
}

pub(crate) fn request(state: &LocalState<'_>, request: &Request) -> Result<v1::ValidationRequest, LedgerError> {
    Ok(request_with(state.name, request, state.results_of(request)?.as_ref()))
}

pub(crate) fn request_with(queue: &QueueName, request: &Request, recorded: Option<&Results>) -> v1::ValidationRequest {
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
        degree: request.verdict().map(|verdict| verdict.degree(recorded)),
        flaky: request.is_flaky(),
        superseded_by: request.superseded_by.map(|newer| newer.id(queue)),
        retry_at: request.retry_at.map(UnixNanos::to_text),
        attempts: (1..).zip(&request.attempts).map(|(number, one)| attempt(number, one)).collect(),
        results: recorded.map(results),
    }
}

pub(crate) fn results(Results { listed, broken, base, error, .. }: &Results) -> v1::ResultsSummary {
    v1::ResultsSummary {
        listed: listed.count(),
        broken: *broken,
        base: text(base.as_ref()),
        error: text(error.as_ref()),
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

/// `None` if the commit is not on the branch.
pub(crate) fn nearest_green(
    verdicts: &Verdicts<'_>,
    commit: &CommitId,
) -> Result<Option<v1::NearestGreen>, LedgerError> {
    let Some(location) = verdicts.state.location(commit)? else { return Ok(None) };
    let green = verdicts.first_green(location.position)?.map(|nearest| green(verdicts.state.name, &nearest));
    Ok(Some(v1::NearestGreen { green, warning: verdicts.warning() }))
}

/// `path` is that of the queue in the API.
pub(crate) fn why(verdicts: &Verdicts<'_>, commit: &CommitId, path: &str) -> Result<v1::ValidationWhy, LedgerError> {
    let Verdicts { handle: queue, state, .. } = verdicts;
    let position = state.location(commit)?.map(|location| location.position);
    let nearest = position.map(|position| verdicts.first_green(position)).transpose()?.flatten();
    let stored = verdicts.queue()?;
    let head = stored.head().map(ToString::to_string);
    let newest = stored.last_validated;
    let red = newest.filter(|newest| nearest.is_none() && position.is_some_and(|position| position <= newest.position));
    let why = verdicts.why(commit, nearest.as_ref())?;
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
        request: why.request.map(|latest| request(state, &latest)).transpose()?,
        green: nearest.map(|nearest| green(state.name, &nearest)),
        red: red.map(|red| red.commit.to_string()),
        log,
        warning: verdicts.warning(),
    })
}

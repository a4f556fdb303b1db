//! Describes a request in Stovepipe's terms: a summary, and a list of events.
//!
//! The events are derived from the request and its attempts. They are only ever appended, so the position of an event serves as its id.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{CommitId, QueueName, Request, RequestState, Results};
use plimsoll_ledger_storage::LedgerError;

use super::proto::history_event::Occurrence;
use super::proto::history_event_data::Payload;
use super::proto::{self, HistoryEvent, HistoryEventData, RequestHistory, RequestSummary};
use super::spelling::Spelling;
use crate::validation::queue_handle::LocalState;

/// The call has no pages. This many of the longest histories fit into the 4 MiB that clients accept by default.
const HISTORIES_MAX: usize = 200;

/// The histories of the latest requests for a commit, oldest first.
pub(super) fn histories_of_commit(
    state: &LocalState<'_>,
    commit: &CommitId,
    spelling: Spelling<'_>,
) -> Result<Vec<RequestHistory>, LedgerError> {
    let mut histories = Vec::new();
    let mut next = state.commit_requests(commit)?.map(|requests| requests.latest);
    while let Some(number) = next
        && histories.len() < HISTORIES_MAX
    {
        let request = state.known_request(number)?;
        histories.push(history(state, &request, spelling)?);
        next = request.previous;
    }
    histories.reverse();
    Ok(histories)
}

pub(super) fn history(
    state: &LocalState<'_>,
    request: &Request,
    spelling: Spelling<'_>,
) -> Result<RequestHistory, LedgerError> {
    let request_id = request.number.id(state.name);
    let results = state.results_of(request)?;
    let mut events = events(request, results.as_ref());
    for (position, event) in (1..).zip(&mut events) {
        // The padding makes ids sort as texts.
        event.event_id = format!("{request_id}/{position:03}");
    }
    let summary = summary(state.name, request, results.as_ref(), spelling);
    Ok(RequestHistory { request_id: summary.request_id.clone(), events, request_summary: Some(summary) })
}

pub(super) fn summary(
    queue: &QueueName,
    request: &Request,
    results: Option<&Results>,
    spelling: Spelling<'_>,
) -> RequestSummary {
    let (listed, broken) = results.map_or((0, 0), |results| (results.listed.count(), results.broken));
    RequestSummary {
        request_id: spelling.request(queue, request.number),
        queue: queue.to_string(),
        change_uri: spelling.commit(&request.commit),
        base_uri: request.base.as_ref().map(|base| spelling.commit(base)).unwrap_or_default(),
        request_state: state_name(request.state).to_owned(),
        state_updated_at_ms: millis(request.state_since),
        accepted_at_ms: millis(request.accepted_at),
        outcome_reason: request.outcome_reason().unwrap_or_default().to_owned(),
        project_count: listed.cast_signed(),
        broken_project_count: broken.cast_signed(),
    }
}

/// Unix time in milliseconds.
pub(super) const fn millis(time: UnixNanos) -> i64 {
    (time.get() / 1_000_000).cast_signed()
}

fn events(request: &Request, results: Option<&Results>) -> Vec<HistoryEvent> {
    let mut events = vec![state_change(request.accepted_at, RequestState::Accepted)];
    events.extend(request.admitted_at.map(|at| state_change(at, RequestState::Processing)));
    for attempt in &request.attempts {
        let build = proto::HistoryBuildData { build_id: attempt.mark.to_string() };
        events.push(event(attempt.taken_at, "build_triggered", Payload::BuildTriggered(build.clone())));
        events.extend(attempt.ended_at.map(|at| event(at, "build_finished", Payload::BuildFinished(build))));
    }
    if let Some(reason) = request.outcome_reason() {
        let build =
            request.attempts.last().map(|last| proto::HistoryRequestStateData { build_id: last.mark.to_string() });
        events.push(HistoryEvent {
            outcome_reason: reason.to_owned(),
            data: build.map(|build| HistoryEventData { payload: Some(Payload::RequestState(build)) }),
            ..state_change(request.state_since, request.state)
        });
    }
    if let Some(verdict) = request.verdict() {
        // Late results must not change an event that a client has seen.
        let at_the_time = results.filter(|results| results.recorded_at <= request.state_since);
        let fact = proto::HistoryValidationFactData { fact_degree: verdict.degree(at_the_time) };
        events.push(event(verdict.at, "validation_fact_recorded", Payload::ValidationFactRecorded(fact)));
    }
    if let Some(results) = results.filter(|results| results.error.is_none()) {
        let facts = proto::HistoryProjectFactsData {
            project_fact_count: results.listed.count().into(),
            broken_project_fact_count: results.broken.into(),
        };
        let at = results.recorded_at.max(request.state_since);
        events.push(event(at, "project_facts_recorded", Payload::ProjectFactsRecorded(facts)));
    }
    events
}

fn state_change(at: UnixNanos, state: RequestState) -> HistoryEvent {
    let occurrence = Some(Occurrence::RequestState(state_name(state).to_owned()));
    HistoryEvent { timestamp_ms: millis(at), occurrence, ..HistoryEvent::default() }
}

fn event(at: UnixNanos, name: &str, payload: Payload) -> HistoryEvent {
    HistoryEvent {
        timestamp_ms: millis(at),
        occurrence: Some(Occurrence::Event(name.to_owned())),
        data: Some(HistoryEventData { payload: Some(payload) }),
        ..HistoryEvent::default()
    }
}

/// Stovepipe has no state for a request that was given up. Its reason and its missing degree tell it from a red one.
const fn state_name(state: RequestState) -> &'static str {
    match state {
        RequestState::GivenUp => RequestState::Failed.name(),
        state => state.name(),
    }
}

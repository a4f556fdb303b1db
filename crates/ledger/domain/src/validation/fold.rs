//! Stores the queue and the requests of an event, and maintains the indexes.

use std::collections::BTreeMap;

use super::commit::{CommitRequests, LineVerdict};
use super::event::{Cause, Event};
use super::line;
use super::projects::recording;
use super::queue_state::QueueState;
use super::row::{QueueKey, QueueRow};
use crate::rows::{Key, Row, RowChange, Rows};

pub(crate) fn fold<State: Rows>(tenant: &State, event: &Event) -> Result<Vec<RowChange>, State::Error> {
    let state = QueueState { tenant, name: &event.name };
    let mut rows = match (&event.cause, &event.queue.line) {
        (Cause::LineUpdated(update), Some(line)) => line::changed_rows(&state, update, line.first)?,
        _ => BTreeMap::new(),
    };
    let mut put = |row: QueueRow| rows.insert(row.key(), Some(row));
    put(QueueRow::Queue(event.queue.clone()));
    if let Cause::WebhookAdvanced(webhook, up_to) = &event.cause {
        put(QueueRow::Webhook(webhook.clone(), *up_to));
    }
    for row in recording::rows(&state, &event.cause)? {
        put(row);
    }
    for request in &event.requests {
        let commit = &request.commit;
        // A commit gets a new request only after the previous one has ended, so a request that changes is the latest.
        let verdict = request.verdict().or(state.verdict_of(commit)?);
        put(QueueRow::CommitRequests(commit.clone(), CommitRequests { latest: request.number, verdict }));
        if let Some(verdict) = request.verdict()
            && let Some(position) = state.position(commit)?
        {
            put(QueueRow::Verdict(LineVerdict { position, commit: commit.clone(), verdict }));
        }
        put(QueueRow::Request(request.clone()));
    }
    if let Cause::CheckReported(commit, checks) = &event.cause {
        put(QueueRow::Checks(commit.clone(), checks.clone()));
        if state.checks(commit)?.is_some_and(|before| checks.withdraw_verdict_of(&before))
            && let Some(requests) = state.commit_requests(commit)?
        {
            put(QueueRow::CommitRequests(commit.clone(), CommitRequests { verdict: None, ..requests }));
            rows.extend(state.position(commit)?.map(|position| (QueueKey::Verdict(position), None)));
        }
    }
    let change = |(key, row)| match row {
        Some(row) => RowChange::Put(Row::Validation(event.name.clone(), row)),
        None => RowChange::Remove(Key::Validation(event.name.clone(), key)),
    };
    Ok(rows.into_iter().map(change).collect())
}

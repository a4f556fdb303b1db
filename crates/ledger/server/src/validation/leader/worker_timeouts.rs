//! Ends the attempts of workers that are missing, silent, or past their deadline.

use std::time::Duration;

use plimsoll_ledger_domain::validation::{Action, Attempt, AttemptEnd, AttemptId, AttemptOutcome, Label, Request};
use tokio::time::{Instant, sleep, sleep_until};

use crate::validation::error::QueueError;
use crate::validation::logs;
use crate::validation::queue_handle::QueueHandle;

/// The time after its deadline in which a worker can stop the build, and report that with its log.
const DEADLINE_GRACE: Duration = Duration::from_secs(15);

/// Returns when an attempt was taken, has started, or has ended: by its worker, or by a timeout.
pub(super) async fn watch(queue: &QueueHandle, request: &Request) -> Result<(), QueueError> {
    let open = request.open_attempt();
    let mut end = tokio::select! {
        biased;
        changed = changed(queue, request) => return changed,
        end = timeout_of(queue, open) => end,
    };
    let mark = open.map_or_else(|| queue.ledger.draw_mark(), |open| open.mark);
    let attempt = AttemptId { request: request.number, mark };
    if open.is_some() {
        end.log = logs::store(queue, attempt, &logs::streamed(queue, mark).await?).await;
    } else {
        queue.submit_until_decided(Action::Take { attempt, runner: Label::new("no worker"), lease: None }).await?;
    }
    tracing::warn!(queue = %queue.settings.name, request = %request.number, cause = %end.detail, "an attempt has timed out");
    queue.submit_until_decided(Action::Finish { attempt, end }).await
}

async fn changed(queue: &QueueHandle, request: &Request) -> Result<(), QueueError> {
    let mut changes = queue.subscribe();
    let phase = |request: &Request| (request.attempts.len(), request.open_attempt().map(|open| open.started_at));
    while phase(&queue.read(|state| state.known_request(request.number)).await?) == phase(request) {
        changes.next().await;
    }
    Ok(())
}

/// Waits until an attempt is over unless its worker reports.
async fn timeout_of(queue: &QueueHandle, open: Option<&Attempt>) -> AttemptEnd {
    let since = Instant::now();
    let lease = queue.settings.lease;
    let deadline = queue.settings.deadline;
    let end = |outcome, cause: &str, time: Duration| AttemptEnd::new(outcome, &format!("{cause} {} s", time.as_secs()));
    let Some(attempt) = open else {
        sleep(deadline).await;
        return end(AttemptOutcome::NotStarted, "no worker took the attempt within", deadline);
    };
    loop {
        let renewed_at = queue.ledger.leases().renewed_at(attempt.mark).map_or(since, |at| at.max(since));
        // Only a heartbeat proves that a build still runs.
        if renewed_at > since + deadline + lease.min(DEADLINE_GRACE) {
            return match attempt.started_at {
                Some(_) => end(AttemptOutcome::TimedOut, "still running after", deadline),
                None => end(AttemptOutcome::NotStarted, "the worker did not start the build within", deadline),
            };
        }
        if renewed_at.elapsed() >= lease {
            return end(AttemptOutcome::Lost, "the worker did not renew its lease within", lease);
        }
        sleep_until((renewed_at + lease).min(Instant::now() + DEADLINE_GRACE)).await;
    }
}

//! Metrics of post-merge validation.
//!
//! The queues are read from the local replica at each scrape. So every node reports them, and no value is lost in a failover.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{LineVerdict, Queue, Request, RequestState, Results};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_server::metrics::text_format::{counter, escaped, gauge};
use tokio::time::{Instant, timeout_at};

use super::leader::webhooks::Webhook;
use super::queue_handle::{LocalState, QueueHandle};
use super::queues::Queues;

/// How long a scrape waits for queues that are being written. Prometheus gives up after ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// A queue that cannot be read is left out. `plimsoll_ledger_state` has the cause.
pub(crate) async fn render_queues(queues: &Queues, text: &mut String) {
    let deadline = Instant::now() + WAIT_MAX;
    let mut snapshots = Vec::new();
    for handle in queues.all() {
        if let Ok(Ok(snapshot)) = timeout_at(deadline, handle.read(|state| Snapshot::read(handle, state))).await {
            let labels =
                format!("tenant=\"{}\",queue=\"{}\"", handle.settings.tenant, escaped(handle.settings.name.as_str()));
            snapshots.push((labels, snapshot));
        }
        tokio::task::consume_budget().await;
    }
    if !snapshots.is_empty() {
        render_snapshots(&snapshots, text);
    }
}

fn render_snapshots(snapshots: &[(String, Snapshot)], text: &mut String) {
    gauge(text, "plimsoll_validation_last_green_age_seconds", "Time since the last green commit was committed.")
        .each(snapshots, |snapshot| snapshot.last_green_age.map(|age| age.as_secs_f64()));
    let help = "First-parent commits from the last green commit to the head.";
    gauge(text, "plimsoll_validation_commits_since_green", help)
        .each(snapshots, |snapshot| snapshot.queue.commits_since_green());
    let help = "Colour of the newest commit with a verdict: 0 is green, and 1 is red.";
    gauge(text, "plimsoll_validation_breakage_degree", help)
        .each(snapshots, |snapshot| Some(snapshot.queue.colour()?.degree()));
    let help = "Projects that the results of the newest commit with a verdict list as broken.";
    gauge(text, "plimsoll_validation_broken_projects", help)
        .each(snapshots, |snapshot| Some(snapshot.results.as_ref()?.broken));
    let help = "1 while the results file of the newest commit with a verdict cannot be read.";
    gauge(text, "plimsoll_validation_results_unreadable", help)
        .each(snapshots, |snapshot| Some(u8::from(snapshot.results.as_ref()?.error.is_some())));
    let help = "Time from commit to verdict, for the newest commit with a verdict.";
    gauge(text, "plimsoll_validation_commit_to_verdict_seconds", help)
        .each(snapshots, |snapshot| snapshot.commit_to_verdict.map(|time| time.as_secs_f64()));
    let help = "How long a head has waited for its build though a slot is available to it. 0 if none waits.";
    gauge(text, "plimsoll_validation_head_waiting_seconds", help)
        .each(snapshots, |snapshot| Some(snapshot.head_waiting.as_secs_f64()));
    let help = "1 while the latest finished request for the head is one that was given up.";
    gauge(text, "plimsoll_validation_head_given_up", help)
        .each(snapshots, |snapshot| Some(u8::from(snapshot.is_head_given_up)));
    gauge(text, "plimsoll_validation_branch_unreadable", "1 while the leader of the ledger cannot poll the branch.")
        .each(snapshots, |snapshot| Some(u8::from(snapshot.queue.source_error.is_some())));
    let help = "1 while the promoted ref cannot be moved to the last green commit.";
    gauge(text, "plimsoll_validation_promotion_failing", help)
        .each(snapshots, |snapshot| Some(u8::from(snapshot.is_promotion_failing)));
    gauge(text, "plimsoll_validation_paused", "1 while the queue is paused.")
        .each(snapshots, |snapshot| Some(u8::from(snapshot.queue.is_paused)));
}

pub(crate) fn render_webhooks(webhooks: &[Arc<Webhook>], text: &mut String) {
    if webhooks.is_empty() {
        return;
    }
    let help = "Events that this node has delivered or dropped, and its tries that have failed.";
    let mut family = counter(text, "plimsoll_validation_webhook_deliveries_total", help);
    for webhook in webhooks {
        let name = escaped(webhook.options.name.as_str());
        for (outcome, count) in
            [("delivered", &webhook.delivered), ("failed", &webhook.failed), ("dropped", &webhook.dropped)]
        {
            family.sample(format_args!("webhook=\"{name}\",outcome=\"{outcome}\""), count.load(Ordering::Relaxed));
        }
    }
}

/// One queue at the time of a scrape.
struct Snapshot {
    queue: Queue,
    last_green_age: Option<Duration>,
    commit_to_verdict: Option<Duration>,
    results: Option<Results>,
    head_waiting: Duration,
    is_head_given_up: bool,
    is_promotion_failing: bool,
}

impl Snapshot {
    fn read(handle: &QueueHandle, state: &LocalState<'_>) -> Result<Self, LedgerError> {
        let queue = state.queue()?.unwrap_or_default();
        let now = handle.ledger.now();
        let of_head = queue.head().map_or(Ok(None), |head| state.latest_request(head))?;
        let processing = state.known_requests(&queue.processing)?;
        let without_runner = processing.iter().filter(|request| request.awaits_runner()).map(Request::waiting_since);
        let waiting_since = without_runner.chain(without_request_since(handle, &queue, of_head.as_ref())?).min();
        let has_promotion_failed = queue.promotion.as_ref().is_some_and(|promotion| promotion.error.is_some());
        Ok(Self {
            last_green_age: queue.last_green.as_ref().map_or(Ok(None), |green| age_at(state, green, now))?,
            commit_to_verdict: queue
                .last_validated
                .as_ref()
                .map_or(Ok(None), |last| age_at(state, last, last.verdict.at))?,
            results: match &queue.last_validated {
                Some(last) => state.results_of(&state.known_request(last.verdict.request)?)?,
                None => None,
            },
            head_waiting: waiting_since.map(|since| now.since(since)).unwrap_or_default(),
            is_head_given_up: of_head.map_or(Ok(false), |request| is_given_up(state, &request))?,
            // The last error stays in the ledger after `promote` was removed.
            is_promotion_failing: has_promotion_failed && handle.settings.promote.is_some(),
            queue,
        })
    }
}

/// The age of a commit at a time; `None` if it has no date.
fn age_at(state: &LocalState<'_>, validated: &LineVerdict, time: UnixNanos) -> Result<Option<Duration>, LedgerError> {
    let committed_at = state.commit(validated.position)?.map(|commit| commit.committed_at);
    Ok(committed_at.filter(|at| at.get() > 0).map(|at| time.since(at)))
}

/// When the head arrived, if it has no request though a slot is free. An ingest that ends between its two commands leaves it so.
fn without_request_since(
    handle: &QueueHandle,
    queue: &Queue,
    of_head: Option<&Request>,
) -> Result<Option<UnixNanos>, LedgerError> {
    let is_waiting = queue.has_free_slot() && of_head.is_none_or(|request| request.state == RequestState::Superseded);
    let Some(line) = queue.line.as_ref().filter(|_| is_waiting) else { return Ok(None) };
    Ok(handle.ledger.ledger().event(&handle.settings.tenant, line.changed_by)?.map(|event| event.origin.created_at))
}

/// It stays true during a retry, so that the alert does not flap.
fn is_given_up(state: &LocalState<'_>, latest: &Request) -> Result<bool, LedgerError> {
    let finished = match (latest.state, latest.previous) {
        (RequestState::Accepted | RequestState::Processing, Some(previous)) => state.known_request(previous)?.state,
        (state, _) => state,
    };
    Ok(finished == RequestState::GivenUp)
}

//! Sees each request that has a slot through to its end.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::validation::{Action, Request, RequestNumber, RequestState};
use tokio::time::sleep;

use super::{remote_build, worker_timeouts};
use crate::validation::error::QueueError;
use crate::validation::queue_handle::{QueueHandle, RETRY_PAUSE};

pub(super) async fn run(queue: Arc<QueueHandle>) {
    let mut changes = queue.subscribe();
    let mut supervised = BTreeSet::new();
    let mut supervising = FuturesUnordered::new();
    loop {
        match reconcile(&queue).await {
            Ok(processing) => {
                supervised.retain(|number| processing.contains(number));
                let new = processing.into_iter().filter(|number| supervised.insert(*number));
                supervising.extend(new.map(|number| supervise(&queue, number)));
            }
            Err(error) => {
                pause_after(&queue, &error).await;
                continue;
            }
        }
        tokio::select! {
            biased;
            Some(()) = supervising.next() => {}
            () = changes.next() => {}
        }
    }
}

/// Brings the ledger in line with this node's configuration. Returns the requests that have a slot.
async fn reconcile(queue: &QueueHandle) -> Result<Vec<RequestNumber>, QueueError> {
    let state = queue.state().await?;
    let slots = queue.settings.max_concurrent;
    if state.slots != slots {
        queue.submit_until_decided(Action::Configure { slots }).await?;
    }
    if queue.settings.is_external && !(state.processing.is_empty() && state.waiting.is_empty()) {
        queue.submit_until_decided(Action::CancelBuilds).await?;
        return Ok(Vec::new());
    }
    Ok(state.processing)
}

async fn supervise(queue: &QueueHandle, number: RequestNumber) {
    loop {
        let outcome = match (queue.read(|state| state.known_request(number)).await, &queue.runner) {
            (Err(error), _) => Err(error.into()),
            (Ok(request), _) if request.state != RequestState::Processing => {
                ended(queue, &request);
                return;
            }
            // An attempt stays with its worker if the configuration has changed.
            (Ok(request), Some(runner)) if request.open_attempt().is_none_or(|open| open.lease.is_none()) => {
                remote_build::run(queue, &**runner, request).await
            }
            (Ok(request), _) => worker_timeouts::watch(queue, &request).await,
        };
        if let Err(error) = outcome {
            pause_after(queue, &error).await;
        }
    }
}

fn ended(queue: &QueueHandle, request: &Request) {
    request.attempts.iter().for_each(|attempt| queue.ledger.leases().remove(attempt.mark));
    let Request { number, commit, state, .. } = request;
    tracing::info!(queue = %queue.settings.name, request = %number, %commit, state = state.name(), "a validation has ended");
}

async fn pause_after(queue: &QueueHandle, error: &QueueError) {
    // A refusal only means that a worker or the previous leader was faster.
    if !matches!(error, QueueError::Submit(SubmitError::Refused(_))) {
        tracing::warn!(queue = %queue.settings.name, %error, "cannot supervise the builds of a queue");
    }
    sleep(RETRY_PAUSE).await;
}

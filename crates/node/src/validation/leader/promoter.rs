//! Moves a ref to the last green commit. It is a task of its own, so a failure never blocks the queue.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::ledger::validation::{Action, CommitId, Label, Promotion};
use plimsoll_scm::ScmError;
use tokio::time::sleep;

use crate::validation::error::{QueueError, is_same_cause};
use crate::validation::queue_handle::{QueueHandle, RETRY_PAUSE};

const BACKOFF_MAX: Duration = Duration::from_secs(60);

pub(super) async fn run(queue: Arc<QueueHandle>, reference: String) {
    let (mut changes, mut backoff) = (queue.subscribe(), RETRY_PAUSE);
    // Not taken from the ledger: the configured ref may be another one than before the start.
    let mut promoted = None;
    loop {
        let Ok(state) = queue.state().await else {
            // The supervisor logs a replica that cannot be read.
            sleep(RETRY_PAUSE).await;
            continue;
        };
        let green = state.last_green.map(|green| green.commit);
        let Some(green) = green.filter(|green| promoted.as_ref() != Some(green)) else {
            changes.next().await;
            continue;
        };
        match promote(&queue, &reference, &green).await {
            Ok(()) => (promoted, backoff) = (Some(green), RETRY_PAUSE),
            Err(error) => {
                tracing::debug!(queue = %queue.settings.name, %error, "the promotion is retried");
                sleep(backoff).await;
                (promoted, backoff) = (None, BACKOFF_MAX.min(backoff * 2));
            }
        }
    }
}

/// Tries once, and records the result in the ledger if it is new.
async fn promote(queue: &QueueHandle, reference: &str, green: &CommitId) -> Result<(), QueueError> {
    let moved = move_ref(queue, reference, green).await;
    let error = match &moved {
        Ok(()) => None,
        Err(QueueError::Source(error)) if *error != ScmError::RefMoved => Some(Label::new(&error.to_string())),
        Err(_) => return moved,
    };
    let known = queue.state().await?.promotion;
    if !known.is_some_and(|known| known.commit == *green && is_same_cause(known.error.as_ref(), error.as_ref())) {
        if let Some(error) = &error {
            tracing::warn!(queue = %queue.settings.name, reference, %error, "cannot promote the last green commit");
        }
        queue.submit_until_decided(Action::ReportPromotion(Promotion { commit: green.clone(), error })).await?;
    }
    moved
}

/// The ref is read before the ledger confirms the commit. So if a later leader has moved it since, the compare-and-swap fails.
async fn move_ref(queue: &QueueHandle, reference: &str, green: &CommitId) -> Result<(), QueueError> {
    let current = queue.source.refs(&[reference]).await?.remove(reference);
    if current.as_ref() == Some(green) {
        return Ok(());
    }
    queue.ledger.catch_up_with_latest().await?;
    if queue.state().await?.last_green.is_none_or(|last| last.commit != *green) {
        return Err(ScmError::RefMoved.into());
    }
    Ok(queue.source.move_ref(reference, current.as_ref(), green, &queue.settings.branch_ref()).await?)
}

//! Moves a ref to the last green commit. It is a task of its own, so a failure never blocks the queue.
//!
//! The ref moves back only from a commit that was green here: if a force push has removed it from the branch, or a later report has
//! turned it red. Another commit of the branch that is ahead of last green stays, as after a restore. Any other is not ours to overwrite.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_ledger_domain::validation::{Action, Colour, CommitId, Label, Promotion};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_scm::ScmError;
use tokio::time::sleep;

use crate::validation::error::{QueueError, is_same_cause};
use crate::validation::queue_handle::{LocalState, QueueHandle, RETRY_PAUSE};

const BACK_OFF: BackOff = BackOff::new(RETRY_PAUSE, Duration::from_secs(60));

pub(super) async fn run(queue: Arc<QueueHandle>, reference: String) {
    let mut changes = queue.subscribe();
    let mut back_off = BACK_OFF;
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
            Ok(()) => {
                promoted = Some(green);
                back_off.reset();
            }
            Err(error) => {
                tracing::debug!(queue = %queue.settings.name, %error, "the promotion is retried");
                sleep(back_off.failed()).await;
                promoted = None;
            }
        }
    }
}

/// Tries once, and records the result in the ledger if it is new.
async fn promote(queue: &QueueHandle, reference: &str, green: &CommitId) -> Result<(), QueueError> {
    let moved = move_ref(queue, reference, green).await;
    let at = moved.as_ref().unwrap_or(green);
    let error = match &moved {
        Ok(_) => None,
        Err(error @ QueueError::ForeignCommit { .. }) => Some(Label::new(&error.to_string())),
        Err(QueueError::Source(error)) if *error != ScmError::RefMoved => Some(Label::new(&error.to_string())),
        Err(_) => return moved.map(drop),
    };
    let known = queue.state().await?.promotion;
    if !known.is_some_and(|known| known.commit == *at && is_same_cause(known.error.as_ref(), error.as_ref())) {
        if let Some(error) = &error {
            tracing::warn!(queue = %queue.settings.name, reference, %error, "cannot promote the last green commit");
        }
        queue.submit_until_decided(Action::ReportPromotion(Promotion { commit: at.clone(), error })).await?;
    }
    moved.map(drop)
}

/// Returns where the ref is afterwards.
///
/// The ref is read before the ledger confirms the commit. So if a later leader has moved it since, the compare-and-swap fails.
async fn move_ref(queue: &QueueHandle, reference: &str, green: &CommitId) -> Result<CommitId, QueueError> {
    let name = &queue.settings.name;
    let branch = queue.settings.branch_ref();
    let mut refs = queue.source.refs(&[reference, &branch]).await?;
    let current = refs.remove(reference);
    if current.as_ref() == Some(green) {
        return Ok(green.clone());
    }
    queue.ledger.catch_up_with_latest().await?;
    let (state, location, was_green) = queue
        .read(|state| match &current {
            Some(current) => Ok((state.queue()?, state.location(current)?, was_green(state, current)?)),
            None => Ok((state.queue()?, None, false)),
        })
        .await?;
    let state = state.unwrap_or_default();
    let Some(last_green) = state.last_green.as_ref().filter(|last| last.commit == *green) else {
        return Err(ScmError::RefMoved.into());
    };
    match (&current, location) {
        (Some(current), Some(location))
            if location.position > last_green.position && (!was_green || location.is_merged) =>
        {
            tracing::info!(queue = %name, reference, at = %current, %green, "the promoted ref stays, as it is ahead of last green");
            return Ok(current.clone());
        }
        // The commit may be among those that the next ingest brings.
        (Some(_), None) if !was_green && state.head() != refs.get(&branch) => return Err(ScmError::RefMoved.into()),
        (Some(current), None) if !was_green => {
            return Err(QueueError::ForeignCommit { reference: reference.to_owned(), commit: current.clone() });
        }
        _ => {}
    }
    queue.source.move_ref(reference, current.as_ref(), green, &branch).await?;
    let from = current.as_ref().map(CommitId::as_str);
    tracing::info!(queue = %name, reference, from, to = %green, "promoted the last green commit");
    Ok(green.clone())
}

/// Whether a commit has had a green verdict at any time.
fn was_green(state: &LocalState<'_>, commit: &CommitId) -> Result<bool, LedgerError> {
    let mut next = state.latest_request(commit)?;
    while let Some(request) = next {
        if request.verdict().is_some_and(|verdict| verdict.colour == Colour::Green) {
            return Ok(true);
        }
        next = request.previous.map(|previous| state.known_request(previous)).transpose()?;
    }
    Ok(false)
}

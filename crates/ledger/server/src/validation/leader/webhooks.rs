//! Sends the notices of a queue's events to a webhook, in order and at least once.
//!
//! The ledger is the outbox. Each pair of queue and webhook has a task, and a cursor in the ledger, which advances after the delivery. So
//! a receiver holds up only its own events, and the next leader repeats the ones that were in flight.
//!
//! `backlog` finds the notices after the cursor, `message` makes their JSON, and `webhook` signs and posts it.

mod backlog;
mod message;
mod webhook;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::Action;
use tokio::time::sleep;

use self::backlog::Backlog;
pub(crate) use self::message::{DEPLOYED, Message, VALIDATION_EVENTS};
pub use self::webhook::{Webhook, WebhookOptions};
use crate::validation::error::QueueError;
use crate::validation::queue_handle::QueueHandle;

/// The pause after the local replica could not be read.
const RESTART_PAUSE: Duration = Duration::from_secs(10);

pub(super) async fn run(queue: Arc<QueueHandle>, webhook: Arc<Webhook>, node_started_at: UnixNanos) {
    loop {
        let Err(error) = follow(&queue, &webhook, node_started_at).await;
        tracing::warn!(queue = %queue.settings.name, webhook = %webhook.options.name, %error, "cannot read the events for a webhook");
        sleep(RESTART_PAUSE).await;
    }
}

async fn follow(queue: &QueueHandle, webhook: &Webhook, node_started_at: UnixNanos) -> Result<Infallible, QueueError> {
    let name = &webhook.options.name;
    let mut changes = queue.subscribe();
    let mut stored = queue.read(|state| state.webhook(name)).await?;
    let mut backlog = Backlog::after(match stored {
        Some(cursor) => cursor,
        None => backlog::end_of_history(queue, node_started_at).await?,
    });
    loop {
        let state = queue.state().await?;
        let dropped = backlog.extend(queue, state.changed_by).await?;
        if dropped > 0 {
            webhook.dropped.fetch_add(dropped, Ordering::Relaxed);
            tracing::error!(queue = %queue.settings.name, webhook = %name, dropped, "the backlog of a webhook is full: its oldest events are dropped");
        }
        // A new webhook stores its cursor only when the queue gets busy, so that idle queues cause no events.
        let is_in_use = stored.is_some() || backlog.oldest().is_some() || !state.processing.is_empty();
        if is_in_use && stored != Some(backlog.cursor()) {
            queue
                .submit_until_decided(Action::AdvanceWebhook { webhook: name.clone(), up_to: backlog.cursor() })
                .await?;
            stored = Some(backlog.cursor());
        }
        let Some(sequence) = backlog.oldest() else {
            changes.next().await;
            continue;
        };
        let event = queue.event(sequence)?;
        for message in queue.read(|state| Message::all_of(queue, state, &event)).await? {
            if webhook.options.events.contains(&message.kind) {
                webhook.deliver(&message).await;
            }
        }
        backlog.remove_oldest();
    }
}

//! One receiver: signs and posts its events, retries them, and counts the outcomes.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fmt, io};

use http::{Method, StatusCode, header};
use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::{Label, QueueName};
use plimsoll_server::http::remote_server::{Dialer, Keep, Unanswered, Url};
use plimsoll_server::http::secret::Secret;
use plimsoll_server::http::signature;
use thiserror::Error;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::message::{Message, VALIDATION_EVENTS};
use crate::validation::setup::QueueSettings;

const BACK_OFF: BackOff = BackOff::new(Duration::from_secs(1), Duration::from_secs(60));

/// How long one event is retried. The later events of its queue wait that long, so an event that the receiver cannot take has to go.
const RETRY_TIME_MAX: Duration = Duration::from_secs(3_600);

/// A receiver that hangs must not take a file descriptor for each queue.
const CONNECTIONS_MAX: usize = 16;

/// The settings of one `[[validation.webhooks]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookOptions {
    /// The key of its cursors in the ledger. It must be unique.
    pub name: Label,
    pub(crate) url: Url,
    /// The file is read for each delivery, so the secret can be rotated.
    pub secret_file: PathBuf,
    /// `None` for all tenants.
    pub tenant: Option<TenantId>,
    /// `None` for all queues.
    pub(crate) queues: Option<Vec<QueueName>>,
    /// The types of the events that it gets.
    pub(crate) events: Vec<&'static str>,
}

impl WebhookOptions {
    /// Whether the webhook gets the events of a queue.
    pub fn covers(&self, queue: &QueueSettings) -> bool {
        self.tenant.as_ref().is_none_or(|tenant| *tenant == queue.tenant)
            && self.queues.as_ref().is_none_or(|names| names.contains(&queue.name))
            && self.events.iter().any(|kind| VALIDATION_EVENTS.contains(kind))
    }
}

/// A receiver, with counters since the start of this node.
pub struct Webhook {
    pub(crate) options: WebhookOptions,
    /// Events that the receiver has accepted.
    pub(crate) delivered: AtomicU64,
    /// Tries that have failed.
    pub(crate) failed: AtomicU64,
    /// Events that were given up.
    pub(crate) dropped: AtomicU64,
    dialer: Dialer,
    connections: Semaphore,
}

/// A try has failed, and may be repeated.
#[derive(Debug, Error)]
enum DeliveryError {
    #[error("cannot read secret_file: {0}")]
    Secret(io::Error),
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    #[error("the receiver answered {0}")]
    Status(StatusCode),
}

impl Webhook {
    /// `https` is needed if the URL is over TLS.
    pub(crate) fn new(options: WebhookOptions, dialer: Dialer) -> Self {
        Self {
            options,
            delivered: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            dropped: AtomicU64::new(0),
            dialer,
            connections: Semaphore::new(CONNECTIONS_MAX),
        }
    }

    /// Posts a message until the receiver accepts it, or it is given up.
    pub(crate) async fn deliver(&self, message: &Message) {
        let since = Instant::now();
        let mut back_off = BACK_OFF;
        while let Err(error) = self.post(message).await {
            self.failed.fetch_add(1, Ordering::Relaxed);
            if since.elapsed() >= RETRY_TIME_MAX {
                self.dropped.fetch_add(1, Ordering::Relaxed);
                tracing::error!(webhook = %self.options.name, event = message.id, %error, "a webhook event is given up");
                return;
            }
            if back_off.failures() == 0 {
                tracing::warn!(webhook = %self.options.name, event = message.id, %error, "cannot deliver a webhook event: it is retried");
            }
            sleep(back_off.failed()).await;
        }
        self.delivered.fetch_add(1, Ordering::Relaxed);
    }

    async fn post(&self, message: &Message) -> Result<(), DeliveryError> {
        let _permit = self.connections.acquire().await;
        let WebhookOptions { url, secret_file, .. } = &self.options;
        let secret = Secret::read(secret_file).map_err(DeliveryError::Secret)?;
        let request = url
            .request(Method::POST)
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::CONNECTION, "close")
            .header("x-plimsoll-event", message.kind)
            .header("x-hub-signature-256", signature::sign(&secret, &message.body))
            .body(message.body.clone())
            .map_err(Unanswered::from)?;
        let status = self.dialer.open(url).await?.send(request, Keep::Nothing).await?.status;
        if status.is_success() { Ok(()) } else { Err(DeliveryError::Status(status)) }
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Webhook").field("options", &self.options).finish_non_exhaustive()
    }
}

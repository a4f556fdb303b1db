//! The state of the routes of validation and of the gRPC service, and the start of their tasks.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::tasks::health::Product;
use plimsoll_server::tasks::supervisor::Supervisor;

use super::leader::webhooks::Webhook;
use super::metrics::{render_queues, render_webhooks};
use super::queue_handle::QueueHandle;
use super::queues::Queues;
use super::stovepipe::metrics::GrpcMetrics;
use super::{QueueSetup, leader};
use crate::ledger::node_ledger::consensus_of;

pub const VALIDATION: Product = "validation";

/// Finds the commit of a tag in the repository of a queue. Repositories are built on the queues, so validation is handed this.
pub trait Tags: Send + Sync {
    /// The commit of the tag that `text` names. The tag may have been pushed a moment ago, so a miss fetches the repository.
    fn fetch<'a>(&'a self, queue: &'a QueueHandle, text: &'a str) -> FoundCommit<'a>;

    /// For a `text` that looks like the `digits` of an id: the commit of a tag with that name, or of an annotated tag with that id.
    fn find<'a>(&'a self, queue: &'a QueueHandle, text: &'a str, digits: &'a str) -> FoundCommit<'a>;
}

pub(crate) type FoundCommit<'a> = BoxFuture<'a, Result<Option<CommitId>, ApiError>>;

pub struct Validation {
    pub(super) app: App,
    pub(super) queues: Queues,
    pub(super) tags: Box<dyn Tags>,
    pub(super) grpc_metrics: GrpcMetrics,
    webhooks: Vec<Arc<Webhook>>,
}

impl Validation {
    /// The queues of a node. Without a ledger it has none.
    pub fn queues(app: &App, setups: Vec<QueueSetup>, blobs: Option<&BlobStore>) -> Queues {
        for name in setups.iter().map(|queue| queue.settings.name.as_str()).filter(|name| *name != name.trim()) {
            tracing::warn!(queue = ?name, "the name of a queue begins or ends with white space, which clients have to send too");
        }
        consensus_of(app).map(|ledger| Queues::new(setups, ledger, blobs, &app.stopping)).unwrap_or_default()
    }

    pub fn start(
        app: &App,
        supervisor: &mut Supervisor,
        queues: Queues,
        webhooks: Vec<Arc<Webhook>>,
        tags: Box<dyn Tags>,
    ) -> Arc<Self> {
        if let Some(ledger) = consensus_of(app).cloned().filter(|_| queues.all().next().is_some()) {
            supervisor.spawn(VALIDATION, (queues.clone(), ledger.clone()), |(queues, ledger)| queues.follow(ledger));
            // A webhook that is new starts with the events since the start of the node, and not since a restart of the task.
            let started_at = ledger.now();
            supervisor.spawn(
                VALIDATION,
                (queues.clone(), ledger, webhooks.clone()),
                move |(queues, ledger, webhooks)| leader::run(queues, ledger, webhooks, started_at),
            );
        }
        Arc::new(Self { app: app.clone(), queues, tags, grpc_metrics: GrpcMetrics::default(), webhooks })
    }

    pub async fn render_metrics(&self, text: &mut String) {
        render_queues(&self.queues, text).await;
        render_webhooks(&self.webhooks, text);
        self.grpc_metrics.render(text);
    }
}

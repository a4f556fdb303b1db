//! The routes below `/validation/queues`: their paths, their shared steps, and the mapping of their errors.

mod commits;
mod queues;
mod reports;
mod requests;
mod workers;

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use http::request::Parts;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::{ProjectName, QueueName, RequestNumber};
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::path;
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::error::QueueError;
use super::queue_handle::QueueHandle;
use super::worker_protocol::NamedAttempt;
use crate::ledger::errors::submit_error;
use crate::packages::errors::blob_error;
use crate::validation::state::Validation;

/// How long a client should wait for source control.
const SOURCE_RETRY: Duration = Duration::from_secs(2);

pub fn router() -> OpenApiRouter<Mounted<Validation>> {
    OpenApiRouter::new()
        .routes(routes!(queues::list_queues))
        .routes(routes!(queues::get_queue, queues::put_queue))
        .routes(routes!(queues::post_ingest))
        .routes(routes!(requests::list_requests, reports::post_report))
        .routes(routes!(requests::get_request))
        .routes(routes!(requests::list_projects))
        .routes(routes!(requests::get_log))
        .routes(routes!(commits::list_commits))
        .routes(routes!(commits::get_commit))
        .routes(routes!(commits::get_green))
        .routes(routes!(commits::get_why))
        .routes(routes!(workers::take_attempt))
        .routes(routes!(workers::renew_lease))
        .routes(routes!(workers::finish_attempt))
        .routes(routes!(workers::post_results))
}

parameters! {
    struct QueuePath in Path {
        /// The name of the queue.
        #[param(value_type = String, example = "monorepo/main", min_length = 1, max_length = 255)]
        queue: QueueName = QueueName::parse,
    }
}

parameters! {
    struct RequestPath in Path {
        /// The number of the request.
        #[param(value_type = u64, minimum = 1)]
        request: RequestNumber = request_number,
    }
}

parameters! {
    struct AttemptPath in Path {
        /// The number of the request.
        #[param(value_type = u64, minimum = 1)]
        request: RequestNumber = request_number,
        /// The number of the attempt.
        #[param(value_type = u64, minimum = 1)]
        attempt: NonZeroUsize = |text| text.parse::<NonZeroUsize>().map_err(|_| "must be a positive number"),
    }
}

parameters! {
    struct ForProject in Query {
        /// A project of a monorepo. Without it, the verdicts are those of the whole repository.
        #[param(value_type = Option<String>, example = "checkout", min_length = 1, max_length = 255)]
        project: Option<ProjectName> = |text| ProjectName::parse(text.trim()),
    }
}

fn request_number(text: &str) -> Result<RequestNumber, &'static str> {
    RequestNumber::parse(text).ok_or("must be a positive number without leading zeros")
}

/// The queue that the path names. Each tenant has queues of its own.
pub(super) struct NamedQueue {
    validation: Arc<Validation>,
    name: QueueName,
}

impl FromRequestParts<Mounted<Validation>> for NamedQueue {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, mounted: &Mounted<Validation>) -> Result<Self, ApiError> {
        let QueuePath { queue: name } = path(head)?;
        Ok(Self { validation: Arc::clone(&mounted.product), name })
    }
}

impl NamedQueue {
    fn find(&self, tenant: &TenantId) -> Result<&Arc<QueueHandle>, ApiError> {
        self.validation.queues.get(tenant, &self.name).ok_or_else(|| {
            let detail = format!("the configuration of this node has no queue {} for the tenant {tenant}", self.name);
            ApiError::new(Kind::NotFound, detail)
        })
    }
}

impl AttemptPath {
    const fn named(&self) -> NamedAttempt {
        NamedAttempt { request: self.request, index: self.attempt.get() - 1 }
    }
}

impl From<QueueError> for ApiError {
    fn from(error: QueueError) -> Self {
        let detail = error.to_string();
        match error {
            QueueError::Submit(error) => submit_error(error),
            QueueError::Ledger(error) => error.into(),
            QueueError::Log(error) => blob_error(error),
            QueueError::BranchNotFound(_) => Self::new(Kind::BranchNotFound, detail),
            QueueError::BuildsNothing => Self::new(Kind::OtherRunner, detail),
            QueueError::OutputMisplaced => invalid("output_offset", detail),
            QueueError::Source(_) | QueueError::StillFetching | QueueError::ForeignCommit { .. } => {
                Self::new(Kind::SourceUnavailable, detail).retry_after(SOURCE_RETRY)
            }
        }
    }
}

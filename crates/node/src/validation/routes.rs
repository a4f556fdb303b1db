//! The routes below `/validation/queues`: their paths, their shared steps, and the mapping of their errors.

mod commits;
mod queues;
mod requests;
mod workers;

use std::sync::Arc;
use std::time::Duration;

use http::Uri;
use http::request::Parts;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::validation::{QueueName, RequestNumber};
use plimsoll_wire::problem::Kind;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::error::QueueError;
use super::queue_handle::QueueHandle;
use super::queue_in_path::PREFIX;
use super::worker_protocol::AttemptPath;
use crate::app::App;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::name_in_path;
use crate::http::ledger::Reading;
use crate::http::tagged_reads::{PageParameters, ReadHeaders, tagged};

/// How long a client should wait for source control.
const SOURCE_RETRY: Duration = Duration::from_secs(2);

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(queues::list_queues))
        .routes(routes!(queues::get_queue, queues::put_queue))
        .routes(routes!(queues::post_ingest))
        .routes(routes!(requests::list_requests))
        .routes(routes!(requests::get_request))
        .routes(routes!(requests::get_log))
        .routes(routes!(commits::list_commits))
        .routes(routes!(commits::get_commit))
        .routes(routes!(commits::get_green))
        .routes(routes!(commits::get_why))
        .routes(routes!(workers::take_attempt))
        .routes(routes!(workers::renew_lease))
        .routes(routes!(workers::finish_attempt))
}

#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "it only describes the API")]
struct QueueParameter {
    /// The name of the queue.
    #[param(example = "monorepo/main", min_length = 1, max_length = 255)]
    queue: String,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "it only describes the API")]
struct AttemptParameters {
    /// The number of the request.
    #[param(minimum = 1)]
    request: u64,
    /// The number of the attempt.
    #[param(minimum = 1)]
    attempt: u64,
}

fn queue_in_path<'a>(app: &'a App, tenant: &TenantId, uri: &Uri) -> Result<&'a Arc<QueueHandle>, ApiError> {
    let name = name_in_path(uri, PREFIX, "queue", QueueName::parse)?;
    app.queues.get(tenant, &name).ok_or_else(|| {
        ApiError::new(
            Kind::NotFound,
            format!("the configuration of this node has no queue {name} for the tenant {tenant}"),
        )
    })
}

/// A segment of the path, with the queue at index 0.
fn segment(uri: &Uri, index: usize) -> &str {
    uri.path().strip_prefix(PREFIX).and_then(|rest| rest.split('/').nth(index)).unwrap_or_default()
}

fn request_in_path(uri: &Uri) -> Result<RequestNumber, ApiError> {
    RequestNumber::parse(segment(uri, 2))
        .ok_or_else(|| invalid("request", "must be a positive number without leading zeros"))
}

fn attempt_in_path(uri: &Uri) -> Result<AttemptPath, ApiError> {
    let index = segment(uri, 4).parse::<usize>().ok().and_then(|number| number.checked_sub(1));
    Ok(AttemptPath {
        request: request_in_path(uri)?,
        index: index.ok_or_else(|| invalid("attempt", "must be a positive number"))?,
    })
}

async fn begin_read<'a>(app: &'a App, head: &Parts) -> Result<(Reading<'a>, &'a QueueHandle), ApiError> {
    let reading = Reading::begin(app, &head.headers).await?;
    let queue = queue_in_path(app, &reading.tenant, &head.uri)?;
    Ok((reading, queue))
}

impl From<QueueError> for ApiError {
    fn from(error: QueueError) -> Self {
        let detail = error.to_string();
        match error {
            QueueError::Submit(error) => error.into(),
            QueueError::Ledger(error) => error.into(),
            QueueError::Log(error) => error.into(),
            QueueError::BranchNotFound(_) => Self::new(Kind::BranchNotFound, detail),
            QueueError::OutputMisplaced => invalid("output_offset", detail),
            QueueError::Source(_) | QueueError::StillFetching | QueueError::ForeignCommit { .. } => {
                Self::new(Kind::SourceUnavailable, detail).retry_after(SOURCE_RETRY)
            }
        }
    }
}

//! The requests of a queue, and the logs of their attempts.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, header};
use plimsoll_domain::ledger::validation::RequestNumber;
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;

use super::{AttemptPath, QueuePath, RequestPath};
use crate::app::App;
use crate::http::documented_problems::{OfLedgerRead, OfTaggedRead};
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, Query};
use crate::http::ledger::Reading;
use crate::http::page::{self, List, Paging};
use crate::http::response::CACHE_CONTROL;
use crate::http::tagged_reads::TaggedReading;
use crate::validation::{logs, views};

/// List the requests of a queue
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests",
    params(QueuePath, Paging, TaggedReading),
    responses((status = 200, description = "A page of the list, newest first.", body = v1::ValidationRequestPage), OfTaggedRead),
)]
pub(super) async fn list_requests(
    app: App,
    reading: TaggedReading,
    path: QueuePath,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let before = paging.after(List::Requests, RequestNumber::parse)?.unwrap_or(RequestNumber::new(u64::MAX));
    let name = &queue.settings.name;
    let limit = paging.limit();
    let found = reading.ledger.ledger().requests_before(&reading.tenant, name, before).take(limit + 1);
    let found = found.collect::<Result<Vec<_>, _>>()?;
    let next = (found.len() > limit).then(|| page::encode(List::Requests, &found[limit - 1].number.to_string()));
    let items = found.iter().take(limit).map(|request| views::request(name, request)).collect();
    reading.tagged(&v1::ValidationRequestPage { items, next })
}

/// Read a request
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests/{request}",
    params(QueuePath, RequestPath, TaggedReading),
    responses((status = 200, description = "The request.", body = v1::ValidationRequest), OfTaggedRead),
)]
pub(super) async fn get_request(
    app: App,
    reading: TaggedReading,
    path: QueuePath,
    RequestPath { request: number }: RequestPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let request = queue.read(|state| state.request(number)).await?.ok_or_else(|| reading.not_found("request"))?;
    reading.tagged(&views::request(&queue.settings.name, &request))
}

/// Read the log of an attempt
///
/// The last MiB of the build's output, which is kept for 30 days. While a worker builds, this is the output so far, and needs a quorum.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/log",
    params(QueuePath, AttemptPath),
    responses((status = 200, description = "The output.", body = String, content_type = "text/plain"), OfLedgerRead),
)]
pub(super) async fn get_log(
    app: App,
    reading: Reading,
    path: QueuePath,
    attempt: AttemptPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let attempt = attempt.named().read(queue).await?.ok_or_else(|| reading.not_found("attempt"))?;
    let Some(log) = logs::read(queue, &attempt).await? else {
        let detail =
            "the attempt has no log: the build had no output, or its log was not stored, has expired or was deleted";
        return Err(reading.aged(ApiError::new(Kind::NotFound, detail)));
    };
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(logs::MEDIA_TYPE)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CACHE_CONTROL, CACHE_CONTROL),
    ];
    Ok((headers, log).into_response())
}

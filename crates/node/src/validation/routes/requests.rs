//! The requests of a queue, and the logs of their attempts.

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderValue, header};
use plimsoll_domain::ledger::validation::RequestNumber;
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;

use super::{
    AttemptParameters, PageParameters, QueueParameter, ReadHeaders, attempt_in_path, begin_read, request_in_path,
    tagged,
};
use crate::app::App;
use crate::http::error::ApiError;
use crate::http::extract::Query;
use crate::http::page::{self, List};
use crate::http::problems::OfLedgerRead;
use crate::http::response::CACHE_CONTROL;
use crate::validation::{logs, views};

/// List the requests of a queue
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests",
    tag = "validation",
    params(QueueParameter, PageParameters, ReadHeaders),
    responses(
        (status = 200, description = "A page of the list, newest first.", body = v1::ValidationRequestPage),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn list_requests(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    let query = Query::parse(&head.uri, &["limit", "page"])?;
    let before = page::page(&query, List::Requests, RequestNumber::parse)?.unwrap_or(RequestNumber::new(u64::MAX));
    let (name, limit) = (&queue.settings.name, page::limit(&query)?);
    let found = reading.ledger.ledger().requests_before(&reading.tenant, name, before).take(limit + 1);
    let found = found.collect::<Result<Vec<_>, _>>()?;
    let next = (found.len() > limit).then(|| page::encode(List::Requests, &found[limit - 1].number.to_string()));
    let items = found.iter().take(limit).map(|request| views::request(name, request)).collect();
    tagged(&reading, &head, &v1::ValidationRequestPage { items, next })
}

/// Read a request
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests/{request}",
    tag = "validation",
    params(QueueParameter, ("request" = u64, Path, minimum = 1, description = "The number of the request."), ReadHeaders),
    responses(
        (status = 200, description = "The request.", body = v1::ValidationRequest),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn get_request(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    Query::none(&head.uri)?;
    let number = request_in_path(&head.uri)?;
    let request = queue.read(|state| state.request(number)).await?.ok_or_else(|| reading.not_found("request"))?;
    tagged(&reading, &head, &views::request(&queue.settings.name, &request))
}

/// Read the log of an attempt
///
/// The last MiB of the build's output, which is kept for 30 days. While a worker builds, this is the output so far, and needs a quorum.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/log",
    tag = "validation",
    params(QueueParameter, AttemptParameters),
    responses((status = 200, description = "The output.", body = String, content_type = "text/plain"), OfLedgerRead),
)]
pub(super) async fn get_log(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    Query::none(&head.uri)?;
    let attempt = attempt_in_path(&head.uri)?.read(queue).await?.ok_or_else(|| reading.not_found("attempt"))?;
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

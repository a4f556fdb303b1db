//! The requests of a queue, and the logs of their attempts.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, header};
use plimsoll_ledger_domain::validation::{Colour, ProjectName, RequestNumber};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, Query};
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::http::response::CACHE_CONTROL;
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;

use super::{AttemptPath, NamedQueue, QueuePath, RequestPath};
use crate::ledger::documented_problems::{OfLedgerRead, OfTaggedRead};
use crate::ledger::requests::Reading;
use crate::ledger::tagged_reads::TaggedReading;
use crate::validation::project_list::Selection;
use crate::validation::{logs, views};

const PROJECTS_LIST: List = List::with_letter(b'j');
const REQUESTS_LIST: List = List::with_letter(b'v');

/// List the requests of a queue
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests",
    params(QueuePath, Paging, TaggedReading),
    responses((status = 200, description = "A page of the list, newest first.", body = v1::ValidationRequestPage), OfTaggedRead),
)]
pub(super) async fn list_requests(
    reading: TaggedReading,
    named: NamedQueue,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let before = paging.after(REQUESTS_LIST, RequestNumber::parse)?.unwrap_or(RequestNumber::new(u64::MAX));
    let name = &queue.settings.name;
    let limit = paging.limit();
    let found = reading.ledger.ledger().requests_before(&reading.tenant, name, before).take(limit + 1);
    let found = found.collect::<Result<Vec<_>, _>>()?;
    let next = (found.len() > limit).then(|| page::encode(REQUESTS_LIST, &found[limit - 1].number.to_string()));
    let shown = || found.iter().take(limit);
    let items = if reading.ledger.ledger().has_results(&reading.tenant, name)? {
        queue.read(|state| shown().map(|request| views::request(state, request)).collect()).await?
    } else {
        shown().map(|request| views::request_with(name, request, None)).collect()
    };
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
    reading: TaggedReading,
    named: NamedQueue,
    RequestPath { request: number }: RequestPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let request = queue.read(|state| state.request(number)).await?.ok_or_else(|| reading.not_found("request"))?;
    reading.tagged(&queue.read(|state| views::request(state, &request)).await?)
}

parameters! {
    pub(super) struct OfColour in Query {
        /// Only the projects that are `green`, or only those that are `red`.
        #[param(value_type = Option<String>, pattern = "^(green|red)$")]
        colour: Option<Colour> = |text| Colour::parse(text).ok_or("must be green or red"),
    }
}

/// List the verdicts of a request for its projects
///
/// Of all projects that any results of the queue have listed, those that have a verdict here: their own, or that of the base.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/requests/{request}/projects",
    params(QueuePath, RequestPath, OfColour, Paging, TaggedReading),
    responses((status = 200, description = "A page of the list, by name.", body = v1::ProjectVerdictPage), OfTaggedRead),
)]
pub(super) async fn list_projects(
    reading: TaggedReading,
    named: NamedQueue,
    RequestPath { request: number }: RequestPath,
    Query((OfColour { colour }, paging)): Query<(OfColour, Paging)>,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let after = paging.after(PROJECTS_LIST, |name| ProjectName::parse(name).ok())?;
    let selection = Selection { named: Vec::new(), colour, after, limit: paging.limit() };
    let request = queue.read(|state| state.request(number)).await?.ok_or_else(|| reading.not_found("request"))?;
    let (items, last) = queue.read_with_index(|state, index| selection.page(queue, state, index, &request)).await?;
    reading.tagged(&v1::ProjectVerdictPage { items, next: last.map(|last| page::encode(PROJECTS_LIST, &last)) })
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
    reading: Reading,
    named: NamedQueue,
    attempt: AttemptPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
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

//! Lists, reads, pauses and ingests queues.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use plimsoll_ledger_domain::validation::{Action, QueueName};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, Query};
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::http::response::json;
use plimsoll_server::problems;

use super::{ForProject, NamedQueue, QueuePath};
use crate::ledger::documented_problems::OfTaggedRead;
use crate::ledger::requests::{AdminWriting, Writing};
use crate::ledger::tagged_reads::TaggedReading;
use crate::validation::error::QueueError;
use crate::validation::ingest::{Ingest, ingest};
use crate::validation::state::Validation;
use crate::validation::views;

const QUEUES_LIST: List = List::with_letter(b'q');

problems! {
    OfQueueWrite with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, KeyReused, ProductUnavailable;
    OfIngest with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, KeyReused, CannotForce,
        BranchNotFound, SourceUnavailable, OtherRunner, ProductUnavailable;
}

/// List the queues
#[utoipa::path(
    get,
    path = "/validation/queues",
    params(Paging, TaggedReading),
    responses((status = 200, description = "A page of the list.", body = v1::ValidationQueuePage), OfTaggedRead),
)]
pub(super) async fn list_queues(
    State(validation): State<Arc<Validation>>,
    reading: TaggedReading,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let limit = paging.limit();
    let after = paging.after(QUEUES_LIST, |name| QueueName::parse(name).ok())?;
    let queues: Vec<_> = validation
        .queues
        .of(&reading.tenant)
        .filter(|queue| after.as_ref().is_none_or(|after| queue.settings.name > *after))
        .collect();
    let mut items = Vec::new();
    for queue in queues.iter().take(limit) {
        items.push(queue.read_verdicts(None, views::queue).await?);
    }
    let next = items.last().filter(|_| queues.len() > limit).map(|last| page::encode(QUEUES_LIST, &last.name));
    reading.tagged(&v1::ValidationQueuePage { items, next })
}

/// Read a queue
///
/// Its last green commit, how far the head is ahead of that, and the requests that build or wait.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}",
    params(QueuePath, ForProject, TaggedReading),
    responses((status = 200, description = "The queue.", body = v1::ValidationQueue), OfTaggedRead),
)]
pub(super) async fn get_queue(
    reading: TaggedReading,
    named: NamedQueue,
    Query(ForProject { project }): Query<ForProject>,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    reading.tagged(&queue.read_verdicts(project.as_ref(), views::queue).await?)
}

/// Pause or resume a queue
///
/// A paused queue still ingests heads, and gives none of them a slot. This needs the scope `admin`.
#[utoipa::path(
    put,
    path = "/validation/queues/{queue}",
    params(
        QueuePath,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request for 7 days: a repeated request, at any node, changes nothing."),
    ),
    request_body = v1::PutQueue,
    responses((status = 200, description = "The queue.", body = v1::ValidationQueue), OfQueueWrite),
)]
pub(super) async fn put_queue(
    AdminWriting(mut writing): AdminWriting,
    named: NamedQueue,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let queue = named.find(&writing.tenant)?;
    let put: v1::PutQueue = writing.receive_json(request).await?;
    queue.create().await?;
    writing.submit(queue.command(Action::Pause(put.paused))).await?;
    Ok(json(&queue.read_verdicts(None, views::queue).await?))
}

/// Ingest the head of the branch
///
/// The same head has the same request, at any node and however often it is ingested. The body may be left out.
#[utoipa::path(
    post,
    path = "/validation/queues/{queue}/ingest",
    params(
        QueuePath,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request for 7 days: a repeated request, at any node, changes nothing."),
    ),
    request_body = v1::PostIngest,
    responses((status = 200, description = "The request of the head.", body = v1::Ingested), OfIngest),
)]
pub(super) async fn post_ingest(
    mut writing: Writing,
    named: NamedQueue,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let queue = named.find(&writing.tenant)?;
    let v1::PostIngest { force_full } = writing.receive_optional_json(request).await?;
    let ingested =
        match ingest(queue, Ingest { actor: writing.actor.clone(), id: writing.id.clone(), force_full }).await {
            Err(QueueError::Submit(error)) => return Err(writing.api_error(error)),
            ingested => ingested?,
        };
    let id = ingested.number.id(&queue.settings.name);
    Ok(json(&v1::Ingested { id, number: ingested.number.number(), commit: ingested.commit.to_string() }))
}

//! A node whose disk is full proxies its clients' writes to the ledger to another member, and returns that member's response.
//!
//! Its own replica lacks those writes. So from the first proxied write on, it refuses reads of the ledger, until it has caught up.

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::{HeaderMap, Request, header};
use plimsoll_cluster::consensus::Unanswered;
use plimsoll_cluster::members::proxy::BODY_BYTES_MAX;
use plimsoll_storage::ledger::LedgerDisk;

use super::access::Scope;
use super::error::ApiError;
use super::extract::read_up_to;
use super::response::NODE;
use crate::http::app::App;

/// Whether this node cannot store a write to the ledger, and another member may.
pub(crate) fn is_needed(app: &App) -> bool {
    if app.runs_only_projections {
        return false;
    }
    app.cluster.as_ref().is_some_and(|cluster| !LedgerDisk::has_room_on(&app.free_bytes) && cluster.size() > 1)
}

pub(crate) async fn proxy_request(app: App, request: Request<Body>) -> Result<Response, ApiError> {
    let cluster = app.cluster.as_ref().ok_or_else(ApiError::no_quorum)?;
    let (head, body) = request.into_parts();
    // The other member checks the scope that the route needs. This check keeps strangers from filling the memory.
    let may_write = |scope| app.access.identify(&head.headers, scope);
    let (tenant, _) = may_write(Scope::Write).or_else(|refusal| may_write(Scope::Admin).map_err(|_| refusal))?;
    let body = read_up_to(BODY_BYTES_MAX, app.requests.body_memory.of_tenant(&tenant), &head.headers, body).await?;
    let _permit = app.requests.limits.ledger_writes.acquire_for(&tenant)?;
    let mut request = Request::<Bytes>::new(body);
    (*request.method_mut(), *request.uri_mut()) = (head.method, head.uri);
    *request.headers_mut() = without_first_hop(head.headers);
    let _marked = app.behind_mark.set().await.map_err(|_| ApiError::ledger_disk_is_full())?;
    match cluster.proxy_request(request).await {
        Ok(response) => {
            if response.status().is_success()
                && let Some(ledger) = &app.ledger
            {
                ledger.note_write_elsewhere();
            }
            let (head, body) = response.into_parts();
            Ok((head.status, head.headers, Body::from(body)).into_response())
        }
        Err(Unanswered::NotHeard) => Err(ApiError::no_quorum()),
        Err(Unanswered::Unknown) => Err(ApiError::outcome_unknown()),
    }
}

/// Removes the headers that were meant for this node. HTTP/2 leaves out those of the connection by itself.
fn without_first_hop(mut headers: HeaderMap) -> HeaderMap {
    for name in [header::HOST, header::EXPECT, header::CONTENT_LENGTH, NODE] {
        headers.remove(name);
    }
    headers
}

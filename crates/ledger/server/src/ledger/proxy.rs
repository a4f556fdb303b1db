//! A node whose disk is full proxies its clients' writes to the ledger to another member, and returns that member's response.
//!
//! Its own replica lacks those writes. So from the first proxied write on, it refuses reads of the ledger, until it has caught up.

use std::sync::Arc;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::{HeaderMap, Request, header};
use plimsoll_cluster::members::proxy::{BODY_BYTES_MAX, Unanswered};
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_server::http::access::Scope;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::read_up_to;
use plimsoll_server::http::response::NODE;

use super::behind_mark::BehindMark;
use super::errors::{ledger_disk_is_full, no_quorum, outcome_unknown};

pub(super) async fn proxy_request(
    app: App,
    ledger: Option<Consensus>,
    behind_mark: Arc<BehindMark>,
    request: Request<Body>,
) -> Result<Response, ApiError> {
    let cluster = app.cluster.as_ref().ok_or_else(no_quorum)?;
    let (head, body) = request.into_parts();
    // The other member checks the scope that the route needs. This check keeps strangers from filling the memory.
    let may_write = |scope| app.access.identify(&head.headers, scope);
    let (tenant, _) = may_write(Scope::Write).or_else(|refusal| may_write(Scope::Admin).map_err(|_| refusal))?;
    let body = read_up_to(BODY_BYTES_MAX, app.requests.body_memory.of_tenant(&tenant), &head.headers, body).await?;
    let _permit = app.requests.limits.ledger_writes.acquire_for(&tenant)?;
    let mut request = Request::<Bytes>::new(body);
    (*request.method_mut(), *request.uri_mut()) = (head.method, head.uri);
    *request.headers_mut() = without_first_hop(head.headers);
    let _marked = behind_mark.set().await.map_err(|_| ledger_disk_is_full())?;
    match cluster.proxy_request(request).await {
        Ok(response) => {
            if response.status().is_success()
                && let Some(ledger) = &ledger
            {
                ledger.note_write_elsewhere();
            }
            let (head, body) = response.into_parts();
            Ok((head.status, head.headers, Body::from(body)).into_response())
        }
        Err(Unanswered::NotHeard) => Err(no_quorum()),
        Err(Unanswered::Unknown) => Err(outcome_unknown()),
    }
}

/// Removes the headers that were meant for this node. HTTP/2 leaves out those of the connection by itself.
fn without_first_hop(mut headers: HeaderMap) -> HeaderMap {
    for name in [header::HOST, header::EXPECT, header::CONTENT_LENGTH, NODE] {
        headers.remove(name);
    }
    headers
}

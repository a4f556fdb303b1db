//! Proxies a client's request to another member, which answers it as if the client had asked there.
//!
//! A node with a full disk needs this for writes to the ledger: it cannot apply their events, so it could not make their responses. The
//! request travels as it is, with its token, below a prefix on the peer port. This module looks only at `Prefer`, which marks a long poll.

use std::time::Duration;

use bytes::Bytes;
use http::uri::PathAndQuery;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use plimsoll_domain::id::NodeId;
use thiserror::Error;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::context::Context;
use crate::context::proxy::LinkPool;
pub use crate::context::proxy::ProxiedRequest;
use crate::net::link::{Body, Link, whole};

/// The most bytes of a request or of its response. The results of a build, the largest request, have up to 17 MiB.
pub const BODY_BYTES_MAX: usize = 20 << 20;

/// Why a request to another member has no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Unanswered {
    /// The request was certainly not delivered.
    #[error("the node cannot be reached")]
    NotHeard,
    /// The request may have been delivered.
    #[error("the node has not answered")]
    Unknown,
}

const PREFIX: &str = "/peer/api";

/// Longer than a worker's long poll.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(120);

/// The status of a member that does not take the request. The API has no such response to a request without `Plimsoll-Node`.
const DECLINED: StatusCode = StatusCode::MISDIRECTED_REQUEST;

/// The status of a member that stopped before it had answered. The API never has it.
const ABANDONED: StatusCode = StatusCode::RESET_CONTENT;

/// Proxies a request to the first member that takes it, beginning in this region.
pub(crate) async fn proxy_request(context: &Context, request: Request<Bytes>) -> Result<Response<Bytes>, Unanswered> {
    let state = &context.proxy;
    let pool = if request.headers().contains_key("prefer") { &state.pool_for_long_polls } else { &state.pool };
    for (node, address) in candidates(context) {
        let Some(link) = link_to(context, pool, node, &address).await else { continue };
        let response = timeout(ANSWER_TIME_MAX, send(&link, request.clone())).await.ok().flatten();
        let response = response.filter(|response| response.status() != ABANDONED).ok_or(Unanswered::Unknown)?;
        if response.status() != DECLINED {
            return Ok(response);
        }
    }
    Err(Unanswered::NotHeard)
}

fn candidates(context: &Context) -> Vec<(NodeId, String)> {
    context.roster.view(|peers| {
        let connected = peers.values().filter(|peer| peer.link.is_some());
        let mut members: Vec<_> = connected.map(|peer| &peer.entry.member).collect();
        members.sort_by_key(|member| member.region != context.roster.here().region);
        members.into_iter().map(|member| (member.node, member.peer.clone())).collect()
    })
}

async fn link_to(context: &Context, pool: &LinkPool, node: NodeId, address: &str) -> Option<Link> {
    if let Some(link) = pool.lock().get(&node).cloned().filter(Link::is_open) {
        return Some(link);
    }
    let link = context.connect(node, address, true).await.ok()?;
    pool.lock().insert(node, link.clone());
    Some(link)
}

async fn send(link: &Link, request: Request<Bytes>) -> Option<Response<Bytes>> {
    let (mut head, body) = request.into_parts();
    head.uri = format!("http://peer{PREFIX}{}", head.uri.path_and_query()?).parse().ok()?;
    let (head, body) = link.exchange(Request::from_parts(head, whole(body.into()))).await.ok()?.into_parts();
    Some(Response::from_parts(head, collect(body).await?))
}

async fn collect(body: Incoming) -> Option<Bytes> {
    Some(Limited::new(body, BODY_BYTES_MAX).collect().await.ok()?.to_bytes())
}

pub(crate) fn is_proxied(request: &Request<Incoming>) -> bool {
    request.uri().path().starts_with(PREFIX)
}

/// Answers a request that another member has proxied, with this node's API.
pub(crate) async fn answer(context: &Context, request: Request<Incoming>) -> Response<Body> {
    let taking = async {
        let (mut head, body) = request.into_parts();
        head.uri = head.uri.path_and_query().map(PathAndQuery::as_str)?.strip_prefix(PREFIX)?.parse().ok()?;
        let request = Request::from_parts(head, collect(body).await?);
        let (reply, response) = oneshot::channel();
        context.proxy.taker.get()?.send(ProxiedRequest { request, reply }).await.ok()?;
        response.await.unwrap_or_else(|_| Some(empty(ABANDONED)))
    };
    taking.await.unwrap_or_else(|| empty(DECLINED)).map(|body| whole(body.into()))
}

fn empty(status: StatusCode) -> Response<Bytes> {
    let mut response = Response::default();
    *response.status_mut() = status;
    response
}

//! The server's side of the `hello` handshake, and of reverse tunnels.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use plimsoll_domain::id::{ClusterId, NodeId};
use plimsoll_wire::peer::v1::{Hello, HelloRefusal, Welcome, decode_hello, encode_welcome};
use tokio::sync::SetOnce;

use crate::context::Context;
use crate::members::cluster_id::{self, Claim};
use crate::members::{admission, removals, seed_survey};
use crate::net::link::{Body, OUTVOTED_HEADER, RefusedByUs, whole};
use crate::net::request::{Refused, frame_of};
use crate::net::transport::Tunnel;

/// The state of one incoming connection.
pub(super) struct Caller {
    context: Arc<Context>,
    /// The caller's id and generation, once it is admitted.
    pub(super) identity: SetOnce<(NodeId, u64)>,
    /// Whether its hello was answered with a welcome.
    pub(super) is_welcome: AtomicBool,
}

impl Caller {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, identity: SetOnce::new(), is_welcome: AtomicBool::default() }
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        if let Some((node, ..)) = self.identity.get() {
            self.context.roster.update_and_notify(*node, |peer| {
                peer.incoming_connections = peer.incoming_connections.saturating_sub(1);
            });
        }
    }
}

pub(super) async fn hello(context: &Context, caller: &Caller, request: Request<Incoming>) -> Result<Body, Refused> {
    let claim = cluster_id::claim_in(request.headers());
    let has_outvoted = request.headers().contains_key(OUTVOTED_HEADER);
    let hello = decode_hello(&frame_of(request.into_body()).await?)?;
    if admission::is_survey(&hello, claim) {
        return Ok(whole(encode_welcome(&Welcome::Refused(admission::other_cluster(context)))));
    }
    if seed_survey::objection(context).await.is_some() {
        return Err(Refused::Status(StatusCode::SERVICE_UNAVAILABLE));
    }
    let admitted = admit(context, &hello, claim).await;
    if has_outvoted && admitted == Err(HelloRefusal::Gone) {
        context.refusals.outvoters.record(&hello.member.peer);
    }
    // No refusal fits, and `Gone` would be one more removal.
    if admitted.is_ok() && removals::check(context, &hello).is_err() {
        return Err(Refused::Status(StatusCode::SERVICE_UNAVAILABLE));
    }
    let welcome = match admitted {
        Err(refusal) => {
            if refusal == HelloRefusal::Yourself {
                tracing::debug!("this node has called itself");
            } else {
                context.counters.callers_refused.add(1);
                let peer = hello.member.node;
                let address = &hello.member.peer;
                tracing::warn!(%peer, address, "refused a connection of another node: {}", RefusedByUs(&refusal));
            }
            Welcome::Refused(refusal)
        }
        // The caller may have seeds in two clusters. It is admitted only when it says hello again with this cluster's id.
        Ok((version, id)) if claim.is_some_and(|claim| claim.id != id) => {
            caller.is_welcome.store(true, Ordering::Relaxed);
            Welcome::Welcome { version, hello: Box::new(context.hello()) }
        }
        Ok((version, _)) => {
            caller.is_welcome.store(true, Ordering::Relaxed);
            let node = hello.member.node;
            let generation = hello.member.generation;
            // Of two concurrent handshakes on one connection, the first counts.
            let is_first = caller.identity.set((node, generation)).is_ok();
            admission::record_peer(context, hello);
            if is_first {
                context.roster.update(node, |peer| peer.incoming_connections += 1);
            }
            context.roster.notify();
            Welcome::Welcome { version, hello: Box::new(context.hello()) }
        }
    };
    Ok(whole(encode_welcome(&welcome)))
}

/// The server's side of admission. Returns the protocol version and the cluster id.
async fn admit(context: &Context, hello: &Hello, claim: Option<Claim>) -> Result<(u16, ClusterId), HelloRefusal> {
    let version = admission::admit(context, hello).await?;
    let claim = claim.ok_or_else(|| admission::other_cluster(context))?;
    let id = admission::agree_on_cluster(context, hello, claim)?;
    admission::make_room(context, hello.member.node)?;
    Ok((version, id))
}

/// Accepts a reverse tunnel, unless this node has a connection to the caller.
pub(super) fn accept_tunnel(context: &Arc<Context>, caller: &Caller, request: Request<Incoming>) -> Response<Body> {
    let mut response = Response::new(whole(Vec::new()));
    match caller.identity.get() {
        Some((node, ..)) if context.roster.peer(*node, |peer| peer.link.is_none()) == Some(true) => {
            tokio::spawn(take_tunnel(Arc::clone(context), *node, hyper::upgrade::on(request)));
        }
        Some(_) => *response.status_mut() = StatusCode::CONFLICT,
        None => *response.status_mut() = StatusCode::FORBIDDEN,
    }
    response
}

/// Hands a tunnel to `reconnecting` once it is established.
async fn take_tunnel(context: Arc<Context>, node: NodeId, stream: OnUpgrade) {
    match stream.await {
        Ok(stream) => {
            context.roster.update_and_notify(node, |peer| peer.tunnel = Some(Tunnel(Box::new(TokioIo::new(stream)))));
        }
        Err(error) => tracing::debug!(peer = %node, %error, "a member has closed a shared connection"),
    }
}

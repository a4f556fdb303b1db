//! Reverse tunnels, for a member that others cannot call.
//!
//! Such a member is behind a NAT, or advertises a wrong address. It reaches its peers, but only the side that made a connection
//! sends requests, so none of them could follow its feed. If a peer does not call back, this node opens an HTTP/2 `CONNECT` stream
//! to it. The peer uses the stream like a connection of its own, beginning with the handshake.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::NodeId;
use tokio::time::{Instant, sleep};

use crate::context::Context;
use crate::members::roster::Peer;
use crate::net::link::Link;
use crate::server;

/// How long a peer has to call back.
const CALLS_BACK_WITHIN: Duration = Duration::from_secs(1);

/// The exponential back-off after a tunnel was refused, or closed early.
const BACK_OFF: BackOff = BackOff::new(Duration::from_secs(1), Duration::from_secs(60));

/// A tunnel that lasted this long resets the back-off.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// Offers and serves a tunnel whenever the peer has no connection to this node.
pub(crate) async fn offer_tunnels(context: &Arc<Context>, link: &Link, node: NodeId) -> Infallible {
    let mut back_off = BACK_OFF;
    loop {
        wait_for_missing_call(context, node).await;
        let opened = Instant::now();
        match link.open_tunnel().await {
            Ok(stream) => {
                server::serve_stream(Arc::clone(context), stream, || report_use(context, node)).await;
                context.roster.update(node, |peer| peer.tunnel_reason = None);
            }
            Err(error) => {
                tracing::debug!(peer = %node, %error, "a member refused to share a connection that this node made");
            }
        }
        if opened.elapsed() >= STABLE_AFTER {
            back_off.reset();
        } else {
            back_off.failed();
        }
        sleep(back_off.next_pause()).await;
    }
}

/// The peer uses a tunnel only after it has failed to connect. Until then it may just be slow.
fn report_use(context: &Context, node: NodeId) {
    let address = &context.roster.here().peer;
    tracing::warn!(
        peer = %node, address,
        "a member cannot reach this node at the advertised address: it shares a connection that this node made"
    );
    let trouble = format!("it cannot reach this node at {address}: it shares a connection that this node made");
    context.roster.update(node, |peer| peer.tunnel_reason = Some(trouble));
}

/// Returns once the peer has no connection to this node, although it has had the time to make one.
async fn wait_for_missing_call(context: &Context, node: NodeId) {
    let is_missing = || context.roster.peer(node, Peer::calls) == Some(false);
    let mut roster = context.roster.watch();
    loop {
        if is_missing() {
            sleep(CALLS_BACK_WITHIN).await;
            if is_missing() {
                return;
            }
        }
        // The roster outlives this call, so the channel cannot close.
        drop(roster.changed().await);
    }
}

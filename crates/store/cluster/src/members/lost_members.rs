//! Declares a member down once no node is connected to it any more.
//!
//! Each node has a connection to each member, so it notices a death within seconds. But it cannot tell that from a broken link. So it asks
//! the other members whether they are still connected. While one of them does not answer, the verdict is left to SWIM.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::{decode_nodes, encode_nodes};
use tokio::time::sleep;

use crate::context::Context;
use crate::members::failure_detector::input::Input;
use crate::members::roster::{Liveness, Peer};
use crate::net::endpoint::Endpoint;

/// By then all nodes have given up their connections, even to a machine that has lost its power.
const UNHEARD_MIN: Duration = Duration::from_secs(25);

/// A node that wakes from a suspend has heard from no member for long. It gets this time to connect again.
const DISCONNECTED_MIN: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after the members were asked.
const PAUSE: Duration = Duration::from_secs(3);

const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);

pub(crate) async fn run(context: Arc<Context>) {
    loop {
        context.clock.ticker().tick(POLL_INTERVAL).await;
        let lost = lost(&context);
        if lost.is_empty() {
            continue;
        }
        if let Some(connected) = connected_elsewhere(&context, &lost).await {
            // A member may have come back while the others were asked.
            for node in self::lost(&context) {
                if lost.contains(&node) && !connected.contains(&node) {
                    // The failure detector runs for as long as this task does.
                    drop(context.failure_detector.send(Input::Lost(node)).await);
                }
            }
        }
        sleep(PAUSE).await;
    }
}

fn is_disconnected(peer: &Peer) -> bool {
    peer.link.is_none() && peer.disconnected_at.elapsed() >= DISCONNECTED_MIN
}

/// The members that this node has lost, and that are not down yet.
fn lost(context: &Context) -> Vec<NodeId> {
    let is_lost = |peer: &Peer| {
        is_disconnected(peer) && peer.liveness != Liveness::Down && context.unheard_for(peer) >= UNHEARD_MIN
    };
    context.roster.view(|peers| {
        peers.iter().filter(|(_, peer)| !peer.entry.gone && is_lost(peer)).map(|(node, _)| *node).collect()
    })
}

/// Those of the nodes to which another member is connected. `None` if a member that may know cannot tell.
async fn connected_elsewhere(context: &Context, nodes: &[NodeId]) -> Option<BTreeSet<NodeId>> {
    let is_reconnecting = |peer: &Peer| !peer.entry.gone && peer.link.is_none() && !is_disconnected(peer);
    if context.roster.view(|peers| peers.values().any(is_reconnecting)) {
        return None;
    }
    let links = context.roster.links();
    let frame = encode_nodes(nodes);
    let requests =
        links.iter().map(|(_, link)| link.ask_for(Endpoint::Connected, frame.clone(), ANSWER_TIME_MAX, decode_nodes));
    let answers = try_join_all(requests).await.ok()?;
    Some(answers.into_iter().flatten().collect())
}

//! Fills a new node from one peer, so that each fact is transferred once.
//!
//! The feeds of a region overlap, and following all of them from their beginnings would fetch most facts several times. So a new node
//! first reads the whole log of one peer, if possible a neighbour. It then runs anti-entropy with each other peer, and follows that peer's
//! feed only from its present end.
//!
//! This only saves traffic. After any failure the feed is followed from the stored watermark, as usual.

use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_storage::projection::Delivery;
use plimsoll_wire::peer::v1::{Tip, Wanted};
use tokio::time::sleep;

use crate::context::Context;
use crate::members::roster::{Peer, Watermark};
use crate::net::link::Link;
use crate::projection::anti_entropy::{RunError, ask_tip, fetch_to_tip};
use crate::projection::feed_in::follow;
use crate::projection::second_copy::has_neighbour;

/// How long a peer in another region lets the neighbours go first. They are near, so they connect within this time.
const NEIGHBOUR_HEAD_START: Duration = Duration::from_secs(1);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Fetches all that a peer has now, unless this node has been ready before.
pub(super) async fn run(context: &Context, link: &Link, node: NodeId) {
    if context.lifecycle.has_joined() {
        return;
    }
    let _pending = context.first_copy.begin();
    if let Err(error) = copy(context, link, node).await {
        tracing::debug!(peer = %node, %error, "cannot skip the part of a feed that is here already");
    }
}

async fn copy(context: &Context, link: &Link, node: NodeId) -> Result<(), RunError> {
    let tip = ask_tip(link).await?;
    if tip.facts.count == 0 {
        return Ok(());
    }
    if context.roster.is_remote(node) && has_neighbour(context) {
        sleep(NEIGHBOUR_HEAD_START).await;
    }
    let turn = context.first_copy.turn.lock().await;
    let own_facts = context.projections.fingerprint()?.count;
    // A copy that was interrupted has left a watermark, at which the feed resumes.
    let can_resume = context.projections.watermark(node)?.is_some();
    if own_facts >= tip.facts.count {
        // Little is left to fetch, so the other peers need not wait.
        drop(turn);
    } else if own_facts <= tip.facts.count / 2 || can_resume {
        read_log(context, link, node, tip).await;
        return Ok(());
    }
    let watermark @ Watermark { incarnation, sequence } = fetch_to_tip(context, link).await?;
    let skipped = Delivery { peer: node, incarnation, after: 0, facts: Vec::new(), up_to: sequence };
    for outcome in context.projections.receive(skipped).await? {
        outcome?;
    }
    context.roster.update(node, |peer| peer.watermark = watermark);
    Ok(())
}

/// Follows a feed without a filter, until it has reached the tip or has failed.
async fn read_log(context: &Context, link: &Link, node: NodeId, tip: Tip) {
    let is_behind = |peer: &Peer| peer.watermark.sequence < tip.sequence;
    let reached = async {
        while context.roster.peer(node, is_behind) == Some(true) {
            sleep(POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        () = reached => {}
        end = follow(context, link, node, Wanted::AllBut(Vec::new())) => {
            tracing::debug!(peer = %node, %end, "the first copy of a peer's data was interrupted");
        }
    }
}

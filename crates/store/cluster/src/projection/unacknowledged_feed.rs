//! Raises an alarm if no member replicates this node's writes.
//!
//! The causes vary: an unreachable address, a clock that is ahead, full disks at all peers. In each case new writes exist on one
//! disk only. So this watches the effect, which is a feed without acknowledgements.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::NodeId;
use tokio::time::Instant;

use crate::context::Context;
use crate::members::roster::Peer;
use crate::projection::second_copy;

/// The alarm is raised after this many heartbeat intervals.
const HEARTBEATS_MISSED_MAX: u32 = 3;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn run(context: Arc<Context>) {
    let time_max = context.options.pulse * HEARTBEATS_MISSED_MAX;
    // Some member has to acknowledge this sequence, which was durable at that time.
    let mut sequence = 0;
    let mut since = Instant::now();
    let mut acknowledged = BTreeMap::new();
    loop {
        context.clock.ticker().tick(POLL_INTERVAL).await;
        // This notices the end of a time without a second copy, so that the next one is measured from its own beginning.
        second_copy::alone_for(&context);
        let now: BTreeMap<NodeId, u64> = context.roster.view(|peers| {
            let follows = |(_, peer): &(&NodeId, &Peer)| !peer.entry.gone && peer.outgoing_feeds > 0;
            peers.iter().filter(follows).map(|(node, peer)| (*node, peer.confirmations.acknowledged())).collect()
        });
        // A member that is still catching up counts as long as it makes progress.
        let is_replicated = now.iter().any(|(node, up_to)| *up_to >= sequence || acknowledged.get(node) < Some(up_to));
        acknowledged = now;
        let is_alone = context.roster.size() == 1;
        let has_handed_over = context.lifecycle.has_left() && context.lifecycle.is_leaving();
        let before = *context.acks.missing_since.lock();
        if is_alone || is_replicated || has_handed_over {
            (sequence, since) = (context.projections.position().sequence, Instant::now());
            if before.is_some() {
                tracing::info!("other members receive this node's writes again");
                *context.acks.missing_since.lock() = None;
            }
        } else if before.is_none() && since.elapsed() > time_max {
            tracing::error!(
                for_s = since.elapsed().as_secs(),
                "no other member receives this node's writes: they are stored on this node only. `plimsoll status` \
                 shows what is wrong with each member"
            );
            *context.acks.missing_since.lock() = Some(since);
        }
    }
}

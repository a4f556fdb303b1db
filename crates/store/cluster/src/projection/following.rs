//! Follows the feed of a connected peer whenever `feed_choice` says so, and notices when the connection has failed.

use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::NodeId;
use tokio::time::{Instant, sleep};

use crate::context::Context;
use crate::members::roster_sync;
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};
use crate::projection::feed_in::{FeedEnd, follow};
use crate::projection::first_copy;

/// A feed that lasted this long resets its back-off.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// The exponential back-off after a fact of a feed could not be applied.
const FEED_BACK_OFF: BackOff = BackOff::new(Duration::from_millis(200), Duration::from_secs(10));

/// How many feeds in a row a peer may close before the connection is replaced, and the pause between them.
const ENDINGS_MAX: u32 = 3;
const ENDED_PAUSE: Duration = Duration::from_millis(100);

/// A peer that is not followed is probed once its relay has reported nothing for this many heartbeats.
const UNHEARD_HEARTBEATS: u32 = 2;
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Follows a peer's feed, and starts again whenever its filter changes. Returns why the connection has failed.
pub(crate) async fn run(context: &Context, link: &Link, node: NodeId) -> LinkError {
    // The feed must not make this node look current while it has missed a departure.
    if let Err(error) = roster_sync::fetch_departed(context, link).await {
        return error;
    }
    first_copy::run(context, link, node).await;
    let mut changed = context.roster.watch();
    let mut back_off = FEED_BACK_OFF;
    let mut endings = 0;
    loop {
        let began = Instant::now();
        let wanted = context.roster.filter_for(node);
        let following = async {
            match &wanted {
                Some(wanted) => follow(context, link, node, wanted.clone()).await,
                None => FeedEnd::Link(watch_unfollowed(context, link, node).await),
            }
        };
        let replanned = async {
            while changed.changed().await.is_ok() {
                if context.roster.filter_for(node) != wanted {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            end = following => match end {
                // A peer closes the feed when its clock was set.
                FeedEnd::Link(LinkError::Ended) if link.is_open() && endings < ENDINGS_MAX => {
                    endings = if began.elapsed() >= STABLE_AFTER { 1 } else { endings + 1 };
                    sleep(ENDED_PAUSE).await;
                }
                FeedEnd::Link(error) => return error,
                end => {
                    if began.elapsed() >= STABLE_AFTER {
                        back_off.reset();
                    }
                    report_feed_error(context, node, &end, &back_off);
                    sleep(back_off.failed()).await;
                }
            },
            () = replanned => {}
        }
    }
}

/// Waits until a connection without a feed fails. It has no heartbeats, and a machine that loses its power does not close it.
async fn watch_unfollowed(context: &Context, link: &Link, node: NodeId) -> LinkError {
    // Only a feed keeps these current.
    context.roster.update(node, |peer| {
        peer.heartbeat = None;
        peer.trouble = None;
    });
    let pulse = context.options.pulse;
    loop {
        tokio::select! {
            biased;
            error = link.failure() => return error,
            () = context.clock.ticker().tick(pulse) => {}
        }
        if context.roster.peer(node, |peer| context.unheard_for(peer)) < Some(pulse * UNHEARD_HEARTBEATS) {
            continue;
        }
        match link.ask(Endpoint::Time, Vec::new(), PROBE_TIMEOUT).await {
            Ok(_) => context.roster.set_last_seen(node, context.clock.time()),
            Err(error) => return error,
        }
    }
}

/// Nothing is lost: the peer keeps the fact, and sends it again.
fn report_feed_error(context: &Context, node: NodeId, error: &FeedEnd, back_off: &BackOff) {
    let reason = error.to_string();
    // Log at first, and again once the back-off is at its maximum.
    if back_off.failures() == 0 || back_off.is_at_limit() {
        tracing::warn!(peer = %node, %error, "cannot apply a change from a peer now: will retry");
    }
    context.roster.update(node, |peer| peer.trouble = Some(reason));
}

//! Collects the facts of members that are gone. They may survive at a single other member, whose feed does not carry them.
//!
//! A gone member counts for staleness ([`crate::status::Freshness`]) until this node has reconciled with every other member since
//! it learned of the departure. One of those has the facts, because a member leaves only after another one has fetched all its
//! data.
//!
//! A node that was restored from a snapshot collects its own later facts in the same way.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::NodeId;
use tokio::time::{Instant, sleep_until};

use crate::context::Context;
use crate::members::roster_sync;
use crate::net::link::Link;
use crate::projection::anti_entropy::{RunError, fetch_all};

/// The exponential back-off after a failed run. A new departure resets it.
const BACK_OFF: BackOff = BackOff::new(Duration::from_millis(500), Duration::from_secs(10));

/// Reconciles with all members after each departure.
pub(crate) async fn run(context: Arc<Context>) {
    // Until then `joining` fetches everything, and the node reports no staleness.
    let Ok(_) = context.lifecycle.watch_ready().wait_for(|ready| *ready).await else { return };
    let mut changed = context.roster.watch();
    let mut back_off = BACK_OFF;
    loop {
        let (departures, due) = context.roster.to_reconcile();
        let mut tried: BTreeSet<NodeId> = due.iter().map(|(node, _)| *node).collect();
        compare_with(&context, departures, due).await;
        let is_over = context.roster.finish_departures();
        if is_over && context.projections.is_restored().unwrap_or_default() {
            tracing::info!("the node has all data back that the other members had");
            // If this fails, the next start collects once more.
            drop(context.projections.clear_restored().await);
        }
        let again = Instant::now() + back_off.failed();
        loop {
            tokio::select! {
                biased;
                changed = changed.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let (departed, due) = context.roster.to_reconcile();
                    let is_new = |(node, _): &(NodeId, Link)| !tried.contains(node);
                    if departed != departures || due.iter().any(is_new) {
                        back_off.reset();
                        break;
                    }
                    // A peer that reconnects is tried again at once.
                    tried = due.into_iter().map(|(node, _)| node).collect();
                }
                () = sleep_until(again), if !is_over => break,
            }
        }
    }
}

/// Reconciles once with each connected member for which that is due.
pub(crate) async fn compare_with_connected(context: &Context) {
    let (departures, due) = context.roster.to_reconcile();
    compare_with(context, departures, due).await;
}

/// Reconciles with these peers concurrently, and records each success.
async fn compare_with(context: &Context, departures: u64, due: Vec<(NodeId, Link)>) {
    let comparing = due.into_iter().map(|(node, link)| async move {
        match compare(context, &link).await {
            Ok(()) => context.roster.set_reconciled(node, departures),
            Err(error) => {
                tracing::debug!(peer = %node, %error, "the data is not compared yet since another member left");
            }
        }
    });
    join_all(comparing).await;
}

/// Sends the roster first, so that the peer accepts no more facts from the gone members. The peer's roster may have a new member
/// that holds some of them.
async fn compare(context: &Context, link: &Link) -> Result<(), RunError> {
    roster_sync::tell_changes(context, link).await?;
    roster_sync::fetch(context, link).await?;
    fetch_all(context, link).await
}

//! Decommissioning: `plimsoll cluster leave` for a running node, and `plimsoll cluster forget` for a dead one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_storage::error::{Fence, WriteError};
use plimsoll_wire::peer::v1::{RosterEntry, encode_fingerprint, encode_roster};
use thiserror::Error;
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::ledger::{Members, QuorumRisk};
use crate::members::failure_detector::input::Input;
use crate::members::ledger_members;
use crate::members::roster::{Liveness, Peer};
use crate::members::roster_sync::{EXCHANGE_TIME_MAX, store};
use crate::net::endpoint::Endpoint;

/// The pause after no member could fetch this node's data.
const FETCH_RETRY: Duration = Duration::from_millis(200);

/// Why a node has not left, or was not removed.
#[derive(Debug, Error)]
pub enum LeaveError {
    /// No other member has all its data yet. It remains a member.
    #[error("no other member had all data of this node within {} s: this node has not left", patience.as_secs())]
    Unreplicated { patience: Duration },
    /// It is the leader or a voter, and no other member has replaced it. It remains a member.
    #[error("no other member could replace this node in the ledger within {} s: this node has not left", patience.as_secs())]
    LeadsLedger { patience: Duration },
    #[error("there is no member {0}")]
    NoSuchMember(NodeId),
    /// The member is alive.
    #[error(
        "the member {0} is connected to this or another node, or was a moment ago: stop it and wait until it is \
         down, or run `plimsoll cluster leave` there"
    )]
    Connected(NodeId),
    /// Another node has its id, and would be gone with it. It goes on as before.
    #[error(
        "another node has this node's id: one data directory is a copy of the other, and if one leaves, both are \
         removed. Stop the copy, restart the original, and let that one leave"
    )]
    SharedId,
    /// It was removed already.
    #[error(
        "this node is no longer a member: it left or was removed. If it left, another member has all its data. If it \
         was removed, its latest writes may be on this disk only"
    )]
    NoMember,
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The ledger could lose its quorum.
    #[error(transparent)]
    QuorumAtRisk(#[from] QuorumRisk),
}

/// Fences writes, hands data and vote over, and tells all peers that this node is gone.
pub(crate) async fn leave(context: &Context, patience: Duration) -> Result<(), LeaveError> {
    let _attempt = context.lifecycle.leave_attempt.lock().await;
    if context.projections.fence() == Some(Fence::Identity) {
        return Err(LeaveError::SharedId);
    }
    if !context.lifecycle.has_left() {
        if context.roster.size() > 1 {
            context.ledger.check_leave().await?;
        }
        let rollback = Rollback { context, before: context.projections.fence() };
        context.lifecycle.set_leaving(true);
        context.projections.set_fence(Some(Fence::NoMember));
        hand_over(context, patience).await?;
        std::mem::forget(rollback);
        tracing::info!("leaving: another member has all data of this node");
        context.lifecycle.set_left();
    } else if !context.lifecycle.is_leaving() {
        // Others have removed this node, and may lack some of its data.
        return Err(LeaveError::NoMember);
    }
    // A retry repeats the rest, because the first attempt may not have finished it.
    // Send the whole roster, so that peers know the member that has the data before they know that this node is gone.
    let mut entries = context.roster.entries();
    entries[0].gone = true;
    let frame = encode_roster(&entries);
    let requests = context.roster.links().into_iter().map(|(_, link)| {
        let frame = frame.clone();
        async move { link.ask(Endpoint::Roster, frame, EXCHANGE_TIME_MAX).await }
    });
    // Peers that miss this learn it from the others.
    drop(join_all(requests).await);
    drop(context.failure_detector.send(Input::Leave).await);
    Ok(store(context).await?)
}

/// Makes the node a normal member again if its handover fails, or is cancelled because the client has disconnected.
struct Rollback<'a> {
    context: &'a Context,
    before: Option<Fence>,
}

impl Drop for Rollback<'_> {
    fn drop(&mut self) {
        let Context { lifecycle, projections, .. } = self.context;
        lifecycle.set_leaving(false);
        if !lifecycle.has_left() {
            projections.replace_fence(Some(Fence::NoMember), self.before);
        }
        // A removal sets the same fence, and may have come between the check and the replacement.
        if lifecycle.has_left() {
            projections.set_fence(Some(Fence::NoMember));
        }
    }
}

/// Waits until the cluster no longer depends on this node.
async fn hand_over(context: &Context, patience: Duration) -> Result<(), LeaveError> {
    // This write is a barrier: all writes from before the fence are in the store when it returns.
    store(context).await?;
    let is_fetched = context.roster.size() <= 1 || is_fetched(context, patience).await;
    if context.projections.fence() == Some(Fence::Identity) {
        return Err(LeaveError::SharedId);
    }
    if !is_fetched {
        return Err(LeaveError::Unreplicated { patience });
    }
    if context.roster.size() > 1 && timeout(patience, context.ledger.until_replaced()).await.is_err() {
        return Err(LeaveError::LeadsLedger { patience });
    }
    Ok(())
}

/// Asks one member after another to run anti-entropy with this node, because feeds are filtered and may not have carried all.
async fn is_fetched(context: &Context, patience: Duration) -> bool {
    let mut reported = BTreeSet::new();
    let fetching = async {
        while context.projections.fence() != Some(Fence::Identity) {
            match context.projections.fingerprint() {
                Ok(own) => {
                    for (node, link) in context.roster.links() {
                        match link.ask(Endpoint::Fetch, encode_fingerprint(own), patience).await {
                            Ok(_) => return,
                            Err(error) if reported.insert(node) => {
                                tracing::warn!(peer = %node, %error, "a member cannot fetch the data of this node");
                            }
                            Err(_) => {}
                        }
                    }
                }
                Err(error) => tracing::error!(%error, "cannot read the store"),
            }
            sleep(FETCH_RETRY).await;
        }
    };
    timeout(patience, fetching).await.is_ok()
}

/// Marks a dead member as gone, so that no node waits for it any more.
pub(crate) async fn forget(context: &Arc<Context>, node: NodeId) -> Result<(), LeaveError> {
    let mut checked = Ok(());
    if !entry_if_down(context, node)?.gone {
        let has_seat = ledger_members::contains(context, node);
        checked = context.ledger.check_forget(Members::of(context), node, has_seat).await;
    }
    // The check can take seconds. The member may have come back meanwhile, and be the reason why there is a quorum.
    let entry = entry_if_down(context, node)?;
    checked?;
    context.merge_roster([RosterEntry { gone: true, ..entry }]);
    tracing::info!(peer = %node, "removed a member: it can rejoin only as a new node");
    Ok(store(context).await?)
}

fn entry_if_down(context: &Context, node: NodeId) -> Result<RosterEntry, LeaveError> {
    let is_alive = |peer: &Peer| peer.link.is_some() || (peer.liveness != Liveness::Down && !peer.is_replaced);
    match context.roster.peer(node, |peer| (peer.entry.clone(), is_alive(peer))) {
        None => Err(LeaveError::NoSuchMember(node)),
        Some((_, true)) => Err(LeaveError::Connected(node)),
        Some((entry, false)) => Ok(entry),
    }
}

//! Stores the roster whenever it changes, and gossips it to all connected peers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_store::error::{Fence, WriteError};
use plimsoll_wire::peer::v1::{Kept, RosterEntry, decode_roster, encode_cluster_id, encode_kept, encode_roster};
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::members::cluster_id::{self, Claim};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};

/// The name under which the roster is stored.
pub(crate) const ROSTER_NOTE: &str = "cluster";

/// How long a peer may take to exchange rosters.
pub(super) const EXCHANGE_TIME_MAX: Duration = Duration::from_secs(5);

/// The pause after storing or sending has failed.
const RETRY: Duration = Duration::from_secs(1);

/// The state whose changes trigger a write.
#[derive(PartialEq)]
pub(crate) struct Snapshot {
    roster: Vec<RosterEntry>,
    identity: Claim,
    is_ready: bool,
    fence: Option<Fence>,
}

impl Snapshot {
    pub(crate) fn of(context: &Context) -> Self {
        Self {
            roster: context.roster.entries(),
            identity: context.identity.claim(),
            is_ready: context.lifecycle.is_ready(),
            fence: context.projections.fence(),
        }
    }
}

/// Stores the roster, the cluster id and the lifecycle flags.
pub(crate) async fn store(context: &Context) -> Result<(), WriteError> {
    let _storing = context.lifecycle.storing.lock().await;
    // Read before `has_joined`, which is set before a node settles by itself.
    let identity = context.identity.claim();
    let here = context.roster.here();
    let entries = context.roster.entries();
    let others = entries.into_iter().filter(|entry| entry.member.node != here.node);
    let stored = Kept {
        cluster: context.options.cluster.clone(),
        generation: here.generation,
        joined: context.lifecycle.has_joined(),
        has_left: context.lifecycle.has_left(),
        roster: others.collect(),
    };
    let id = encode_cluster_id(identity.id);
    // A new node that is still alone may join another cluster after a restart.
    let has_cluster = identity.is_settled || !stored.roster.is_empty();
    let mut notes = vec![(ROSTER_NOTE, encode_kept(&stored))];
    if has_cluster && context.projections.note(cluster_id::NOTE)?.as_ref() != Some(&id) {
        // In one write: with an id but without `joined`, the node could take its data into another cluster.
        notes.push((cluster_id::NOTE, id));
    }
    context.projections.set_notes(notes).await
}

/// Stores and sends each change from the given snapshot on.
pub(crate) async fn run(context: Arc<Context>, mut stored: Snapshot) {
    let mut changed = context.roster.watch();
    let mut ready = context.lifecycle.watch_ready();
    let mut identity = context.identity.watch();
    loop {
        let latest = Snapshot::of(&context);
        if latest != stored {
            let is_news = (&latest.roster, &latest.identity) != (&stored.roster, &stored.identity);
            match store(&context).await {
                Ok(()) if !is_news || gossip(&context, &latest.roster).await => stored = latest,
                Ok(()) => {
                    sleep(RETRY).await;
                    continue;
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot store the list of members");
                    sleep(RETRY).await;
                    continue;
                }
            }
        }
        tokio::select! {
            biased;
            changed = changed.changed() => if changed.is_err() { return },
            changed = ready.changed() => if changed.is_err() { return },
            changed = identity.changed() => if changed.is_err() { return },
        }
    }
}

/// Exchanges rosters with a peer: `frame` is this node's.
pub(crate) async fn exchange(context: &Context, link: &Link, frame: Vec<u8>) -> Result<(), LinkError> {
    context.merge_roster(link.ask_for(Endpoint::Roster, frame, EXCHANGE_TIME_MAX, decode_roster).await?);
    Ok(())
}

/// Exchanges rosters with all peers. Returns whether all have answered.
async fn gossip(context: &Context, entries: &[RosterEntry]) -> bool {
    let frame = encode_roster(entries);
    let exchanges = context.roster.links().into_iter().map(|(node, link)| {
        let frame = frame.clone();
        async move {
            let exchanged = exchange(context, &link, frame).await;
            exchanged
                .inspect_err(|error| tracing::debug!(peer = %node, %error, "cannot exchange the list of members"))
                .is_ok()
        }
    });
    let answered = timeout(EXCHANGE_TIME_MAX, join_all(exchanges)).await;
    answered.is_ok_and(|answered| answered.into_iter().all(|answered| answered))
}

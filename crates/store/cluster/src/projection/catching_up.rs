//! Fetches the facts of all members before a repair, so that the repair covers every write that was acknowledged before it.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_wire::peer::v1::Tip;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::context::Context;
use crate::members::roster::Peer;
use crate::net::link::{Link, LinkError};
use crate::projection::anti_entropy::{RunError, ask_tip, run_with};

/// A member that does not report its state within this time counts as missing.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);

/// The time for fetching the facts of a member that has answered.
const FETCH_TIME_MAX: Duration = Duration::from_secs(8);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The result of asking all members for their facts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaughtUp {
    /// Whether this node has every fact that any member had when it was asked.
    pub is_current: bool,
    /// The regions of the members whose facts could not be fetched.
    pub regions_missing: BTreeSet<Region>,
    /// The other members whose facts were fetched.
    pub reached: Vec<NodeId>,
}

impl CaughtUp {
    /// A node that runs alone lacks nothing.
    pub const ALONE: Self = Self { is_current: true, regions_missing: BTreeSet::new(), reached: Vec::new() };
}

impl Cluster {
    /// Fetches what all members have now. If the feeds have brought it, that takes one round trip, and otherwise ten seconds at most.
    pub async fn catch_up_with_all(&self) -> CaughtUp {
        let context = &*self.context;
        let members: Vec<(NodeId, Region)> = context.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone).map(|peer| &peer.entry.member);
            members.map(|member| (member.node, member.region.clone())).collect()
        });
        let fetching = members.into_iter().map(|(node, region)| async move {
            catch_up_with(context, node).await.map(|()| node).map_err(|error| {
                tracing::debug!(peer = %node, %error, "cannot fetch the writes of a member");
                region
            })
        });
        let fetched = join_all(fetching).await;
        let reached = fetched.iter().flatten().copied().collect();
        let regions_missing: BTreeSet<Region> = fetched.into_iter().filter_map(Result::err).collect();
        let knows_all_members = context.lifecycle.is_ready() && !context.lifecycle.awaits_contact();
        CaughtUp { is_current: knows_all_members && regions_missing.is_empty(), regions_missing, reached }
    }
}

pub(super) async fn catch_up_with(context: &Context, node: NodeId) -> Result<(), RunError> {
    let link = context.roster.link(node).ok_or(LinkError::Ended)?;
    let tip = timeout(ANSWER_TIME_MAX, ask_tip(&link)).await.map_err(|_| LinkError::Ended)??;
    tokio::select! {
        biased;
        () = feed_reaches(context, node, &tip) => Ok(()),
        fetched = fetch(context, node, &link, &tip) => fetched,
        () = sleep(FETCH_TIME_MAX) => Err(RunError::TooMany),
    }
}

/// Waits until the feeds have brought what a member had. Under load that is much quicker than comparing all facts.
async fn feed_reaches(context: &Context, node: NodeId, tip: &Tip) {
    // No feed brings the facts of a departed member, or those that this node has lost in a restore.
    if context.roster.has_facts_to_collect() {
        return pending().await;
    }
    let has_reached =
        |peer: &Peer| peer.watermark.incarnation == tip.incarnation && peer.watermark.sequence >= tip.sequence;
    while context.roster.peer(node, has_reached) != Some(true) {
        sleep(POLL_INTERVAL).await;
    }
}

async fn fetch(context: &Context, node: NodeId, link: &Link, tip: &Tip) -> Result<(), RunError> {
    let fetching = context.roster.peer(node, |peer| Arc::clone(&peer.fetching)).ok_or(LinkError::Ended)?;
    let _turn = fetching.lock().await;
    loop {
        match run_with(context, link, tip.facts).await {
            Err(RunError::Counting) => sleep(POLL_INTERVAL).await,
            result => return result.map(drop),
        }
    }
}

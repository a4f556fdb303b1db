//! Decides when a starting node is ready: once it has the facts that its peers had when it met them.
//!
//! The target for each peer is the end of its feed in its first heartbeat. If no peer is ready itself, as when a whole cluster
//! starts, the node waits longer for the members that it has not met. A node that joins for the first time also runs anti-entropy
//! with one peer, because no feed carries the facts of gone members. A restored node runs it with all peers, for the facts that it had
//! stamped itself.
//!
//! A peer with stamps from the future counts as lost: their time may come within seconds, or in a year.
//!
//! A new node that finds no ready peer goes on without one, and so begins a cluster. With [`Bootstrap::Never`] it waits instead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Fingerprint;
use tokio::time::{Instant, sleep, timeout};

use crate::context::Context;
use crate::managed_tokens::replication;
use crate::members::roster::Peer;
use crate::net::link::Link;
use crate::options::Bootstrap;
use crate::projection::anti_entropy::run_with;
use crate::projection::data_of_departed;

/// How long a node waits for a peer that it has not reached, or has lost, before it continues without that peer.
const ALONE_AFTER: Duration = Duration::from_secs(10);

/// How long to wait for more peers after the first: if one of them is ready, and if none is.
const GATHERING: Duration = Duration::from_millis(500);
const GATHERING_UNREADY: Duration = Duration::from_secs(3);

/// How often progress is checked, and logged.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// How often a node that waits for its cluster looks for a ready member, and says that it still waits.
const WAITING_POLL_INTERVAL: Duration = Duration::from_millis(100);
const WAITING_LOG_INTERVAL: Duration = Duration::from_secs(30);

/// How long anti-entropy may take before it is hedged with another peer. Doubles each time.
const HEDGE_AFTER: Duration = Duration::from_secs(3);

/// A node settles (see `cluster_id`) after this time even if some seeds have not answered.
const SETTLED_AFTER: Duration = Duration::from_secs(120);
const SETTLE_INTERVAL: Duration = Duration::from_millis(500);

/// The pause after anti-entropy has failed with all peers, and the most attempts.
const COMPARE_RETRY: Duration = Duration::from_secs(1);
const COMPARISONS_MAX: u32 = 30;

/// Marks the node as ready, and later as settled.
pub(crate) async fn run(context: Arc<Context>) {
    let joined = context.lifecycle.has_joined();
    let knows_no_peer = context.roster.is_empty();
    if must_join(&context) {
        join(&context).await;
    } else if !context.seeds.addresses.is_empty() || !knows_no_peer {
        InitialSync::new(&context).run(joined).await;
        if !joined {
            compare(&context).await;
        }
        if context.roster.lacks_own_facts() {
            data_of_departed::compare_with_connected(&context).await;
        }
        // A token may have been revoked while this node was down. If this fails, the reports of the members bring the revocation.
        let _timed_out = timeout(replication::PATIENCE, fetch_tokens(&context)).await;
    }
    if context.knows_members() {
        context.tokens.end_catching_up();
    }
    tracing::info!("the node is ready");
    context.lifecycle.set_ready();
    while !is_settled(&context) {
        context.clock.ticker().tick(SETTLE_INTERVAL).await;
    }
    context.identity.settle();
}

/// Whether this node has never been ready, and must not begin a cluster.
pub(crate) fn must_join(context: &Context) -> bool {
    context.options.bootstrap == Bootstrap::Never && !context.lifecycle.has_joined()
}

/// Tells an operator what such a node waits for.
pub(crate) fn describe_wait(context: &Context) -> String {
    if let Some(conflict) = context.restore_conflict() {
        return conflict;
    }
    if has_ready_peer(context) {
        return "this node is new, and fetches the data of its cluster".to_owned();
    }
    if let Some((address, reason)) = context.seeds.strangers().into_iter().next() {
        return format!("this node is empty, and must not start a cluster because of {address}: {reason}");
    }
    let seeds = context.seeds.addresses.join(", ");
    format!(
        "this node is empty, and waits for a ready member of its cluster at {seeds}. If the cluster is new, run \
         `plimsoll cluster init` once"
    )
}

fn has_ready_peer(context: &Context) -> bool {
    best_peer(context, &BTreeSet::new()).is_some()
}

/// Returns once this node has the data of a ready peer, or `init` has started the cluster here. If the peer goes away halfway, it waits
/// for the next.
async fn join(context: &Context) {
    while must_join(context) {
        let mut log_at = Instant::now() + LOG_INTERVAL;
        while !has_ready_peer(context) {
            if Instant::now() >= log_at {
                tracing::warn!("{}", describe_wait(context));
                log_at = Instant::now() + WAITING_LOG_INTERVAL;
            }
            sleep(WAITING_POLL_INTERVAL).await;
            if !must_join(context) {
                return;
            }
        }
        InitialSync::new(context).run(false).await;
        if compare(context).await && fetch_tokens(context).await {
            return;
        }
    }
}

/// Fetches the managed tokens of the best peer. Returns whether it has succeeded.
async fn fetch_tokens(context: &Context) -> bool {
    let Some((node, link, _)) = best_peer(context, &BTreeSet::new()) else { return false };
    let fetched = replication::fetch(context, &link).await;
    fetched.inspect_err(|error| tracing::warn!(peer = %node, %error, "cannot fetch the API tokens of a peer")).is_ok()
}

/// Whether a ready node should commit to its cluster id. Without members and data it has nothing to protect.
fn is_settled(context: &Context) -> bool {
    // A seed that has not answered yet may have the cluster's real id and data.
    let has_met_all = context.seeds.have_all_answered();
    let has_members = || !context.roster.is_empty();
    (has_met_all || context.clock.uptime() >= SETTLED_AFTER) && (has_members() || context.has_data())
}

/// How far a peer's feed must be applied.
struct Target {
    sequence: u64,
    is_ready: bool,
    /// Since when the peer has been disconnected, or its feed has been refused.
    lost: Option<Instant>,
}

struct InitialSync<'a> {
    context: &'a Context,
    targets: BTreeMap<NodeId, Target>,
    /// When the first peer was met.
    met: Option<Instant>,
    logged: Instant,
}

impl<'a> InitialSync<'a> {
    fn new(context: &'a Context) -> Self {
        Self { context, targets: BTreeMap::new(), met: None, logged: Instant::now() }
    }

    async fn run(mut self, joined: bool) {
        loop {
            let missing = self.update_targets(joined);
            if self.is_over(missing, joined) {
                return;
            }
            if missing > 0 && self.logged.elapsed() >= LOG_INTERVAL {
                self.logged = Instant::now();
                tracing::info!(missing, "fetching the data of the other members");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Updates the targets, and returns how many feed entries are missing.
    fn update_targets(&mut self, joined: bool) -> u64 {
        let targets = &mut self.targets;
        let missing = self.context.roster.view(|peers| {
            let mut missing = 0_u64;
            // A new node needs the data from some peer.
            let has_other_source = joined || peers.values().any(|peer| peer.link.is_some() && !peer.has_stamps_ahead);
            for (node, peer) in peers.iter().filter(|(_, peer)| !peer.entry.gone) {
                if let Some(heartbeat) = peer.heartbeat {
                    let fresh = || Target { sequence: heartbeat.sequence, is_ready: false, lost: None };
                    let target = targets.entry(*node).or_insert_with(fresh);
                    target.is_ready |= heartbeat.ready;
                    // The peer may have been restored from a backup since.
                    target.sequence = target.sequence.min(heartbeat.sequence);
                }
                let Some(target) = targets.get_mut(node) else { continue };
                let is_lost = peer.link.is_none() || (peer.has_stamps_ahead && has_other_source);
                target.lost = is_lost.then(|| target.lost.unwrap_or_else(Instant::now));
                if target.lost.is_none_or(|lost| lost.elapsed() < ALONE_AFTER) {
                    missing = missing.saturating_add(target.sequence.saturating_sub(peer.watermark.sequence));
                }
            }
            missing
        });
        if !self.targets.is_empty() {
            self.met.get_or_insert_with(Instant::now);
        }
        missing
    }

    fn is_over(&mut self, missing: u64, joined: bool) -> bool {
        if self.context.first_copy.is_running() {
            return false;
        }
        let Some(met) = self.met else {
            // A connected peer that has sent nothing yet will do so soon.
            let is_connected = || self.context.roster.view(|peers| peers.values().any(|peer| peer.link.is_some()));
            // A new node that a seed refuses must not continue alone. It waits for an operator.
            let refusal = || self.context.seeds.refusal().map(|(_, why)| why);
            let is_alone =
                self.context.clock.uptime() >= ALONE_AFTER && (joined || !is_connected() && refusal().is_none());
            match refusal() {
                _ if !is_alone => {}
                Some(why) => tracing::error!(
                    why,
                    "no member accepts this node: it continues alone with the data that it has. See `plimsoll status`"
                ),
                None if joined => tracing::warn!(joined, "no peer answers: the node continues alone"),
                None => tracing::warn!(
                    joined,
                    "no peer answers: the node continues alone, and begins a new cluster. To join an existing one, delete its data \
                     directory, and start it with `bootstrap = false`"
                ),
            }
            return is_alone;
        };
        let has_ready = self.targets.values().any(|target| target.is_ready);
        if !has_ready && !joined && self.awaits_more_peers() {
            // Restart the wait, so that late peers can report their feeds.
            self.met = Some(Instant::now());
            return false;
        }
        let gathering = if has_ready || joined { GATHERING } else { GATHERING_UNREADY };
        missing == 0 && met.elapsed() >= gathering
    }

    /// Whether it is still worth waiting for a seed or member: the peers so far may all be new and empty.
    fn awaits_more_peers(&self) -> bool {
        let context = self.context;
        let is_unmet = |peer: &Peer| !peer.entry.gone && peer.last_seen.is_none();
        context.clock.uptime() < ALONE_AFTER
            && (!context.seeds.have_all_answered() || context.roster.view(|peers| peers.values().any(is_unmet)))
    }
}

/// Runs anti-entropy until it succeeds with one peer. A slow run is hedged, because its peer may have failed.
/// Returns whether it has succeeded.
async fn compare(context: &Context) -> bool {
    let mut asked = BTreeSet::new();
    let mut comparing = FuturesUnordered::new();
    let mut hedge_after = HEDGE_AFTER;
    for _ in 0..COMPARISONS_MAX {
        match best_peer(context, &asked) {
            Some((_, _, theirs)) if context.projections.fingerprint().is_ok_and(|own| own == theirs) => return true,
            Some((node, link, theirs)) => {
                asked.insert(node);
                comparing.push(async move { (node, run_with(context, &link, theirs).await) });
            }
            None if comparing.is_empty() && asked.is_empty() => return false,
            None => {}
        }
        match timeout(hedge_after, comparing.next()).await {
            Ok(Some((node, Ok(run)))) => {
                tracing::info!(peer = %node, facts = run.facts, "compared the data with a peer");
                return true;
            }
            Ok(Some((node, Err(error)))) => {
                tracing::warn!(peer = %node, %error, "cannot compare the data with a peer");
            }
            Ok(None) => {
                asked.clear();
                sleep(COMPARE_RETRY).await;
            }
            Err(_) => hedge_after *= 2,
        }
    }
    false
}

/// A peer that was not asked yet and is ready, or else the one with the most facts. A node that must join takes only a ready peer:
/// the others may be as empty as it is.
fn best_peer(context: &Context, asked: &BTreeSet<NodeId>) -> Option<(NodeId, Link, Fingerprint)> {
    let needs_ready = must_join(context);
    context.roster.view(|peers| {
        let ranked = |(node, peer): (&NodeId, &Peer)| {
            let heartbeat =
                peer.heartbeat.filter(|heartbeat| !asked.contains(node) && (heartbeat.ready || !needs_ready))?;
            Some(((heartbeat.ready, heartbeat.facts.count), (*node, peer.link.clone()?, heartbeat.facts)))
        };
        peers.iter().filter_map(ranked).max_by_key(|(rank, _)| *rank).map(|(_, peer)| peer)
    })
}

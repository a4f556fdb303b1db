//! Probes the members while somebody looks at the state of the cluster.
//!
//! The failure detector is slow on purpose, and decides things. Probes are fast, and only inform people. One task sends them for all who look.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::timestamp::UnixNanos;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::context::Context;
use crate::context::contact::{Contact, ContactTracker, Contacts, PROBE_INTERVAL, SILENT_AFTER};
use crate::members::roster::Peer;
use crate::net::link::{Link, LinkError};
use crate::projection::anti_entropy::ask_tip;

/// Probes go on for this long after a request, so that a client which polls finds them running.
const LINGER: Duration = Duration::from_secs(6);

const VERDICT_TIME_MAX: Duration = SILENT_AFTER.saturating_add(Duration::from_secs(1));

/// Starts the probes, unless they run. They go on for some seconds, and for as long as the receiver lives.
pub(crate) fn start(context: &Context) -> watch::Receiver<Contacts> {
    *context.probes.asked_at.lock() = Some(Instant::now());
    context.probes.asked.notify_one();
    context.probes.contacts.subscribe()
}

/// Starts the probes, and waits until each member has answered or counts as silent.
pub(crate) async fn start_and_wait(context: &Context) {
    let is_settled = |contacts: &Contacts| {
        let is_known = |peer: &Peer| match contacts.get(&peer.entry.member.node) {
            _ if disconnected_for(peer).is_some() => true,
            Some(Contact::Answering) => peer.probed_facts.is_some() || peer.heartbeat.is_some(),
            Some(Contact::SilentSince(_)) => true,
            None => false,
        };
        context.roster.view(|peers| peers.values().all(|peer| peer.entry.gone || is_known(peer)))
    };
    let mut receiver = start(context);
    let settled = async {
        // A copy, because the roster must not be locked while the contacts are.
        let mut contacts = receiver.borrow_and_update().clone();
        while !is_settled(&contacts) && receiver.changed().await.is_ok() {
            contacts.clone_from(&receiver.borrow_and_update());
        }
    };
    let _timed_out = timeout(VERDICT_TIME_MAX, settled).await;
}

/// For how long a member has been silent, if it counts as silent. A member without a connection needs no probes for that.
pub(crate) fn silence(context: &Context, peer: &Peer) -> Option<Duration> {
    if peer.entry.gone {
        return None;
    }
    let unanswered_for = match context.probes.contacts.borrow().get(&peer.entry.member.node) {
        Some(Contact::SilentSince(since)) => Some(since.elapsed()),
        Some(Contact::Answering) | None => None,
    };
    unanswered_for.max(disconnected_for(peer))
}

fn disconnected_for(peer: &Peer) -> Option<Duration> {
    let elapsed = peer.disconnected_at.elapsed();
    (peer.link.is_none() && elapsed >= SILENT_AFTER).then_some(elapsed)
}

pub(crate) async fn run(context: Arc<Context>) {
    loop {
        context.probes.asked.notified().await;
        probe_while_wanted(&context).await;
        context.probes.contacts.send_replace(Contacts::new());
        for (node, _) in context.roster.links() {
            context.roster.update(node, |peer| peer.probed_facts = None);
        }
    }
}

async fn probe_while_wanted(context: &Context) {
    let mut tracker = ContactTracker::default();
    let mut probes = FuturesUnordered::new();
    let mut probed = BTreeSet::new();
    let mut seen_before = BTreeMap::new();
    let mut rounds = interval(PROBE_INTERVAL);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while is_wanted(context) {
        tokio::select! {
            biased;
            Some((node, has_answered)) = probes.next() => {
                probed.remove(&node);
                if has_answered {
                    tracker.record_answer(node);
                }
            }
            now = rounds.tick() => {
                let members = last_seen(context);
                // On a slow link, the answer may wait behind a feed whose frames do arrive.
                for (node, seen) in &members {
                    if seen_before.get(node).is_some_and(|before| before != seen) {
                        tracker.record_answer(*node);
                    }
                }
                tracker.begin_round(&Vec::from_iter(members.keys().copied()), now);
                seen_before = members;
                for (node, link) in context.roster.links() {
                    // A member has one probe in flight at most.
                    if probed.insert(node) {
                        context.counters.probes_sent.add(1);
                        probes.push(probe(context, node, link));
                    }
                }
            }
        }
        if *context.probes.contacts.borrow() != tracker.contacts {
            context.probes.contacts.send_replace(tracker.contacts.clone());
        }
    }
}

fn is_wanted(context: &Context) -> bool {
    let was_asked_lately = context.probes.asked_at.lock().is_some_and(|asked_at| asked_at.elapsed() < LINGER);
    was_asked_lately || context.probes.contacts.receiver_count() > 0
}

/// When the latest message of each member has arrived.
fn last_seen(context: &Context) -> BTreeMap<NodeId, Option<UnixNanos>> {
    context.roster.view(|peers| {
        let members = peers.iter().filter(|(_, peer)| !peer.entry.gone);
        members.map(|(node, peer)| (*node, peer.last_seen)).collect()
    })
}

/// Asks for the fingerprint of a member's facts, because only the members whose feeds are followed report it by themselves.
async fn probe(context: &Context, node: NodeId, link: Link) -> (NodeId, bool) {
    let answer = ask_tip(&link).await.map(|tip| tip.facts);
    context.roster.update(node, |peer| peer.probed_facts = answer.as_ref().ok().copied());
    (node, matches!(answer, Ok(_) | Err(LinkError::Status(_))))
}

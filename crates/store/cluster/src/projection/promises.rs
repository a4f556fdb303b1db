//! Finds out up to which time this node has every fact of the cluster: its [`ClosedTime`].
//!
//! Each node promises its followers: "you have all that I have stamped up to this time, and my next stamps will be later". That time is the
//! latest stamp on its disk, from any node, so a promise needs no wall clock and survives a crash. The closed time is the minimum over all
//! members. In an idle cluster it is the stamp of the last write; while a member is away, it stands still.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::ClosedTime;
use plimsoll_wire::peer::v1::{Promise, Wanted};

use crate::context::{Abbreviation, Context};
use crate::members::roster::{Peer, Roster};

/// How often the closed time is stored, if it has changed. After a restart it is at most this much older.
const STORE_INTERVAL: Duration = Duration::from_secs(2);

/// This node's closed time. It holds for the facts that are durable when this returns.
pub(crate) fn closed_time(context: &Context) -> ClosedTime {
    let stored = context.closed_time.lock();
    promised_by_all(context).filter(|closed| closed.time >= stored.time).unwrap_or_else(|| stored.clone())
}

fn promised_by_all(context: &Context) -> Option<ClosedTime> {
    // Until it is ready, there may be members that the node has not heard of.
    if !context.lifecycle.is_ready() || context.lifecycle.awaits_contact() {
        return None;
    }
    let own = own_promise(context)?;
    context.roster.view_with_departures(|peers, departures| {
        if departures.lacks_unlisted_facts() {
            return None;
        }
        let mut awaited =
            peers.values().filter(|peer| peer.counts_for_staleness() && !planted::has(Bug::ClosedTooEarly));
        let time = awaited.try_fold(own, |time, peer| Some(time.min(peer.promised?)))?;
        let closed = ClosedTime::new(time, peers.keys().copied().chain([context.node()]));
        Some(closed.with_former(Arc::clone(departures.former.ids())))
    })
}

/// The form of a closed time for positions, and for the disk. Once a member's data is collected, all other members have been told that it
/// is gone, so a digest can stand for it.
pub(crate) fn abbreviated(context: &Context, closed: ClosedTime) -> ClosedTime {
    let is_collected = |peer: &Peer| !peer.counts_for_staleness();
    let collected = context.roster.view(|peers| peers.values().filter(|peer| is_collected(peer)).count());
    let mut latest = context.abbreviation.lock();
    latest.take_if(|latest| latest.collected != collected || !latest.long.has_members_of(&closed));
    let time = closed.time;
    let abbreviation = latest.get_or_insert_with(|| {
        let departed = Vec::from_iter(context.roster.departed(is_collected).iter().map(|member| member.node));
        let mut present = vec![context.node()];
        context.roster.view(|peers| {
            present.extend(peers.iter().filter(|(_, peer)| !is_collected(peer)).map(|(node, _)| *node));
        });
        Abbreviation { short: closed.abbreviated(&departed, &present), long: closed, collected }
    });
    let mut short = abbreviation.short.clone();
    short.time = time;
    short
}

/// Undoes [`abbreviated`].
pub(crate) fn expanded(roster: &Roster, closed: ClosedTime) -> ClosedTime {
    let departed = Vec::from_iter(roster.all_departed().iter().map(|member| member.node));
    closed.expanded(&departed, roster.former().ids())
}

/// A restored node cannot say that others have all its facts, as it does not know them all.
fn own_promise(context: &Context) -> Option<UnixNanos> {
    (!context.roster.lacks_own_facts()).then(|| context.projections.progress().latest)
}

/// Stores the closed time, for ever.
pub(crate) async fn run(context: Arc<Context>) {
    loop {
        context.clock.ticker().tick(STORE_INTERVAL).await;
        let closed = closed_time(&context);
        if closed != *context.closed_time.lock() {
            context.closed_time.lock().clone_from(&closed);
            // A failed write is harmless: the stored time is older, but still valid.
            if let Err(error) = context.projections.store_closed_time(&abbreviated(&context, closed)).await {
                tracing::debug!(%error, "cannot store the closed time");
            }
        }
    }
}

/// The promises for one follower. Each is held back until the feed has carried the facts that it covers.
#[derive(Default)]
pub(crate) struct Outbox {
    /// With the sequence that the feed has to reach.
    held: Option<(u64, Vec<Promise>)>,
    sent: Vec<Promise>,
}

impl Outbox {
    /// The promises that are due now that the feed has reached `sent_up_to`, unless the follower has them already.
    pub(crate) fn take_due(&mut self, context: &Context, wanted: &Wanted, sent_up_to: u64) -> Vec<Promise> {
        let is_due = |(sequence, _): &mut (u64, Vec<Promise>)| *sequence <= sent_up_to;
        let earlier = self.held.take_if(is_due);
        self.held.get_or_insert_with(|| {
            let promises = promises(context, wanted);
            (context.projections.position().sequence, promises)
        });
        let Some((_, due)) = self.held.take_if(is_due).or(earlier) else { return Vec::new() };
        let new = due.iter().filter(|promise| !self.sent.contains(promise)).copied().collect();
        self.sent = due;
        new
    }

    /// A fact that the held promises cover may have moved, to a place up to this sequence.
    pub(crate) fn hold_until(&mut self, sequence: u64) {
        self.held.iter_mut().for_each(|(until, _)| *until = sequence);
    }
}

/// This node's promise, and for a neighbour those of the nodes whose facts its feed passes on.
fn promises(context: &Context, wanted: &Wanted) -> Vec<Promise> {
    let mut promises = Vec::from_iter(own_promise(context).map(|time| Promise { node: context.node(), time }));
    if let Wanted::AllBut(left_out) = wanted {
        context.roster.view(|peers| {
            let relayed = peers.iter().filter(|(node, _)| !left_out.contains(node));
            promises.extend(relayed.filter_map(|(node, peer)| Some(Promise { node: *node, time: peer.promised? })));
        });
    }
    promises
}

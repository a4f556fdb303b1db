//! Decides whether to believe a node that says that this one, or a member that is connected to it, was removed.
//!
//! A node that is cut off sees all others as dead, and its operator may remove them. So a removal does not count against a majority:
//!
//! - A node that is connected to most members *outvotes* its removers, and goes on without them until an operator reunites the two sides.
//! - Otherwise it refuses posts. Once most members have removed it, it is gone for good.
//! - No node accepts a handshake in which a connected member is gone that still takes posts. That member decides for itself.
//! - A node that was outvoted passes on no removal.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use plimsoll_storage::error::Fence;
use plimsoll_wire::peer::v1::{Hello, PostsRefused, ROSTER_MAX};

use crate::context::Context;
use crate::context::refusals::Removal;
use crate::members::roster::Peer;

/// How often a node that refuses posts looks for a majority.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A handshake that must fail, because the peer has removed members that run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Disputed;

/// Checks the roster of a new connection before it is merged.
pub(crate) fn check(context: &Context, hello: &Hello) -> Result<(), Disputed> {
    if context.lifecycle.has_left() {
        return Ok(());
    }
    let mut removed = hello.roster.iter().filter(|entry| entry.gone).map(|entry| entry.member.node);
    if removed.clone().any(|node| node == context.node()) {
        record_removal(context, &hello.member.peer);
        return Err(Disputed);
    }
    let is_working = |peer: &Peer| {
        let is_calling = peer.calls() && context.unheard_for(peer) < context.options.silence_max();
        let is_fenced = peer.report.condition.refuses_posts == Some(PostsRefused::NoMember);
        !peer.entry.gone && (peer.link.is_some() || is_calling) && !is_fenced
    };
    if context.roster.view(|peers| removed.any(|node| peers.get(&node).is_some_and(is_working))) {
        context.refusals.calling_removers.record(&hello.member.peer);
        return Err(Disputed);
    }
    Ok(())
}

/// Records that the node at an address has removed this one.
pub(crate) fn record_removal(context: &Context, address: &str) {
    if context.lifecycle.has_left() {
        return;
    }
    context.refusals.calling_removers.record(address);
    let mut removers = context.refusals.removers.lock();
    if removers.contains_key(address) || removers.len() >= ROSTER_MAX {
        return;
    }
    removers.insert(address.to_owned(), Removal::Standing);
    drop(removers);
    judge(context);
    // `roster_sync` stores the removers together with the roster.
    context.roster.notify();
}

/// Refuses posts while a removal stands.
pub(crate) fn judge(context: &Context) {
    if !context.refusals.has_standing_removal() || context.lifecycle.has_left() {
        return;
    }
    let mut removers = context.refusals.removers.lock();
    let votes = Votes::count(context, &removers);
    if 2 * votes.against > votes.all {
        drop(removers);
        context.fence_gone();
    } else if 2 * votes.supporting > votes.living {
        outvote(&mut removers);
        drop(removers);
        context.roster.notify();
    } else if !matches!(context.projections.fence(), Some(Fence::NoMember | Fence::Identity)) {
        tracing::error!("another node has removed this one: it refuses writes unless it reaches most members");
        context.projections.set_fence(Some(Fence::NoMember));
    }
}

fn outvote(removers: &mut BTreeMap<String, Removal>) {
    tracing::error!(
        removers = ?Vec::from_iter(removers.keys()),
        "a minority of the members has removed this node, which goes on without them: `plimsoll status` says how to reunite them"
    );
    removers.values_mut().for_each(|removal| *removal = Removal::Outvoted);
}

/// Once a remover has been removed itself, there is nothing left to dispute.
fn forget_departed_removers(context: &Context) {
    if !context.refusals.has_outvoted_all() {
        return;
    }
    let entries = context.roster.entries();
    let has_departed = |address: &String| {
        let mut members = entries.iter().filter(|entry| entry.member.peer == *address).peekable();
        members.peek().is_some() && members.all(|entry| entry.gone)
    };
    let departed =
        Vec::from_iter(context.refusals.removers.lock().keys().filter(|address| has_departed(address)).cloned());
    for address in departed {
        context.refusals.clear(&address);
        context.roster.notify();
    }
}

/// Accepts posts again once no removal stands.
pub(crate) async fn run(context: Arc<Context>) {
    loop {
        judge(&context);
        forget_departed_removers(&context);
        // A leave sets the same fence.
        if let Ok(_no_leave) = context.lifecycle.leave_attempt.try_lock()
            && context.projections.fence() == Some(Fence::NoMember)
            && !is_removed(&context)
        {
            // The fence may have hidden one for a wrong clock.
            context.projections.replace_fence(Some(Fence::NoMember), Some(Fence::Uncompared));
            if is_removed(&context) {
                context.projections.replace_fence(Some(Fence::Uncompared), Some(Fence::NoMember));
            }
        }
        context.clock.ticker().tick(POLL_INTERVAL).await;
    }
}

fn is_removed(context: &Context) -> bool {
    context.lifecycle.has_left() || context.refusals.has_standing_removal()
}

/// What the operator has to do, if this node and others disagree about a removal.
pub(crate) fn advice(context: &Context) -> Option<String> {
    let outvoters = context.refusals.outvoters.addresses().join(", ");
    if !outvoters.is_empty() {
        return Some(format!(
            "members that were removed here are running ({outvoters}), and as the majority they go on without this node. To reunite \
             the cluster without losing a write, stop this node and all members that are connected to it. Then start each of them \
             once with `--reunite`"
        ));
    }
    if context.lifecycle.has_left() {
        return None;
    }
    let removers = context.refusals.calling_removers.addresses().join(", ");
    if context.refusals.has_standing_removal() {
        let removers = Vec::from_iter(context.refusals.removers.lock().keys().cloned()).join(", ");
        return Some(format!(
            "it was removed from the cluster at {removers}, and refuses posts unless it reaches most members. If the removal was a \
             mistake, stop the nodes that refuse this one, and then start each of them once with `--reunite`"
        ));
    }
    (!removers.is_empty()).then(|| {
        format!(
            "members that are running were removed at {removers}, so writes no longer pass between the two sides. To reunite the \
             cluster without losing a write, stop the nodes of that side. Then start each of them once with `--reunite`. Do not \
             forget them"
        )
    })
}

/// The members as this node sees them. All counts but `against` include this node.
struct Votes {
    all: usize,
    /// Those that are not long dead. A remover is alive, even if this node has not been connected to it for long.
    living: usize,
    /// Those that are connected, and have not removed this node.
    supporting: usize,
    against: usize,
}

impl Votes {
    fn count(context: &Context, removers: &BTreeMap<String, Removal>) -> Self {
        let mut votes = Self { all: 1, living: 1, supporting: 1, against: 0 };
        let mut addresses = BTreeSet::new();
        context.roster.view(|peers| {
            for peer in peers.values().filter(|peer| !peer.entry.gone) {
                let address = &peer.entry.member.peer;
                // Dead members may have had the same address as the one that answers there.
                let is_against = removers.contains_key(address) && addresses.insert(address.clone());
                votes.all += 1;
                votes.living += usize::from(is_against || context.is_living(peer));
                votes.supporting += usize::from(!removers.contains_key(address) && peer.link.is_some());
                votes.against += usize::from(is_against);
            }
        });
        // A seed may be another name of a member. If no member is among the removers, they are at least one more node.
        if votes.against == 0 {
            votes.all += 1;
            votes.living += 1;
            votes.against += 1;
        }
        votes
    }
}

//! The checks of the handshake. Both ends of a new connection run them on the other's `Hello`.

use plimsoll_domain::id::{ClusterId, NodeId};
use plimsoll_wire::peer::v1::{Hello, HelloRefusal, RosterEntry, Versions};

use crate::context::Context;
use crate::members::cluster_id::{Claim, common};
use crate::members::duplicate_nodes;
use crate::members::failure_detector::input::Input;
use crate::members::removals::{self, Disputed};
use crate::members::rivals::Lineage;
use crate::members::roster::{Liveness, Peer};
use crate::members::standing::Standing;
use crate::net::link::LinkError;

/// Checks a peer's name, id and protocol versions. Returns the version to speak.
pub(crate) async fn admit(context: &Context, hello: &Hello) -> Result<u16, HelloRefusal> {
    let version = check_hello(context, hello)?;
    duplicate_nodes::check_process(context, hello).await?;
    Ok(version)
}

/// The caller's side of admission. Returns the node that has answered.
pub(crate) async fn accept_called(context: &Context, hello: Hello) -> Result<NodeId, LinkError> {
    let node = hello.member.node;
    admit(context, &hello).await.map_err(LinkError::Unwelcome)?;
    removals::check(context, &hello).map_err(|Disputed| LinkError::Disputed)?;
    make_room(context, node).map_err(LinkError::Unwelcome)?;
    // Only this direction shows that the peer admits this node.
    context.refusals.clear(&hello.member.peer);
    record_peer(context, hello);
    Ok(node)
}

/// The checks that need no request to another node.
fn check_hello(context: &Context, hello: &Hello) -> Result<u16, HelloRefusal> {
    let here = context.roster.here();
    if hello.cluster != context.options.cluster {
        return Err(HelloRefusal::OtherCluster { cluster: context.options.cluster.to_string() });
    }
    if hello.instance == context.instance {
        return Err(HelloRefusal::Yourself);
    }
    if hello.member.node == here.node {
        context.fence_identity(&hello.member.peer);
        return Err(HelloRefusal::SameNode);
    }
    context.roster.admits(hello.member.node)?;
    let versions = super::versions::accepted(context);
    let Versions { oldest, newest } = versions;
    versions.common(hello.member.versions).ok_or(HelloRefusal::NoCommonVersion { oldest, newest })
}

/// Adds an admitted peer, and the members that it knows, to the roster.
pub(crate) fn record_peer(context: &Context, hello: Hello) {
    let Hello { member, roster, .. } = hello;
    context.lifecycle.set_contacted();
    context.rivals.forget(&member.peer);
    let node = member.node;
    let generation = member.generation;
    context.merge_roster(std::iter::once(RosterEntry { member, gone: false }).chain(roster));
    context.roster.set_last_seen(node, context.clock.time());
    // If the queue is full, SWIM learns of the peer by gossip.
    let _ = context.failure_detector.try_send(Input::Met { node, generation });
}

/// Evicts a dead member if the roster is full.
pub(crate) fn make_room(context: &Context, newcomer: NodeId) -> Result<(), HelloRefusal> {
    // Other members may still reach one that is not down.
    let is_dead = |peer: &Peer| context.standing(peer) == Standing::LongDead && peer.liveness == Liveness::Down;
    if context.roster.make_room(newcomer, is_dead) { Ok(()) } else { Err(HelloRefusal::Full) }
}

/// Decides the cluster id of this node and a caller, or refuses the caller: see [`super::cluster_id`].
pub(crate) fn agree_on_cluster(context: &Context, hello: &Hello, theirs: Claim) -> Result<ClusterId, HelloRefusal> {
    let here = context.node();
    let caller = hello.member.node;
    let is_known = context.roster.peer(caller, |_| ()).is_some();
    // An unsettled caller knows this node if it was a member before, and rejoins with a new id.
    let is_rejoining = !theirs.is_settled && hello.roster.iter().any(|entry| entry.member.node == here);
    let seeds = &context.seeds.addresses;
    let may_join_caller = seeds.is_empty() || seeds.contains(&hello.member.peer);
    let is_open = may_join_caller && context.projections.fingerprint().is_ok_and(|facts| facts.count == 0);
    // The decision is the common id, and whether the caller makes this node settled.
    let decided = context.identity.decide(|own| {
        let id = if is_known || is_rejoining { Some(own.join(theirs)) } else { common(theirs, own, is_open) };
        id.map(|id| (id, theirs.is_settled))
    });
    if decided.is_none() && theirs.is_settled {
        context.rivals.note(context.identity.claim().into(), &hello.member.peer, theirs.into());
        context.seeds.record_stranger(&hello.member);
    }
    decided.ok_or_else(|| other_cluster(context))
}

/// Whether a caller only asks for this node's cluster, as `seed_survey` does. A node without members calls nothing but its seeds otherwise.
pub(crate) fn is_survey(hello: &Hello, claim: Option<Claim>) -> bool {
    let is_alone = hello.roster.iter().all(|entry| entry.member.node == hello.member.node);
    is_alone && claim.is_some_and(|claim| !claim.is_settled && !claim.calls_seed)
}

pub(crate) fn other_cluster(context: &Context) -> HelloRefusal {
    Lineage::from(context.identity.claim()).refusal(&context.options.cluster)
}

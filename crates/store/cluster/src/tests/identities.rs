//! Two nodes with one node id, and one that only looks like two.

use plimsoll_storage::error::{Fence, WriteError};

use super::meeting::{is_connected, met};
use super::*;
use crate::members::leaving::LeaveError;
use crate::members::roster::Peer;
use crate::status::NodeState;

fn is_fenced(member: &Member) -> bool {
    member.projections.fence() == Some(Fence::Identity)
}

/// A copy of a data directory stamps as its original does: both stop taking writes.
#[tokio::test(start_paused = true)]
async fn two_nodes_with_one_identity_take_no_writes() {
    let net = Net::default();
    let one = net.start(Spec::new(1, "eu")).await;
    let copy = Spec { number: 2, identity: 1, ..Spec::new(2, "eu") };
    let copy = net.start(copy).await;
    until("both are fenced", || [&one, &copy].iter().all(|member| member.projections.fence() == Some(Fence::Identity)))
        .await;
    let refused = one.try_post("a", "t").await;
    assert!(matches!(refused, Err(WriteError::Fenced(Fence::Identity))), "{refused:?}");
    assert_eq!(one.cluster.state(), NodeState::ReadOnly);
    one.stop().await;
    copy.stop().await;
}

/// A node, a second one that knows it, and the specification of a copy of the second, which it neither reaches nor knows.
async fn with_copy(net: &Net) -> (Member, Member, Spec) {
    let one = net.start(Spec::new(1, "eu")).await;
    let original = net.start(Spec::new(2, "us")).await;
    until("they have met", || is_connected(&one, 2) && is_connected(&original, 1)).await;
    let known = RosterEntry { member: one.cluster.here().clone(), gone: false };
    let copy = Spec { identity: 2, seeds: vec![address(1)], legacy: vec![known], ..Spec::new(3, "us") };
    (one, original, copy)
}

/// While the original is up, no peer would follow the clone or send it requests.
#[tokio::test(start_paused = true)]
async fn a_clone_is_refused_by_peers_that_are_connected_to_the_original() {
    let net = Net::default();
    let (one, original, copy) = with_copy(&net).await;
    let copy = net.start(copy).await;
    until("both are fenced", || is_fenced(&original) && is_fenced(&copy)).await;
    assert!(!is_connected(&copy, 1), "a peer of the original does not also follow the clone");
    let trouble =
        "it refused the connection: another node has this node's id: one data directory is a copy of the other";
    until("it says why", || copy.cluster.members()[0].trouble.as_deref() == Some(trouble)).await;
    let members = one.cluster.members();
    assert_eq!(members[0].member.peer, original.address, "the others stay with the original");
    for member in [one, original, copy] {
        member.stop().await;
    }
}

/// The other would be gone with it, and could never come back.
#[tokio::test(start_paused = true)]
async fn a_node_that_shares_its_id_does_not_leave() {
    let net = Net::default();
    let (one, original, copy) = with_copy(&net).await;
    let copy = net.start(copy).await;
    until("both are fenced", || is_fenced(&original) && is_fenced(&copy)).await;
    for member in [&original, &copy] {
        let left = member.cluster.leave(Duration::from_millis(100)).await;
        assert!(matches!(left, Err(LeaveError::SharedId)), "{left:?}");
        assert!(is_fenced(member));
    }
    assert_eq!(one.cluster.size(), 2);
    for member in [one, original, copy] {
        member.stop().await;
    }
}

/// It is seen only while the node waits until the other members have everything.
#[tokio::test(start_paused = true)]
async fn a_node_that_shares_its_id_stops_leaving() {
    let net = Net::default();
    let (one, original, copy) = with_copy(&net).await;
    one.stop().await;
    until("it is seen to be gone", || !is_connected(&original, 1)).await;
    let leaving = original.cluster.leave(Duration::from_secs(60));
    let coming = async {
        until("it leaves", || original.cluster.state() == NodeState::Leaving).await;
        net.start(Spec { seeds: vec![address(2)], ..copy }).await
    };
    let (left, copy) = tokio::join!(leaving, coming);
    assert!(matches!(left, Err(LeaveError::SharedId)), "{left:?}");
    assert!(is_fenced(&original));
    for member in [original, copy] {
        member.stop().await;
    }
}

/// A peer that is connected to the clone dials the clone, and does not learn from it that the original is back.
#[tokio::test(start_paused = true)]
async fn an_original_that_was_replaced_by_its_clone_is_fenced() {
    let net = Net::default();
    let (one, original, copy) = with_copy(&net).await;
    net.hang(&original.address);
    let copy = net.start(copy).await;
    until("the original is fenced", || is_fenced(&original)).await;
    until("the copy is the member", || one.cluster.members()[0].member.peer == copy.address).await;
    let members = [one, copy];
    met(&members).await;
    members[1].post("a", "t").await;
    converged(&members, 1).await;
    for member in members.into_iter().chain([original]) {
        member.stop().await;
    }
}

/// The old process no longer responds, but its peer still considers the connection alive.
#[tokio::test(start_paused = true)]
async fn a_restarted_node_is_not_mistaken_for_a_clone() {
    let net = Net::default();
    let engine = Memory::new();
    let one = net.start(Spec::new(1, "eu")).await;
    let other = net.start(Spec { engine: engine.clone(), ..Spec::new(2, "us") }).await;
    // It may share one that the other has made at first, and that one does not hang.
    let has_its_own = |peer: &Peer| peer.link.is_some() && peer.tunnel_reason.is_none();
    let is_called = || one.cluster.context.roster.peer(NodeId::new(2), has_its_own) == Some(true);
    until("they have met", || is_called() && is_connected(&other, 1)).await;
    net.hang(&other.address);
    other.stop().await;
    assert!(is_connected(&one, 2));
    let began = Instant::now();
    let again = net.start(Spec { engine, seed: 22, ..Spec::new(2, "us") }).await;
    again.post("a", "t").await;
    let members = [one, again];
    converged(&members, 1).await;
    assert!(began.elapsed() < Duration::from_secs(8), "the peer does not wait for the old connection to time out");
    assert_eq!(members[1].projections.fence(), None);
    for member in members {
        member.stop().await;
    }
}

//! Admission to a cluster, and members that cannot be reached.

use plimsoll_domain::id::{ClusterId, NodeId, Region};
use plimsoll_wire::peer::Frames;
use plimsoll_wire::peer::v1::{Kept, Member as Entry, ROSTER_MAX, decode_kept};

use super::*;
use crate::members::cluster_id;
use crate::members::roster_sync::ROSTER_NOTE;
use crate::status::{MemberStatus, NodeState};

fn knows(member: &Member, other: &Member) -> bool {
    member.cluster.members().iter().any(|known| known.member.node == other.cluster.node())
}

fn about(member: &Member, other: &Member) -> MemberStatus {
    member.cluster.members().into_iter().find(|known| known.member.node == other.cluster.node()).unwrap()
}

async fn ready(members: &[Member]) {
    until("all are ready", || members.iter().all(|member| member.cluster.state() == NodeState::Ready)).await;
}

/// Dead nodes, as many as a roster has room for.
fn dead(count: usize) -> Vec<RosterEntry> {
    let entry = |number| {
        let member = Entry {
            node: NodeId::new(number),
            incarnation: number,
            generation: number,
            region: Region::parse("eu").unwrap(),
            peer: "127.0.0.200:1".to_owned(),
            http: "127.0.0.200:2".to_owned(),
            software: "0.1.0".to_owned(),
            versions: SPOKEN,
        };
        RosterEntry { member, gone: false }
    };
    (1_000..).take(count).map(entry).collect()
}

#[tokio::test(start_paused = true)]
async fn a_node_of_another_cluster_at_a_reused_address_is_not_admitted() {
    let net = Net::default();
    let mut production = net.start_all(&["eu", "us", "ap"]).await;
    ready(&production).await;
    production[0].post("mode", "production").await;
    converged(&production, 1).await;
    production.pop().unwrap().stop().await;
    // Two of another one, by the same name; one of them at the address of the node that was stopped.
    let other = |number: u8, identity, seeds| Spec { identity, seed: identity, seeds, ..Spec::new(number, "eu") };
    let first = net.start(other(11, 11, Vec::new())).await;
    let staging = vec![first, net.start(other(3, 12, vec![address(11)])).await];
    ready(&staging).await;
    staging[1].post("mode", "staging").await;
    converged(&staging, 1).await;
    until("the two have met", || production[0].cluster.members().iter().any(|member| member.trouble.is_some())).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let of_production = production[0].cluster.id();
    assert!(production.iter().all(|member| member.cluster.id() == of_production));
    assert!(staging.iter().all(|member| member.cluster.id() != of_production));
    assert!(!knows(&production[0], &staging[1]) && !knows(&staging[1], &production[0]));
    converged(&production, 1).await;
}

/// A node that has run by itself, and taken something.
async fn alone(net: &Net, engine: &Memory) -> ClusterId {
    let alone = net.start(Spec { engine: engine.clone(), seeds: Vec::new(), ..Spec::new(3, "eu") }).await;
    assert!(kept(&alone).joined, "it could be killed after its first write, and would take its data to any cluster");
    alone.post("mode", "alone").await;
    until("it is a cluster of its own", || alone.projections.note(cluster_id::NOTE).unwrap().is_some()).await;
    let id = alone.cluster.id();
    alone.stop().await;
    id
}

#[tokio::test(start_paused = true)]
async fn a_node_with_its_own_data_does_not_join_another_cluster() {
    let net = Net::default();
    let production = net.start_all(&["eu", "us"]).await;
    ready(&production).await;
    production[0].post("mode", "production").await;
    let engine = Memory::new();
    let id = alone(&net, &engine).await;
    let lost = net.start(Spec { engine, seeds: vec![address(1)], ..Spec::new(3, "eu") }).await;
    until("it is told that it is of another one", || lost.cluster.is_refused_by_seeds()).await;
    until("it goes on with what it has", || lost.cluster.state() == NodeState::Ready).await;
    assert_eq!(lost.cluster.id(), id);
    assert!(
        lost.cluster.seed_refusal().unwrap().contains("plimsoll artifacts export"),
        "{:?}",
        lost.cluster.seed_refusal()
    );
    assert!(!knows(&production[0], &lost) && !knows(&lost, &production[0]));
    converged(&production, 1).await;
}

/// As a node that was tried as a member once, and has been run without `peer_listen` since.
#[tokio::test(start_paused = true)]
async fn data_written_in_standalone_mode_also_prevents_joining_another_cluster() {
    let net = Net::default();
    let engine = Memory::new();
    let tried = net.start(Spec { engine: engine.clone(), seeds: Vec::new(), ..Spec::new(3, "eu") }).await;
    until("it is ready", || tried.cluster.state() == NodeState::Ready).await;
    until("that is kept", || kept(&tried).joined).await;
    tried.stop().await;
    let clock = wall_clock(&Arc::default());
    let (projections, writer) = open(engine.clone(), 3, &clock);
    let draft = Draft {
        artifact_id: "mode".into(),
        transition_id: "alone".into(),
        status: Some("x".into()),
        ..Draft::default()
    };
    let post = Submission::parse(draft).unwrap();
    projections.submit(&tenant(), &author(), post).await.unwrap();
    drop(projections);
    writer.await.unwrap();
    let production = net.start_all(&["eu", "us"]).await;
    ready(&production).await;
    let lost = net.start(Spec { engine, seeds: vec![address(1)], ..Spec::new(3, "eu") }).await;
    until("it is told that it is of another one", || lost.cluster.is_refused_by_seeds()).await;
    assert!(!knows(&production[0], &lost) && !knows(&lost, &production[0]));
}

fn kept(member: &Member) -> Kept {
    decode_kept(Frames::only(&member.projections.note(ROSTER_NOTE).unwrap().unwrap()).unwrap()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn empty_nodes_adopt_the_cluster_id_of_a_seed_that_has_data() {
    let net = Net::default();
    let engine = Memory::new();
    let id = alone(&net, &engine).await;
    let seeds: Vec<_> = (1..=3).map(address).collect();
    let with_data = net.start(Spec { engine, seeds: seeds.clone(), ..Spec::new(3, "eu") }).await;
    let mut members = vec![with_data];
    for number in 1..=2 {
        members.push(net.start(Spec { seeds: seeds.clone(), ..Spec::new(number, "us") }).await);
    }
    ready(&members).await;
    converged(&members, 1).await;
    assert!(members.iter().all(|member| member.cluster.id() == id && member.cluster.seed_refusal().is_none()));
}

#[tokio::test(start_paused = true)]
async fn new_nodes_that_seed_each_other_agree_on_one_cluster_id() {
    let net = Net::default();
    let mut members = Vec::new();
    // Each is told of all others, and none of them was there before.
    for number in 1..=4 {
        let seeds = (1..=4).filter(|other| *other != number).map(address).collect();
        members.push(net.start(Spec { seeds, ..Spec::new(number, "eu") }).await);
    }
    ready(&members).await;
    let ids = || members.iter().map(|member| member.cluster.id());
    until("all have one id", || ids().all(|id| id == members[0].cluster.id())).await;
}

#[tokio::test(start_paused = true)]
async fn dead_members_are_evicted_from_a_full_roster() {
    let net = Net::default();
    let first = net.start(Spec { legacy: dead(ROSTER_MAX - 1), ..Spec::new(1, "eu") }).await;
    until("it is ready", || first.cluster.state() == NodeState::Ready).await;
    let second = net.start(Spec::new(2, "eu")).await;
    // They may only be late, for the first minute.
    until("the newcomer is told why it is not let in", || second.cluster.seed_refusal().is_some()).await;
    assert!(second.cluster.seed_refusal().unwrap().contains("256 members"), "{:?}", second.cluster.seed_refusal());
    assert!(second.cluster.state() != NodeState::Ready);
    first.ahead(61_000);
    until("it is let in", || second.cluster.state() == NodeState::Ready && knows(&first, &second)).await;
    first.ahead(0);
    second.post("a", "1").await;
    until("its writes arrive", || first.projections.fingerprint().unwrap().count == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_accepts_no_inbound_connections_still_replicates() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "eu"]).await;
    ready(&members).await;
    let third = net.start(Spec::new(3, "us")).await;
    // As if it told an address that only it knows.
    net.leave(3);
    members.push(third);
    ready(&members).await;
    members[2].post("a", "1").await;
    members[0].post("b", "2").await;
    converged(&members, 2).await;
    until("both sides say what is wrong", || {
        let here = about(&members[2], &members[0]).trouble.unwrap_or_default();
        let there = about(&members[0], &members[2]).trouble.unwrap_or_default();
        here.contains("cannot reach this node") && there.contains("cannot be reached")
    })
    .await;
    assert_eq!(members[2].cluster.unacknowledged_for(), None);
}

#[tokio::test(start_paused = true)]
async fn a_node_reports_writes_that_no_peer_has_acknowledged() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    ready(&members).await;
    members[0].cluster.set_cut(true);
    members[0].post("a", "1").await;
    until("it says so", || members[0].cluster.unacknowledged_for().is_some()).await;
    members[0].cluster.set_cut(false);
    until("it is over", || members[0].cluster.unacknowledged_for().is_none()).await;
    converged(&members, 1).await;
}

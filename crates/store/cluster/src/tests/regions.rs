//! Writes that wait for regions, and regions that must not begin a cluster.

use plimsoll_domain::id::{ArtifactId, TransitionId};
use plimsoll_domain::projection::FactKey;
use tokio::time::sleep;

use super::*;
use crate::projection::acknowledging::Ack;

const SHORT: Duration = Duration::from_millis(300);
const LONG: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn a_second_disk_in_the_same_region_is_no_second_region() {
    let net = Net::default();
    let members = net.start_all(&["eu", "eu", "us", "us"]).await;
    let [writer, neighbour, ..] = &members[..] else { unreachable!() };
    writer.post("a", "t-1").await;
    assert_eq!(writer.replicated(Ack::Regions(2), LONG).await, 2);
    converged(&members, 1).await;
    assert_eq!([Ack::Members(9), Ack::Regions(9)].map(|ack| writer.cluster.ack_capacity(ack)), [4, 2]);

    members[2..].iter().for_each(|member| member.cluster.set_cut(true));
    writer.post("a", "t-2").await;
    assert_eq!(writer.replicated(Ack::Members(2), LONG).await, 2);
    assert_eq!(writer.replicated(Ack::Regions(2), SHORT).await, 1);
    let keys = ["t-1", "t-2"].map(|id| FactKey::of_transition(&tenant(), &TransitionId::parse(id).unwrap()));
    assert_eq!(neighbour.cluster.replicated_facts(&keys[1..], Ack::Regions(2), SHORT).await.unwrap(), [1]);

    members[2].cluster.set_cut(false);
    assert_eq!(neighbour.cluster.replicated_facts(&keys, Ack::Regions(2), LONG).await.unwrap(), [2, 2]);
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_earlier_retirement_is_no_copy_of_a_later_one() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    let artifact = ArtifactId::parse("a").unwrap();
    let post_and_retire = async |id| {
        members[0].post("a", id).await;
        let deleted = members[0].projections.retire(&tenant(), artifact.clone(), Expectation::Any, author()).await;
        [deleted.unwrap().deletion_key(&tenant(), &artifact)]
    };
    let regions = async |key: [FactKey; 1], time_max| {
        members[0].cluster.replicated_facts(&key, Ack::Regions(2), time_max).await.unwrap()
    };
    assert_eq!(regions(post_and_retire("t-1").await, LONG).await, [2]);
    // The other refuses the second retirement for now, as its stamp is from the future.
    members[0].set_time_ahead(20_000);
    assert_eq!(regions(post_and_retire("t-2").await, SHORT).await, [1]);
    for member in members {
        member.stop().await;
    }
}

/// Node 1 is the first region. The others have all nodes as seeds.
fn joining(number: u8, region: &'static str) -> Spec {
    Spec { seeds: (1..=4).map(address).collect(), bootstrap: Bootstrap::Never, ..Spec::new(number, region) }
}

#[tokio::test(start_paused = true)]
async fn nodes_that_must_not_bootstrap_wait_for_the_first_region_however_long_that_takes() {
    let net = Net::default();
    let first = Spec::new(1, "eu");
    let engine = first.engine.clone();
    let founder = net.start(first).await;
    founder.post("a", "t").await;
    let cluster_id = founder.cluster.id();
    until("it is settled", || founder.cluster.context.identity.claim().is_settled).await;
    sleep(Duration::from_secs(1)).await;
    founder.stop().await;
    net.leave(1);

    let mut members = Vec::new();
    for number in 2..=4 {
        members.push(net.start(joining(number, "us")).await);
    }
    sleep(Duration::from_mins(5)).await;
    for member in &members {
        assert_eq!((member.cluster.size(), member.cluster.is_ready()), (3, false));
        assert!(
            member
                .cluster
                .awaited_cluster()
                .unwrap()
                .contains("waits for a ready member of its cluster at 127.0.0.1:1,")
        );
    }

    let founder = net.start(Spec { engine, seed: 11, ..Spec::new(1, "eu") }).await;
    for member in &members {
        until("it is ready", || member.cluster.is_ready()).await;
        assert_eq!(member.projections.fingerprint().unwrap().count, 1, "it was ready without the data");
        assert_eq!((member.cluster.id(), member.cluster.awaited_cluster()), (cluster_id, None));
    }
    for member in members.into_iter().chain([founder]) {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_must_not_bootstrap_restarts_alone_once_it_has_joined() {
    let net = Net::default();
    let founder = net.start(Spec::new(1, "eu")).await;
    let spec = joining(2, "us");
    let engine = spec.engine.clone();
    let member = net.start(spec).await;
    until("it is ready", || member.cluster.is_ready()).await;
    sleep(Duration::from_secs(2)).await;
    member.stop().await;
    founder.stop().await;
    net.leave(1);

    let member = net.start(Spec { engine, seed: 12, ..joining(2, "us") }).await;
    assert_eq!(member.cluster.awaited_cluster(), None);
    until("it is ready alone", || member.cluster.is_ready()).await;
    member.stop().await;
}

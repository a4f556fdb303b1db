//! How many copies of a fact each node receives.

use tokio::time::sleep;

use super::*;

const SETTLING: Duration = Duration::from_secs(20);

fn received(members: &[Member]) -> Vec<u64> {
    members.iter().map(|member| member.cluster.counts().facts_received.get()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_deletion_reaches_each_region_once() {
    let members = Net::default().start_all(&["a", "b", "c", "d", "e", "f"]).await;
    until_all_connected(&members).await;
    members[0].post("spec", "t-1").await;
    sleep(SETTLING).await;
    assert_eq!(received(&members), [0, 1, 1, 1, 1, 1]);
    let artifact = ArtifactId::parse("spec").unwrap();
    members[0].projections.retire(&tenant(), artifact, Expectation::Any, author()).await.unwrap();
    sleep(SETTLING).await;
    assert_eq!(received(&members), [0, 2, 2, 2, 2, 2]);
    converged(&members, 2).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_post_that_two_nodes_have_accepted_is_not_passed_on_by_the_others() {
    let members = Net::default().start_all(&["a", "b", "c", "d", "e", "f"]).await;
    until_all_connected(&members).await;
    sleep(SETTLING).await;
    tokio::join!(members[0].post("spec", "t-1"), members[1].post("spec", "t-1"));
    sleep(SETTLING).await;
    // Both originals, and their join from the node with the later stamp.
    assert_eq!(received(&members[2..]), [3, 3, 3, 3]);
    converged(&members, 1).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_node_fetches_each_fact_once_and_then_follows_all_feeds() {
    const FACTS: u64 = 180;
    let net = Net::default();
    let mut members = net.start_all(&NINE).await;
    until_all_connected(&members).await;
    for (number, member) in (0..FACTS).zip(members.iter().cycle()) {
        member.post(&format!("a-{number}"), &format!("t-{number}")).await;
    }
    converged(&members, FACTS).await;
    for (number, region) in [(10, "eu"), (11, "new")] {
        members.push(net.start(Spec::new(number, region)).await);
        let new = members.last().unwrap();
        until("it is ready", || new.cluster.is_ready()).await;
        assert_eq!(new.projections.fingerprint().unwrap().count, FACTS);
        sleep(SETTLING).await;
        assert_eq!(new.cluster.counts().facts_received.get(), FACTS, "in {region}");
    }
    for member in &members {
        member.post("later", &format!("from-{}", member.cluster.node())).await;
    }
    converged(&members, FACTS + 11).await;
    assert!(members.iter().all(|member| member.cluster.counts().repair_facts.get() == 0), "a feed has skipped facts");
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_node_gets_the_facts_that_its_first_peer_lacks() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "us"]).await;
    for number in 0..10 {
        members[0].post("spec", &format!("t-{number}")).await;
    }
    converged(&members, 10).await;
    members[0].cluster.set_cut(true);
    members[1].post("spec", "only-in-us").await;
    members[1].cluster.set_cut(true);
    members[0].cluster.set_cut(false);
    members.push(net.start(Spec::new(3, "eu")).await);
    until("it has the first copy", || members[2].projections.fingerprint().unwrap().count == 10).await;
    members[0].cluster.set_cut(true);
    members[1].cluster.set_cut(false);
    converged(&members[1..], 11).await;
    stop_all(members).await;
}

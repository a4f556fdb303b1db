//! One DNS name as the only seed, and empty nodes at the addresses of a running cluster's seeds.

use tokio::time::sleep;

use super::*;
use crate::members::cluster_id::Declined;
use crate::members::outage::Outage;
use crate::members::seed_survey;
use crate::net::link::LinkError;

const NAME: &str = "nodes.example:1";

fn waiting(number: u8, seeds: &[String]) -> Spec {
    Spec { seeds: seeds.to_vec(), bootstrap: Bootstrap::Never, ..Spec::new(number, "eu") }
}

#[tokio::test(start_paused = true)]
async fn nodes_find_each_other_by_one_name_even_if_it_leads_to_themselves_first() {
    let net = Net::default();
    net.names.lock().unwrap().insert(NAME.to_owned(), (1..=4).map(address).collect());
    let mut members = Vec::new();
    for number in 1..=3 {
        members.push(net.start(waiting(number, &[NAME.to_owned()])).await);
    }
    // The silent address may belong to a cluster that exists already.
    let refusal = members[0].cluster.init().await.unwrap_err().to_string();
    assert!(refusal.contains(&address(4)), "{refusal}");

    members.push(net.start(waiting(4, &[NAME.to_owned()])).await);
    members[0].cluster.init().await.unwrap();
    until_all_connected(&members).await;
    assert!(members.iter().all(|member| member.cluster.id() == members[0].cluster.id()));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn empty_seeds_do_not_start_a_second_cluster_while_the_first_calls_them() {
    let net = Net::default();
    let seeds = [address(1), address(2)];
    let mut members = net.start_all(&["eu", "eu"]).await;
    members.push(net.start(waiting(3, &seeds)).await);
    members[2].post("spec", "t-1").await;
    converged(&members, 1).await;
    sleep(Duration::from_secs(5)).await;
    let survivor = members.pop().unwrap();
    stop_all(members).await;

    let disks = [Memory::new(), Memory::new()];
    // The second start comes right after the survivor was refused, so its next call takes longest.
    for start in [10, 20] {
        let mut empty = Vec::new();
        for (number, engine) in (1..).zip(disks.clone()) {
            let identity = u64::from(number) + 10;
            empty.push(net.start(Spec { identity, engine, seed: identity + start, ..waiting(number, &seeds) }).await);
        }
        let refusal = empty[0].cluster.init().await.unwrap_err().to_string();
        assert!(refusal.contains(&address(3)), "{refusal}");
        sleep(Duration::from_mins(2)).await;
        for node in &empty {
            let advice = node.cluster.awaited_cluster().unwrap();
            assert!(advice.contains(&address(3)) && !advice.contains("cluster init"), "{advice}");
        }
        let refused = || empty[0].cluster.counts().callers_refused.get();
        let before = refused();
        until("the survivor calls again", || refused() > before).await;
        stop_all(empty).await;
    }
    survivor.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_closed_port_at_a_name_with_only_ipv6_addresses_points_to_peer_listen() {
    let net = Net::default();
    net.names.lock().unwrap().insert(NAME.to_owned(), vec!["[::1]:1".to_owned()]);
    let member = net.start(waiting(1, &[NAME.to_owned(), address(2)])).await;
    let refusal = member.cluster.init().await.unwrap_err().to_string();
    assert_eq!(refusal.matches("`peer_listen`").count(), 1, "{refusal}");
}

#[tokio::test(start_paused = true)]
async fn a_survey_stays_a_question_if_the_node_has_joined_in_the_meantime() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "eu"]).await;
    until_all_connected(&members).await;
    members.push(net.start(Spec { seeds: Vec::new(), ..Spec::new(3, "eu") }).await);
    let asker = &members[1].cluster.context;
    asker.identity.settle();
    // The first one knows the asker, and the second one is a stranger.
    for (seed, number) in [(&members[0], 1), (&members[2], 3)] {
        let answer = seed_survey::ask(asker, &address(number), address(number)).await;
        assert_eq!(answer, Some((address(number), seed.cluster.context.identity.claim().into())));
        assert_eq!(seed.cluster.counts().callers_refused.get(), 0);
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_handshake_that_has_only_lost_a_race_is_not_counted_as_a_failure() {
    let net = Net::default();
    let member = net.start(Spec::new(1, "eu")).await;
    let failures_after = |error: LinkError| {
        Outage::new().failed(&member.cluster.context, None, NAME, &error);
        member.cluster.counts().links_failed.get()
    };
    assert_eq!(failures_after(Declined::Outdated.into()), 0);
    assert_eq!(failures_after(LinkError::AtAddress(address(2), Box::new(Declined::Outdated.into()))), 0);
    assert_eq!(failures_after(Declined::Replaced.into()), 1);
    member.stop().await;
}

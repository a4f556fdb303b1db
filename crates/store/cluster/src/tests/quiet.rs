//! A healthy cluster with several nodes in each region reports no problem.

use plimsoll_wire::http::v1::FreshnessState;
use tokio::time::sleep;

use super::*;
use crate::members::roster::Liveness;

async fn assert_no_problem(members: &[Member]) {
    for member in members {
        member.cluster.probe_and_wait().await;
        let own_facts = member.projections.fingerprint().unwrap();
        assert_eq!(member.cluster.freshness().state, FreshnessState::Current);
        for status in member.cluster.members() {
            let is_in_contact = status.liveness == Liveness::Alive && status.is_connected && status.silence.is_none();
            assert!(is_in_contact && status.trouble.is_none(), "{status:?}");
            assert!(status.facts == Some(own_facts) && status.clock_offset.is_some(), "{status:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn members_whose_feeds_are_not_followed_are_shown_with_their_current_facts() {
    let members = Net::default().start_all(&NINE).await;
    until_all_connected(&members).await;
    for (round, member) in (1..).zip(&members[..2]) {
        member.post("spec", &format!("t-{round}")).await;
        converged(&members, round).await;
        sleep(Duration::from_secs(15)).await;
        assert_no_problem(&members).await;
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_relay_adds_little_to_the_staleness() {
    let members = Net::default().start_all(&NINE).await;
    until_all_connected(&members).await;
    sleep(Duration::from_secs(15)).await;
    for _ in 0..100 {
        sleep(Duration::from_millis(130)).await;
        let staleness = members.iter().map(|member| member.cluster.freshness().staleness.unwrap()).max().unwrap();
        assert!(staleness <= Duration::from_secs(6), "{staleness:?}");
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_cut_off_does_not_make_others_count_as_down() {
    let members = Net::default().start_all(&NINE[..6]).await;
    until_all_connected(&members).await;
    members[0].cluster.set_cut(true);
    sleep(Duration::from_mins(1)).await;
    assert!(members[0].cluster.members().iter().all(|status| status.liveness == Liveness::Down));
    members[0].cluster.set_cut(false);
    for _ in 0..200 {
        sleep(Duration::from_millis(100)).await;
        let others = members[1].cluster.members().into_iter().filter(|status| status.member.peer != address(1));
        assert!(others.map(|status| status.liveness).all(|liveness| liveness != Liveness::Down));
    }
    sleep(Duration::from_secs(40)).await;
    assert_no_problem(&members).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn overloaded_nodes_finish_slow_handshakes_and_do_not_blame_addresses() {
    let net = Net::default();
    let members = net.start_all(&NINE[..4]).await;
    until_all_connected(&members).await;
    *net.accept_delay.lock().unwrap() = Duration::from_secs(7);
    members.iter().for_each(|member| net.hang(&member.address));
    let is_cut_off = |member: &Member| member.cluster.members().iter().any(|status| !status.is_connected);
    until("connections are given up", || members.iter().all(is_cut_off)).await;
    for _ in 0..60 {
        sleep(Duration::from_secs(1)).await;
        let troubles = members.iter().flat_map(|member| member.cluster.members()).filter_map(|status| status.trouble);
        assert_eq!(troubles.into_iter().find(|trouble| trouble.contains("cannot be reached")), None);
    }
    assert_no_problem(&members).await;
    stop_all(members).await;
}

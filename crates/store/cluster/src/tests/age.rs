//! Staleness of reads: a node never reports fresher or more complete data than it has.

use plimsoll_wire::http::v1::FreshnessState;

use super::*;
use crate::status::NodeState;

/// Two nodes that have met, and are cut off from each other since.
async fn cut_off(net: &Net) -> (Vec<Member>, Instant) {
    let members = net.start_all(&["eu", "us"]).await;
    let known = || members.iter().all(|member| member.cluster.freshness().staleness.is_some());
    until("both have heard of each other", known).await;
    let ready = || members.iter().all(|member| member.cluster.state() == NodeState::Ready);
    until("both are ready", ready).await;
    members[0].cluster.set_cut(true);
    let cut = Instant::now();
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    (members, cut)
}

async fn start_current(net: &Net, regions: &[&'static str]) -> Vec<Member> {
    let members = net.start_all(regions).await;
    tokio::time::sleep(Duration::from_secs(30)).await;
    until("all are current", || members.iter().all(|member| verdict(member).0 == FreshnessState::Current)).await;
    members
}

/// The state of a member, and its missing regions.
fn verdict(member: &Member) -> (FreshnessState, String) {
    let freshness = member.cluster.freshness();
    let regions: Vec<&str> = freshness.regions_missing.iter().map(|region| region.as_str()).collect();
    (freshness.state, regions.join(" "))
}

#[tokio::test(start_paused = true)]
async fn a_region_is_degraded_while_one_of_its_members_is_left_and_missing_after_that() {
    let net = Net::default();
    let mut members = start_current(&net, &["eu", "us", "ap", "ap"]).await;
    let degraded = |member: &Member| member.cluster.freshness().regions_degraded;
    members.pop().unwrap().stop().await;
    tokio::time::sleep(Duration::from_secs(30)).await;
    for member in &members {
        assert_eq!(verdict(member), (FreshnessState::Stale, String::new()));
        assert_eq!(degraded(member), [members[2].cluster.here().region.clone()]);
    }
    members.pop().unwrap().stop().await;
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert_eq!((verdict(&members[0]).1.as_str(), degraded(&members[0])), ("ap", Vec::new()));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn both_sides_of_a_cut_know_within_14_seconds() {
    let net = Net::default();
    let members = start_current(&net, &["eu", "us", "ap"]).await;
    members[2].cluster.set_cut(true);
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert_eq!(verdict(&members[0]), (FreshnessState::Stale, "ap".to_owned()));
    assert_eq!(verdict(&members[2]), (FreshnessState::CutOff, "eu us".to_owned()));
    let no_contact = members[2].cluster.freshness().no_contact.unwrap();
    assert!((14..=18).contains(&no_contact.as_secs()), "{no_contact:?}");
    members[2].cluster.set_cut(false);
    until("all are current", || members.iter().all(|member| verdict(member).0 == FreshnessState::Current)).await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cut_within_the_only_region_makes_a_node_stale() {
    let net = Net::default();
    let members = start_current(&net, &["eu", "eu"]).await;
    members[1].cluster.set_cut(true);
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert_eq!(verdict(&members[1]), (FreshnessState::Stale, String::new()));
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn news_through_a_relay_is_at_most_two_heartbeats_old() {
    let net = Net::default();
    let members = start_current(&net, &["eu", "eu", "us", "us"]).await;
    for _ in 0..300 {
        tokio::time::sleep(Duration::from_millis(100)).await;
        for member in &members {
            let staleness = member.cluster.freshness().staleness.unwrap();
            assert!(staleness <= Duration::from_millis(8_100), "{staleness:?}");
        }
    }
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn staleness_keeps_growing_when_the_wall_clock_is_stepped() {
    let net = Net::default();
    let (members, cut) = cut_off(&net).await;
    let age = || members[1].cluster.freshness().staleness.unwrap();
    for ahead in [0, -1_400, -5_000] {
        members[1].ahead(ahead);
        let least = cut.elapsed();
        assert!(age() >= least, "{:?} with the clock {ahead} ms ahead, and nothing for {least:?}", age());
    }
    // A machine that slept finds its wall clock ahead of all other clocks.
    members[1].ahead(3_600_000);
    assert!(age() >= Duration::from_secs(3_600), "{:?}", age());
    tokio::time::sleep(Duration::from_millis(600)).await;
    assert!(members[1].projections.fence().is_none(), "clock samples from before the suspend are ignored");
    for member in members {
        member.stop().await;
    }
}

/// One of two neighbours follows the node far away, and tells the other of it: by a clock that was set since it was started.
#[tokio::test(start_paused = true)]
async fn relayed_staleness_keeps_growing_when_the_clock_of_the_relay_is_set_back() {
    let told_by = async |relay: usize| {
        let net = Net::default();
        let members = net.start_all(&["eu", "eu", "us"]).await;
        let known = || members.iter().all(|member| member.cluster.freshness().staleness.is_some());
        until("all have heard of each other", known).await;
        // By more than the time between two heartbeats, which hides less.
        members[relay].ahead(-9_000);
        tokio::time::sleep(Duration::from_secs(5)).await;
        members[2].cluster.set_cut(true);
        let cut = Instant::now();
        while cut.elapsed() < Duration::from_secs(12) {
            let least = cut.elapsed();
            let age = members[1 - relay].cluster.freshness().staleness.unwrap();
            assert!(age >= least, "staleness is {age:?}, but the remote region has been silent for {least:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        for member in members {
            member.stop().await;
        }
    };
    tokio::join!(told_by(0), told_by(1));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_reached_no_peer_is_catching_up_with_unknown_staleness() {
    let net = Net::default();
    let member = net.start(Spec { seeds: vec![address(1)], ..Spec::new(2, "us") }).await;
    let artifact = ArtifactId::parse("a").unwrap();
    let key = || plimsoll_domain::projection::RefKey { target_repo: "acme/web".into(), idempotency_key: "k".into() };
    let asked = async || member.cluster.ask_refs(&tenant(), &artifact, [key()]).await.unwrap();
    assert!(asked().await.is_catching_up);
    assert_eq!(member.cluster.freshness().staleness, None);
    until("it goes on alone", || member.cluster.state() == NodeState::Ready).await;
    assert!(asked().await.is_catching_up, "those it does not know may know the ref");
    member.stop().await;
}

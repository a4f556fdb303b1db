//! More members come and go than the roster has room for.

use plimsoll_domain::split_mix::mix;
use plimsoll_storage::projection::Bookmark;
use plimsoll_test_size::small_or_full;
use plimsoll_wire::http::v1::FreshnessState;
use tokio::time::sleep;

use super::*;
use crate::members::standing::Standing;

const MEMBERS_MAX: usize = 12;

fn spec(number: u8, region: &'static str) -> Spec {
    Spec { members_max: MEMBERS_MAX, seeds: vec![address(1), address(2)], ..Spec::new(number, region) }
}

async fn start_three(net: &Net, third: &Memory) -> Vec<Member> {
    let members = vec![
        net.start(spec(1, "eu")).await,
        net.start(spec(2, "us")).await,
        net.start(Spec { engine: third.clone(), ..spec(3, "ap") }).await,
    ];
    until_all_connected(&members).await;
    members
}

/// Each visitor joins, posts, and leaves.
async fn pass_through(net: &Net, visitors: std::ops::Range<u64>) {
    for number in visitors {
        let visitor = net.start(Spec { identity: mix(number), seed: 100 + number, ..spec(9, "spare") }).await;
        until("it is ready", || visitor.cluster.is_ready()).await;
        visitor.post(&format!("visit-{number}"), &format!("t-{number}")).await;
        visitor.cluster.leave(Duration::from_mins(1)).await.unwrap();
        visitor.stop().await;
    }
}

fn is_current(member: &Member) -> bool {
    member.cluster.freshness().state == FreshnessState::Current
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_cut_off_is_not_current_while_it_lacks_the_posts_of_members_that_it_has_never_met() {
    let net = Net::default();
    let members = start_three(&net, &Memory::new()).await;
    let mut visits = 2 * MEMBERS_MAX as u64;
    pass_through(&net, 0..visits).await;
    for missed in [1, 2 * MEMBERS_MAX as u64] {
        until("all are current", || members.iter().all(is_current)).await;
        members[2].cluster.set_cut(true);
        pass_through(&net, visits..visits + missed).await;
        visits += missed;
        sleep(Duration::from_secs(20)).await;
        members[2].cluster.set_cut(false);
        until("it is current", || is_current(&members[2])).await;
        assert_eq!(members[2].projections.fingerprint().unwrap().count, visits);
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_stopped_does_not_bring_back_a_member_that_has_long_left() {
    let net = Net::default();
    let disk = Memory::new();
    let mut members = start_three(&net, &disk).await;
    members.push(net.start(spec(4, "sa")).await);
    until_all_connected(&members).await;
    let leaving = members.pop().unwrap();
    members.pop().unwrap().stop().await;
    leaving.cluster.leave(Duration::from_mins(1)).await.unwrap();
    leaving.stop().await;
    pass_through(&net, 0..2 * MEMBERS_MAX as u64).await;
    members.push(net.start(Spec { engine: disk, seed: 33, ..spec(3, "ap") }).await);
    until("all are current", || members.iter().all(is_current)).await;
    assert!(members.iter().all(|member| member.cluster.size() == 3));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_short_position_covers_the_posts_of_all_former_members_even_at_a_new_node() {
    let net = Net::default();
    let disk = Memory::new();
    let mut members = start_three(&net, &disk).await;
    let visits = small_or_full(30, 100);
    pass_through(&net, 0..visits).await;
    members.pop().unwrap().stop().await;
    members.push(net.start(Spec { engine: disk, seed: 33, ..spec(3, "ap") }).await);
    members.push(net.start(spec(4, "sa")).await);
    until("all are current", || members.iter().all(is_current)).await;
    sleep(Duration::from_secs(10)).await;
    let seen = members[0].cluster.closed_time();
    let bookmark =
        Bookmark { position: members[0].projections.position(), portable: Some(members[0].cluster.portable(seen)) };
    let text = bookmark.to_string();
    assert!(text.len() < 120, "{text}");
    for member in &members {
        let seen = member.cluster.expanded(&text.parse().unwrap()).portable.unwrap().seen;
        assert!((0..visits).all(|number| seen.includes(NodeId::new(mix(number)))));
        assert!(member.cluster.all_members_are_in(&seen));
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_node_learns_for_how_long_a_member_has_been_dead() {
    let net = Net::default();
    let mut members = start_three(&net, &Memory::new()).await;
    members.pop().unwrap().stop().await;
    net.leave(3);
    sleep(Duration::from_secs(45)).await;
    members.push(net.start(spec(4, "ap")).await);
    let context = Arc::clone(&members[2].cluster.context);
    let standing = || context.roster.peer(NodeId::new(3), |peer| context.standing(peer));
    sleep(Duration::from_secs(5)).await;
    assert_eq!(standing(), Some(Standing::Living));
    sleep(Duration::from_secs(11)).await;
    assert_eq!(standing(), Some(Standing::LongDead));
    assert!(!is_current(&members[2]), "it may hold writes");
    drop(context);
    stop_all(members).await;
}

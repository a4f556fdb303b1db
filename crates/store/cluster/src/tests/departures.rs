//! Members that die, and the time until they can be forgotten.

use plimsoll_test_size::small_or_full;
use tokio::time::sleep;

use super::*;
use crate::members::leaving::LeaveError;
use crate::members::roster::Liveness;

const FORGETTABLE_AFTER: Duration = Duration::from_secs(35);

/// A machine that loses its power closes no connection.
async fn cut_power(net: &Net, member: Member, number: u8) -> NodeId {
    let node = member.cluster.node();
    net.leave(number);
    net.hang(&member.address);
    member.cluster.set_cut(true);
    member.stop().await;
    node
}

#[tokio::test(start_paused = true)]
async fn any_node_can_forget_a_dead_member_in_time_even_after_many_have_left() {
    let net = Net::default();
    let mut members = net.start_all(&NINE[..6]).await;
    for number in 7..19 {
        let guest = net.start(Spec { seeds: vec![address(1)], ..Spec::new(number, "spare") }).await;
        until("it is ready", || guest.cluster.is_ready()).await;
        guest.cluster.leave(Duration::from_mins(1)).await.unwrap();
        guest.stop().await;
        net.leave(number);
    }
    for number in (small_or_full(6, 4)..=6).rev() {
        until_all_connected(&members).await;
        let dead = cut_power(&net, members.pop().unwrap(), number).await;
        sleep(FORGETTABLE_AFTER).await;
        members[usize::from(number) % 3].cluster.forget(dead).await.unwrap();
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_dead_member_is_never_forgotten_automatically() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "eu", "us"]).await;
    until_all_connected(&members).await;
    let dead = cut_power(&net, members.pop().unwrap(), 3).await;
    assert!(matches!(members[0].cluster.forget(dead).await, Err(LeaveError::Connected(_))));
    sleep(Duration::from_mins(20)).await;
    assert!(members.iter().all(|member| member.cluster.size() == 3));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_stopping_does_not_take_over_the_data_of_another() {
    let members = Net::default().start_all(&["eu", "us"]).await;
    until_all_connected(&members).await;
    members[0].post("spec", "t-1").await;
    members[1].cluster.begin_stopping();
    let refused = members[0].cluster.leave(Duration::from_secs(5)).await;
    assert!(matches!(refused, Err(LeaveError::Unreplicated { .. })), "{refused:?}");
    assert!(!members[0].cluster.has_left());
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_behind_a_broken_link_is_not_down_just_because_the_witness_is_slow() {
    let net = Net::default();
    let without = |number| Net { unreachable: Some(address(number)), ..net.clone() };
    let members = vec![
        net.start(Spec::new(1, "eu")).await,
        without(3).start(Spec::new(2, "us")).await,
        without(2).start(Spec::new(3, "ap")).await,
    ];
    sleep(Duration::from_mins(1)).await;
    net.hang(&address(1));
    for _ in 0..10 {
        sleep(Duration::from_secs(1)).await;
        assert_eq!(members[1].cluster.members()[1].member.peer, address(3));
        assert_ne!(members[1].cluster.members()[1].liveness, Liveness::Down);
    }
    stop_all(members).await;
}

//! Members with different releases.

use plimsoll_wire::peer::{NEWEST, OLDEST};
use tokio::time::sleep;

use super::*;

const PREVIOUS: Versions = Versions { oldest: 4, newest: OLDEST };
const TOO_OLD: Versions = Versions { oldest: 4, newest: OLDEST - 1 };

#[tokio::test(start_paused = true)]
async fn a_member_with_the_previous_release_counts_until_it_is_upgraded_even_while_it_is_down() {
    let (net, disk) = (Net::default(), Memory::new());
    let second = |versions, seed| Spec { engine: disk.clone(), versions, seed, ..Spec::new(2, "us") };
    let mut members = vec![net.start(Spec::new(1, "eu")).await, net.start(second(PREVIOUS, 2)).await];
    until_all_connected(&members).await;
    assert!(members.iter().all(|member| member.cluster.has_member_before(NEWEST)));
    members.pop().unwrap().stop().await;
    sleep(Duration::from_mins(1)).await;
    assert!(members[0].cluster.has_member_before(NEWEST));
    members[0].post("spec", "t-1").await;
    assert!(!members[0].projections.upgrade().await.unwrap());
    members.push(net.start(second(SPOKEN, 3)).await);
    until("all are upgraded", || members.iter().all(|member| !member.cluster.has_member_before(NEWEST))).await;
    assert!(members[0].projections.upgrade().await.unwrap());

    members.pop().unwrap().stop().await;
    members.push(net.start(second(PREVIOUS, 4)).await);
    until("it cannot go back", || members[1].cluster.outdated().is_some()).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_too_old_is_refused_and_holds_nothing_back() {
    let (net, disk) = (Net::default(), Memory::new());
    let third = |versions, seed| Spec { engine: disk.clone(), versions, seed, ..Spec::new(3, "ap") };
    let mut members = net.start_all(&["eu", "us"]).await;
    members.push(net.start(third(SPOKEN, 3)).await);
    until_all_connected(&members).await;
    members.pop().unwrap().stop().await;

    let old = net.start(third(TOO_OLD, 4)).await;
    members[0].post("spec", "t-1").await;
    converged(&members, 1).await;
    for _ in 0..24 {
        sleep(Duration::from_secs(5)).await;
        assert!(old.cluster.outdated().is_some());
    }
    assert!(members.iter().all(|member| member.cluster.outdated().is_none()));
    assert!(members[0].cluster.members()[1].trouble.as_ref().unwrap().contains("upgrade it"));
    old.stop().await;
    members.push(net.start(third(SPOKEN, 5)).await);
    converged(&members, 1).await;
    stop_all(members).await;
}

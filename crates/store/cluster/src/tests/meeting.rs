//! Membership: which nodes connect to each other.

use plimsoll_domain::projection::reconcile::{Question, Range};
use plimsoll_storage::error::{Fence, WriteError};
use plimsoll_wire::peer::v1::encode_question;

use super::*;
use crate::members::leaving::LeaveError;
use crate::net::endpoint::Endpoint;
use crate::net::link::LinkError;
use crate::status::NodeState;

/// Whether `member` is connected to the peer with this number.
pub(crate) fn is_connected(member: &Member, number: u64) -> bool {
    let members = member.cluster.members();
    members.iter().any(|other| other.member.node == NodeId::new(number) && other.is_connected)
}

pub(crate) async fn met(members: &[Member]) {
    until("all have met", || {
        members.iter().all(|member| {
            let others = member.cluster.members();
            others.len() == members.len() - 1 && others.iter().all(|other| other.is_connected && other.facts.is_some())
        })
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nodes_with_different_cluster_names_refuse_each_other() {
    let net = Net::default();
    let one = net.start(Spec::new(1, "eu")).await;
    let other = net.start(Spec { cluster: "other", ..Spec::new(2, "eu") }).await;
    until("it was turned away", || one.cluster.counts().callers_refused.get() > 0).await;
    assert!(one.cluster.members().is_empty() && other.cluster.members().is_empty());
    one.stop().await;
    other.stop().await;
}

#[tokio::test(start_paused = true)]
async fn nodes_of_adjacent_versions_replicate_both_ways() {
    let net = Net::default();
    let old = Versions { newest: SPOKEN.oldest, ..SPOKEN };
    let members =
        vec![net.start(Spec { versions: old, ..Spec::new(1, "eu") }).await, net.start(Spec::new(2, "us")).await];
    for number in 0..50 {
        members[number % 2].post(&format!("a-{number}"), &format!("t-{number}")).await;
    }
    converged(&members, 50).await;
    let versions = Versions { oldest: SPOKEN.newest, ..SPOKEN };
    let too_new = net.start(Spec { versions, ..Spec::new(3, "eu") }).await;
    until("it was turned away", || members.iter().any(|member| member.cluster.counts().callers_refused.get() > 0))
        .await;
    assert!(!is_connected(&members[0], 3));
    for member in members.into_iter().chain([too_new]) {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_roster_outlives_a_restart_without_seeds() {
    let net = Net::default();
    let engine = Memory::new();
    let mut members = vec![
        net.start(Spec { engine: engine.clone(), ..Spec::new(1, "eu") }).await,
        net.start(Spec::new(2, "us")).await,
    ];
    met(&members).await;
    members.remove(0).stop().await;
    members.push(net.start(Spec { engine, seeds: Vec::new(), ..Spec::new(1, "eu") }).await);
    met(&members).await;
    members[1].post("a", "t").await;
    converged(&members, 1).await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_left_can_rejoin_only_with_a_new_id() {
    let net = Net::default();
    let engine = Memory::new();
    let mut members = vec![
        net.start(Spec::new(1, "eu")).await,
        net.start(Spec::new(2, "us")).await,
        net.start(Spec { engine: engine.clone(), ..Spec::new(3, "ap") }).await,
    ];
    members[2].post("a", "t").await;
    met(&members).await;
    members[2].cluster.leave(Duration::from_secs(60)).await.unwrap();
    let refused = members[2].try_post("a", "t-2").await;
    assert!(matches!(refused, Err(WriteError::Fenced(Fence::NoMember))), "{refused:?}");
    until("the others know", || members[..2].iter().all(|member| member.cluster.size() == 2)).await;
    members.pop().unwrap().stop().await;
    assert!(members.iter().any(|member| member.projections.fingerprint().unwrap().count == 1), "nothing is lost");
    let again = net.start(Spec { engine, ..Spec::new(3, "ap") }).await;
    assert_eq!(again.projections.fence(), Some(Fence::NoMember), "it has not forgotten that it left");
    again.stop().await;
    let new = net.start(Spec { identity: 33, ..Spec::new(3, "ap") }).await;
    members.push(new);
    converged(&members, 1).await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_two_nodes_cannot_leave_at_the_same_time() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    met(&members).await;
    let ready = || members.iter().all(|member| member.cluster.is_ready());
    until("both are ready", ready).await;
    let time_max = Duration::from_secs(1);
    let (one, other) = tokio::join!(members[0].cluster.leave(time_max), members[1].cluster.leave(time_max));
    for left in [one, other] {
        assert!(matches!(left, Err(LeaveError::Unreplicated { .. })), "{left:?}");
    }
    members[0].cluster.leave(time_max).await.expect("one of them can leave");
    assert_eq!(members[1].cluster.size(), 1);
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_cannot_leave_until_a_peer_has_all_its_facts() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    met(&members).await;
    let [one, two] = <[Member; 2]>::try_from(members).map_err(|_| "two").unwrap();
    two.stop().await;
    until("it is seen to be gone", || !is_connected(&one, 2)).await;
    one.post("a", "t").await;
    let left = one.cluster.leave(Duration::from_millis(100)).await;
    assert!(matches!(left, Err(LeaveError::Unreplicated { .. })), "{left:?}");
    one.post("a", "t-2").await;
    // It was there a moment ago, and may be there for others.
    let forgotten = one.cluster.forget(NodeId::new(2)).await;
    assert!(matches!(forgotten, Err(LeaveError::Connected(_))), "{forgotten:?}");
    assert!(matches!(one.cluster.forget(NodeId::new(7)).await, Err(LeaveError::NoSuchMember(_))));
    one.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_down_can_be_forgotten() {
    let net = Net::default();
    let engine = Memory::new();
    let members = vec![
        net.start(Spec { engine: engine.clone(), ..Spec::new(1, "eu") }).await,
        net.start(Spec::new(2, "us")).await,
    ];
    met(&members).await;
    for member in members {
        member.stop().await;
    }
    let one = net.start(Spec { engine, ..Spec::new(1, "eu") }).await;
    assert_eq!(one.cluster.size(), 2);
    one.cluster.forget(NodeId::new(2)).await.unwrap();
    assert_eq!(one.cluster.size(), 1);
    one.stop().await;
}

#[tokio::test(start_paused = true)]
async fn only_the_node_with_a_skewed_clock_is_fenced() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "us"]).await;
    members.push(net.start(Spec { ahead_ms: 30_000, ..Spec::new(3, "ap") }).await);
    until("it is fenced", || members[2].projections.fence() == Some(Fence::Clock)).await;
    assert_eq!(members[2].cluster.state(), NodeState::ClockFenced);
    for member in &members[..2] {
        member.post("a", &format!("t-{}", member.address)).await;
    }
    converged(&members, 2).await;
    members[2].cluster.set_cut(true);
    tokio::time::sleep(Duration::from_millis(1_200)).await;
    assert_eq!(members[2].projections.fence(), Some(Fence::Clock), "an isolated node stays fenced");
    members[2].ahead(0);
    members[2].cluster.set_cut(false);
    until("it is let go", || members[2].projections.fence().is_none()).await;
    for member in members {
        member.stop().await;
    }
}

/// Neither of two can tell whose clock is off.
#[tokio::test(start_paused = true)]
async fn a_fact_from_the_future_is_reported_in_the_status_of_its_member() {
    let net = Net::default();
    let one = net.start(Spec::new(1, "eu")).await;
    let ahead = net.start(Spec { ahead_ms: 30_000, ..Spec::new(2, "us") }).await;
    ahead.post("a", "t").await;
    let trouble = || one.cluster.members().first().and_then(|member| member.trouble.clone()).unwrap_or_default();
    until("it says why the fact is not taken over", || trouble().starts_with("the timestamp is ")).await;
    for member in [one, ahead] {
        member.stop().await;
    }
}

/// Whatever the others stamp lies in its future then, and none of it is taken over.
#[tokio::test(start_paused = true)]
async fn a_clock_that_is_behind_is_detected_under_continuous_writes() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "us"]).await;
    members[0].post("a", "a").await;
    members[1].post("b", "b").await;
    members.push(net.start(Spec { ahead_ms: -30_000, ..Spec::new(3, "ap") }).await);
    let posting = async {
        for turn in 0..=u32::MAX {
            members[0].post("a", &format!("a-{turn}")).await;
            members[1].post("b", &format!("b-{turn}")).await;
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        biased;
        () = posting => {}
        () = until("it is fenced", || members[2].projections.fence() == Some(Fence::Clock)) => {}
    }
    for member in members {
        member.stop().await;
    }
}

/// A question for which there is much time is asked on a connection that hangs. The peer is silent on it, so it is made anew;
/// the question need not wait for its time.
#[tokio::test(start_paused = true)]
async fn a_pending_request_fails_when_its_connection_ends() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    until("they have met", || members.iter().all(|member| member.cluster.context.lifecycle.is_ready())).await;
    let link = members[0].cluster.context.roster.link(NodeId::new(2)).unwrap();
    net.hang(&members[1].address);
    let question = encode_question(&Question::Compare(vec![Range::WHOLE]));
    let asked = link.ask(Endpoint::Differ, question, Duration::from_secs(3_600)).await;
    assert!(matches!(asked, Err(LinkError::Ended)), "{asked:?}");
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_cannot_leave_for_a_full_disk_remains_a_member() {
    let (net, engine) = (Net::default(), Memory::new());
    let members =
        [net.start(Spec { engine: engine.clone(), ..Spec::new(1, "eu") }).await, net.start(Spec::new(2, "us")).await];
    until("both are ready", || members.iter().all(|member| member.cluster.is_ready())).await;
    engine.fill_disk();
    let left = members[0].cluster.leave(Duration::from_secs(1)).await;
    assert!(matches!(left, Err(LeaveError::Write(_))), "{left:?}");
    assert_eq!((members[0].cluster.state(), members[0].projections.fence()), (NodeState::Ready, None));
}

/// Writes that it accepted during the second attempt could be missing from the data that it hands over.
#[tokio::test(start_paused = true)]
async fn a_failed_attempt_to_leave_does_not_lift_the_fence_of_another() {
    let members = Net::default().start_all(&["eu", "us"]).await;
    met(&members).await;
    members[1].cluster.set_cut(true);
    let leave = |seconds| members[0].cluster.leave(Duration::from_secs(seconds));
    let post = async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        members[0].try_post("a", "t").await
    };
    let (first, second, posted) = tokio::join!(leave(1), leave(5), post);
    assert!(first.is_err() && second.is_err());
    assert!(matches!(posted, Err(WriteError::Fenced(Fence::NoMember))), "{posted:?}");
    members[0].post("a", "t").await;
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_attempt_to_leave_is_rolled_back() {
    let members = Net::default().start_all(&["eu", "us"]).await;
    met(&members).await;
    members[1].cluster.set_cut(true);
    let leaving = members[0].cluster.leave(Duration::from_secs(5));
    tokio::time::timeout(Duration::from_secs(1), leaving).await.expect_err("no member can take the data");
    assert_ne!(members[0].cluster.state(), NodeState::Leaving);
    members[0].post("a", "t").await;
}

//! Nodes whose release cannot read the data of the cluster.

use plimsoll_domain::projection::IdScope;
use plimsoll_wire::peer::HAS_AMENDMENTS;
use tokio::time::sleep;

use super::*;

const PREVIOUS: Versions = Versions { newest: HAS_AMENDMENTS - 1, ..SPOKEN };

/// Posts as a limited token does, which the previous release cannot read.
async fn use_new_feature(member: &Member) {
    let draft =
        Draft { artifact_id: "a".into(), transition_id: "t".into(), status: Some("open".into()), ..Draft::default() };
    let post = Post {
        submission: Submission::parse(draft).unwrap(),
        expectation: Expectation::Any,
        author: Some(Author::parse("ci").unwrap()),
        common_protocol: HAS_AMENDMENTS,
        id_scope: IdScope::Artifact,
    };
    until("it takes posts", || member.projections.fence().is_none()).await;
    member.projections.submit(&tenant(), post).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_late_node_of_the_previous_release_is_refused_and_holds_nothing_back() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    until_all_connected(&members).await;
    use_new_feature(&members[0]).await;
    converged(&members, 1).await;
    let late = net.start(Spec { versions: PREVIOUS, ..Spec::new(3, "ap") }).await;
    sleep(Duration::from_mins(2)).await;
    assert!(!late.cluster.is_ready());
    assert!(late.cluster.seed_refusal().unwrap().contains("cannot read the data"));
    assert!(members.iter().all(|member| member.cluster.size() == 2 && member.cluster.outdated().is_none()));
    late.stop().await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_downgraded_too_far_is_outdated_until_it_is_upgraded() {
    let net = Net::default();
    let disk = Memory::new();
    let third = |versions, seed| Spec { engine: disk.clone(), versions, seed, ..Spec::new(3, "ap") };
    let mut members = net.start_all(&["eu", "us"]).await;
    members.push(net.start(third(SPOKEN, 3)).await);
    until_all_connected(&members).await;
    members.pop().unwrap().stop().await;
    use_new_feature(&members[0]).await;
    converged(&members, 1).await;

    let downgraded = net.start(third(PREVIOUS, 4)).await;
    for _ in 0..24 {
        sleep(Duration::from_secs(5)).await;
        assert!(downgraded.cluster.outdated().is_some());
    }
    assert!(!members[0].cluster.has_member_before(HAS_AMENDMENTS));
    assert!(members[0].cluster.members()[1].trouble.as_ref().unwrap().contains("cannot read the data"));
    downgraded.stop().await;
    members.push(net.start(third(SPOKEN, 5)).await);
    converged(&members, 1).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn an_earlier_release_that_a_node_without_the_data_has_admitted_holds_nothing_back() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    until_all_connected(&members).await;
    members[0].cluster.set_cut(true);
    use_new_feature(&members[0]).await;
    let late = net.start(Spec { versions: PREVIOUS, ..Spec::new(3, "ap") }).await;
    until("it is admitted", || members[1].cluster.size() == 3).await;
    members[0].cluster.set_cut(false);
    converged(&members, 1).await;
    // A real earlier release ends its connections when it cannot read a fact.
    late.cluster.set_cut(true);
    sleep(Duration::from_secs(1)).await;
    late.cluster.set_cut(false);
    until("it is refused", || late.cluster.outdated().is_some()).await;
    assert!(members.iter().all(|member| !member.cluster.has_member_before(HAS_AMENDMENTS)));
    late.stop().await;
    stop_all(members).await;
}

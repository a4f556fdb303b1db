//! Callbacks between nodes.

use plimsoll_domain::id::TransitionId;
use plimsoll_domain::projection::FactKey;

use super::*;
use crate::projection::acknowledging::Ack;

fn key_of(id: &str) -> FactKey {
    FactKey::of_transition(&tenant(), &TransitionId::parse(id).unwrap())
}

fn produced(number: Option<u64>) -> Vec<RefDraft> {
    let resolution = number.map(|number| (number, "u".into(), "2026-04-22T18:04:11Z".into()));
    vec![RefDraft { target_repo: "acme/web".into(), idempotency_key: "k".into(), resolution }]
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_a_transition_without_its_callback_is_no_copy_of_the_callback() {
    let net = Net::default();
    let members = net.start_all(&["eu", "us"]).await;
    members[0].try_post_with("spec", "t-1", produced(None)).await.unwrap();
    converged(&members, 1).await;
    let copies = async || {
        members[0]
            .cluster
            .replicated_facts(&[key_of("t-1")], Ack::Members(2), Duration::from_millis(300))
            .await
            .unwrap()
    };
    assert_eq!(copies().await, [2]);
    // The other refuses the callback for now, as its stamp is from the future.
    members[0].set_time_ahead(20_000);
    members[0].try_post_with("spec", "t-1", produced(Some(7))).await.unwrap();
    assert_eq!(copies().await, [1]);
    for member in members {
        member.stop().await;
    }
}

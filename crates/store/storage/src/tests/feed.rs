//! The feed of facts that come from peers.

use plimsoll_domain::projection::{Body, Fact};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::{self, StoredFact};

use super::*;
use crate::engine::{Batch, Table};
use crate::projection::layout;

/// Merges a transition as anti-entropy does, stamped by a node at a time.
pub(super) async fn absorb(store: &Fixture, draft: Draft, node: u64, time: u64) {
    let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) };
    let fact = Fact::new(Body::Transition(Submission::parse(draft).unwrap().transition), stamp);
    let outcomes = store.projections.absorb(vec![StoredFact { tenant: store.tenant.clone(), fact }]).await.unwrap();
    assert!(outcomes[0].is_ok(), "{outcomes:?}");
}

fn names(changes: &Changes) -> Vec<&str> {
    changes.changes.iter().map(|change| change.artifact.as_str()).collect()
}

#[tokio::test]
async fn a_page_of_changes_ends_where_it_is_told_and_says_how_far_a_missing_fact_can_have_moved() {
    let store = Fixture::memory();
    for id in ["a", "b", "c", "d"] {
        absorb(&store, draft(id, id, "x"), 1, 10).await;
    }
    absorb(&store, draft("b", "b", "x"), 2, 20).await;
    let page = async |after, up_to| store.projections.changes(after, up_to).await.unwrap();
    for (after, up_to, expected, reached, moved_up_to) in
        [(0, 1, &["a"][..], 1, 0), (0, 2, &["a"], 2, 5), (1, 3, &["c"], 3, 5), (2, 9, &["c", "d", "b"], 5, 0)]
    {
        let page = page(after, up_to).await;
        assert_eq!((names(&page).as_slice(), page.up_to, page.moved_up_to), (expected, reached, moved_up_to));
    }
}

#[tokio::test]
async fn a_peer_gets_the_tombstone_of_another_node_that_has_replaced_one_which_it_wanted() {
    let store = Fixture::memory();
    let start = store.projections.position();
    absorb(&store, draft("spec", "t-1", "x"), 1, 5).await;
    for (time, node) in [(10, 1), (20, 2)] {
        let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) };
        let fact = Fact::new(Body::Tombstone(artifact("spec")), stamp);
        store.projections.absorb(vec![StoredFact { tenant: store.tenant.clone(), fact }]).await.unwrap();
    }
    absorb(&store, draft("other", "t-2", "x"), 2, 30).await;
    let wanted = |stamps: crate::projection::Stamps| stamps.first.node == NodeId::new(1) || stamps.may_hide_others();
    let page = store.projections.facts(start, usize::MAX, wanted).await.unwrap().unwrap();
    assert!(page.has_gap);
    assert_eq!(page.facts.iter().map(|(sequence, _)| *sequence).collect::<Vec<_>>(), [1, 3]);
    assert!(store.projections.may_have_own_after(2) && !store.projections.may_have_own_after(3));
}

#[tokio::test]
async fn only_replacements_of_own_writes_are_tracked_even_over_several_steps() {
    let store = Fixture::memory();
    let own = store.projections.position().node.number();
    for (node, time) in [(own + 1, 10), (own + 2, 20)] {
        absorb(&store, draft("theirs", "t-1", "x"), node, time).await;
    }
    assert_eq!(store.projections.own_replacements_up_to(), 0);
    absorb(&store, draft("ours", "t-2", "x"), own, 30).await;
    for (node, time) in [(own + 1, 40), (own + 2, 50)] {
        absorb(&store, draft("ours", "t-2", "x"), node, time).await;
        assert_eq!(store.projections.own_replacements_up_to(), store.projections.position().sequence);
    }
}

/// Only earlier releases stored such a conflict: the joined fact in the log, and the losing content with both artifacts.
#[tokio::test]
async fn an_artifact_that_has_lost_its_transition_to_another_is_in_the_feed() {
    let store = Fixture::memory();
    let start = store.projections.position();
    let fact = |name, node, time| {
        let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) };
        Fact::new(Body::Transition(Submission::parse(draft(name, "t-1", "x")).unwrap().transition), stamp)
    };
    let lost = fact("loser", 1, 20);
    let mut rows = Batch::default();
    for name in ["loser", "winner"] {
        let key = layout::reuse(&store.tenant, &artifact(name), &lost.transition().unwrap().id);
        rows.put(Table::Meta, key, v1::encode_fact(&store.tenant, &lost));
    }
    store.projections.engine.commit(rows).unwrap();
    let joined = StoredFact { tenant: store.tenant.clone(), fact: fact("winner", 2, 10).join(&lost).fact };
    store.projections.absorb(vec![joined]).await.unwrap().remove(0).unwrap();
    let changes = store.changes(start).await;
    assert_eq!(names(&changes), ["loser", "winner"]);
    assert_eq!(changes.changes[0].sequence, changes.changes[1].sequence);
}

#[tokio::test]
async fn an_artifact_that_loses_its_only_status_to_a_title_under_the_same_id_is_deleted_in_the_feed() {
    let store = Fixture::memory();
    absorb(&store, draft("spec", "t-1", "x"), 1, 20).await;
    absorb(&store, Draft { status: None, title: Some("A title".into()), ..draft("spec", "t-1", "x") }, 2, 10).await;
    let state = store.state("spec").await;
    assert!(state.token.is_some() && state.winner.is_none(), "{state:?}");
}

#[tokio::test]
async fn two_resolutions_of_a_ref_before_the_first_status_are_no_deletion() {
    let store = Fixture::memory();
    for number in [1, 2] {
        let resolution = Some((number, format!("u-{number}").into(), "2026-04-22T18:04:11Z".into()));
        let produced_refs = vec![RefDraft { target_repo: "acme/web".into(), idempotency_key: "k".into(), resolution }];
        absorb(&store, Draft { status: None, produced_refs, ..draft("spec", "t-1", "x") }, number, 20).await;
    }
    assert_eq!(store.projections.losing_contents(&store.tenant, &artifact("spec")).unwrap().len(), 1);
    assert_eq!(store.state("spec").await.token, None);
}

#[tokio::test]
async fn a_callback_that_arrives_before_its_transition_is_no_retirement() {
    let store = Fixture::memory();
    let resolution = Some((7, "u".into(), "2026-04-22T18:04:11Z".into()));
    let produced_refs = vec![RefDraft { target_repo: "acme/web".into(), idempotency_key: "k".into(), resolution }];
    absorb(&store, Draft { status: None, produced_refs, ..draft("spec", "t-2", "x") }, 1, 20).await;
    assert_eq!(store.state("spec").await.token, None);
    let entry = store.projections.version(&store.tenant, &artifact("spec")).await.unwrap().unwrap();
    assert_eq!(entry.retired_version(), None);
}

//! What was lost to another content under the same id can be seen.

use plimsoll_domain::projection::{Body, Fact, Metadata, Selection, TextPlace, Transition};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::StoredFact;

use super::repairs::erasure_of;
use super::*;
use crate::projection::Remainder;
use crate::projection::commit::staging::REUSES_MAX;

fn fact(artifact: &str, id: &str, status: &str, time: u64) -> Fact {
    let transition = Transition::parse(artifact, id, Some(status), Vec::new(), Metadata::default()).unwrap();
    let stamp = Timestamp { time: UnixNanos::new(START + time), node: NodeId::new(time % 3) };
    Fact::new(Body::Transition(transition), stamp)
}

async fn absorb(store: &Fixture, fact: &Fact) {
    let stored = StoredFact { tenant: store.tenant.clone(), fact: fact.clone() };
    store.projections.absorb(vec![stored]).await.unwrap().remove(0).unwrap();
}

async fn reused(store: &Fixture, id: &str) -> Vec<Body> {
    let facts = store.projections.reused(&store.tenant, &artifact(id)).await.unwrap();
    facts.into_iter().map(|fact| fact.body).collect()
}

#[tokio::test]
async fn the_later_stamp_loses_a_conflict_in_either_arrival_order() {
    for (first, second) in [(1, 2), (2, 1)] {
        let store = Fixture::memory();
        let content = |time: u64| fact("a", "t", &format!("s-{time}"), time);
        absorb(&store, &content(first)).await;
        absorb(&store, &content(second)).await;
        absorb(&store, &content(second)).await;
        assert_eq!(reused(&store, "a").await, [content(2).body]);
        assert_eq!(store.projections.conflict_counts().reuses(), 1);
        store.close();
    }
}

#[tokio::test]
async fn stored_conflicts_per_artifact_are_bounded() {
    let store = Fixture::memory();
    for at in 0..REUSES_MAX as u64 + 4 {
        let id = format!("t-{at}");
        absorb(&store, &fact("a", &id, "x", 2 * at)).await;
        absorb(&store, &fact("a", &id, "y", 2 * at + 1)).await;
    }
    assert_eq!(reused(&store, "a").await.len(), REUSES_MAX);
    assert_eq!(store.projections.conflict_counts().reuses(), REUSES_MAX as u64 + 4);
    store.close();
}

#[tokio::test]
async fn an_erasure_names_a_status_that_has_lost_a_conflict() {
    let store = Fixture::memory();
    absorb(&store, &fact("a", "t", "new", 1)).await;
    absorb(&store, &fact("a", "t", "failed: hunter2", 2)).await;
    let step = store.repair(erasure_of("hunter2"), Selection::default()).await;
    assert!(matches!(step.remainders[..], [(_, Remainder::Text(TextPlace::Status, Some(_), _))]), "{step:?}");
    store.close();
}

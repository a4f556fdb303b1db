//! Stores that repair writes and reuse ids while they are apart become one store, in whichever order their facts meet.

use std::collections::BTreeSet;

use plimsoll_domain::projection::{IdScope, Repair, Selection};
use plimsoll_test_size::small_or_full;
use plimsoll_wire::record::v1::StoredFact;
use proptest::prelude::*;
use proptest::sample::Index;

use super::repairs::{erasure_of, titled};
use super::*;
use crate::projection::Whole;

const NODES: usize = 3;
const ARTIFACTS: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone)]
enum Operation {
    /// Each artifact has one content for an id, and all artifacts use the same few ids.
    Post(&'static str, u8, IdScope),
    Delete(&'static str),
    /// Of the transitions with an id, or else of the deletions.
    Repair(Repair, Option<u8>),
    Receive(Index),
}

fn operations() -> impl Strategy<Value = Vec<(usize, Operation)>> {
    let artifacts = || prop::sample::select(ARTIFACTS.to_vec());
    let repairs = prop::sample::select(vec![Repair::Undo, Repair::Redo, erasure_of("Title")]);
    let operation = prop_oneof![
        5 => (artifacts(), 0..4_u8).prop_map(|(artifact, id)| Operation::Post(artifact, id, IdScope::Tenant)),
        2 => (artifacts(), 0..4_u8).prop_map(|(artifact, id)| Operation::Post(artifact, id, IdScope::Artifact)),
        1 => artifacts().prop_map(Operation::Delete),
        3 => (repairs, prop::option::weighted(0.8, 0..4_u8)).prop_map(|(repair, id)| Operation::Repair(repair, id)),
        4 => any::<Index>().prop_map(Operation::Receive),
    ];
    prop::collection::vec((0..NODES, operation), 1..40)
}

fn open(node: usize) -> Fixture {
    Fixture::named(Arc::new(Memory::new()), node as u64 + 1, |_| {})
}

async fn absorb(store: &Fixture, facts: Vec<StoredFact>) {
    assert!(store.projections.absorb(facts).await.unwrap().iter().all(Result::is_ok));
}

/// Every version of every fact that a node has had, and the posts that were acknowledged.
async fn play(
    stores: &[Fixture],
    operations: &[(usize, Operation)],
) -> (Vec<StoredFact>, BTreeSet<(&'static str, u8)>) {
    let mut versions: Vec<StoredFact> = Vec::new();
    let mut acknowledged = BTreeSet::new();
    for (node, operation) in operations {
        for store in stores {
            store.now.fetch_add(1_000, Ordering::SeqCst);
        }
        let store = &stores[*node];
        match operation {
            Operation::Post(name, id, id_scope) => {
                let posted = titled(draft(name, &format!("t-{id}"), &format!("s-{id}")), &format!("Title {id}"));
                let posted =
                    Submission { id_scope: *id_scope, ..post(with_refs(posted, vec![pending(&id.to_string())])) };
                let is_accepted = store.projections.submit(&store.tenant, &author(), posted).await.is_ok();
                assert!(
                    is_accepted || *id_scope == IdScope::Tenant,
                    "a limited writer meets no id of another artifact"
                );
                if is_accepted {
                    acknowledged.insert((*name, *id));
                }
            }
            Operation::Delete(name) => {
                drop(store.projections.retire(&store.tenant, artifact(name), Expectation::Any, author()).await);
            }
            Operation::Repair(repair, id) => {
                let transition = id.map(|id| TransitionId::parse(format!("t-{id}")).unwrap());
                let selection = Selection { transition, is_only_deletions: id.is_none(), ..Selection::default() };
                store.repair(repair.clone(), selection).await;
            }
            Operation::Receive(_) if versions.is_empty() => {}
            Operation::Receive(pick) => absorb(store, vec![pick.get(&versions).clone()]).await,
        }
        for fact in store.all().await {
            if !versions.contains(&fact) {
                versions.push(fact);
            }
        }
    }
    (versions, acknowledged)
}

/// What readers see of each artifact, and its version even if it looks deleted.
async fn state(store: &Fixture) -> Vec<(Option<Whole>, Option<Token>)> {
    let mut state = Vec::new();
    for name in ARTIFACTS.map(artifact) {
        let version = store.projections.version(&store.tenant, &name).await.unwrap();
        state.push((
            store.projections.projection(&store.tenant, &name).await.unwrap(),
            version.map(|entry| entry.token),
        ));
    }
    state
}

/// Such a transition claims its id only until its two forms meet. A store that sees another claim before then withdraws that one, which is
/// a new version of its fact. Readers see no difference, and the other stores get it like any version.
fn has_post_in_both_scopes(operations: &[(usize, Operation)]) -> bool {
    let posts_in = |wanted: IdScope| {
        BTreeSet::from_iter(operations.iter().filter_map(|(_, operation)| match operation {
            Operation::Post(name, id, scope) if *scope == wanted => Some((*name, *id)),
            _ => None,
        }))
    };
    !posts_in(IdScope::Tenant).is_disjoint(&posts_in(IdScope::Artifact))
}

/// One round, in which each store gets what all have had before it.
async fn exchange(stores: &[Fixture]) {
    let mut facts = Vec::new();
    for store in stores {
        facts.extend(store.all().await);
    }
    for store in stores {
        absorb(store, facts.clone()).await;
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(8, 48)))]

    #[test]
    fn any_order_gives_the_same_facts_and_versions_and_keeps_every_acknowledged_post(
        operations in operations(),
        picks in prop::collection::vec(any::<Index>(), 0..30),
    ) {
        block_on(async {
            let stores = Vec::from_iter((0..=NODES).map(open));
            let (versions, acknowledged) = play(&stores, &operations).await;
            if versions.is_empty() {
                return;
            }
            // The last store is new. It gets the facts one at a time, and the others get them in one group.
            for fact in picks.iter().map(|pick| pick.get(&versions)).chain(versions.iter().rev()) {
                absorb(&stores[NODES], vec![fact.clone()]).await;
            }
            for store in &stores[..NODES] {
                absorb(store, versions.clone()).await;
                assert_eq!(state(store).await, state(&stores[NODES]).await);
            }
            if has_post_in_both_scopes(&operations) {
                exchange(&stores).await;
            }
            for store in &stores {
                assert_eq!(store.projections.fingerprint().unwrap(), stores[NODES].projections.fingerprint().unwrap());
                anti_entropy::check(store);
                packs::check(store, 2).await;
                for (name, id) in &acknowledged {
                    let id = TransitionId::parse(format!("t-{id}")).unwrap();
                    assert!(store.projections.contains(&store.tenant, &artifact(name), &id).await.unwrap());
                }
            }
        });
    }
}

#[tokio::test]
async fn one_id_for_two_artifacts_keeps_both_posts_and_is_still_refused_for_a_third() {
    let stores = [open(0), open(1)];
    let mut tokens = Vec::new();
    for (store, name) in stores.iter().zip(["a", "b"]) {
        tokens.push(store.accept(draft(name, "commit-1", "built")).await.token);
    }
    let facts = [stores[0].all().await, stores[1].all().await].concat();
    for store in &stores {
        absorb(store, facts.clone()).await;
        for (name, token) in ["a", "b"].into_iter().zip(&tokens) {
            assert_eq!(store.token(name).await, Some(*token));
            assert!(store.accept(draft(name, "commit-1", "built")).await.repeated);
            assert!(store.post(draft(name, "commit-1", "failed")).await.is_err());
        }
        let third = store.post(draft("c", "commit-1", "built")).await;
        assert!(matches!(third, Err(WriteError::Refused(_))), "{third:?}");
    }
}

//! Attributes: states and pages that they make large.

use plimsoll_test_size::small_or_full;

use super::feed::absorb;
use super::order::at;
use super::*;
use crate::directory::{Directory, EngineKind};

/// Nearly the most that one transition may have. The names begin with the id of the transition.
fn heavy(artifact: &str, id: &str) -> Draft {
    let attributes = (0..4).map(|number| (format!("{id}-{number}"), "v".repeat(4_000).into())).collect();
    Draft { attributes, ..draft(artifact, id, "s") }
}

#[tokio::test]
async fn each_engine_keeps_the_merge_of_many_nodes_that_have_each_filled_one_artifact() {
    let nodes = small_or_full(20, 70);
    for kind in [EngineKind::Fjall, EngineKind::Redb, EngineKind::Sled] {
        let folder = tempfile::tempdir().unwrap();
        let open = || Directory::open(folder.path(), Some(kind), EngineOptions { cache_bytes: 4 << 20 }).unwrap();
        let (directory, engine) = open();
        let store = Fixture::on(engine);
        for node in 100..100 + nodes {
            absorb(&store, heavy("spec", &node.to_string()), node, node).await;
        }
        store.close();
        drop(directory);

        let (_directory, engine) = open();
        let store = Fixture::on(engine);
        store.accept(draft("spec", "later", "final")).await;
        assert_eq!(store.state("spec").await.metadata.attributes.len() as u64, 4 * nodes);
        store.close();
    }
}

#[tokio::test]
async fn pages_of_large_artifacts_end_early_and_leave_none_out() {
    let store = Fixture::memory();
    let time_of = |number: u64| 1 + number * 7 % 10;
    let mut numbers = Vec::from_iter(100..220);
    for &number in &numbers {
        let id = number.to_string();
        store.accept(at(time_of(number), if number % 3 == 0 { draft(&id, &id, "s") } else { heavy(&id, &id) })).await;
    }
    let number_of = |id: &ArtifactId| id.as_str().parse::<u64>().unwrap();
    let check = |pages: Vec<Vec<u64>>, expected: &[u64]| {
        assert!(pages.len() >= 3, "{pages:?}");
        assert_eq!(pages.concat(), expected);
    };

    let mut pages = Vec::new();
    let mut rest = Vec::from_iter(numbers.iter().map(|number| (store.tenant.clone(), artifact(&number.to_string()))));
    while !rest.is_empty() {
        let states = store.projections.present_states(&rest).await.unwrap();
        rest.drain(..states.len());
        pages
            .push(states.into_iter().map(|state| state.winner.unwrap().transition.as_str().parse().unwrap()).collect());
    }
    check(pages, &numbers);

    let pages_by = async |order| {
        let pages = store.pages(ListFilter::default(), order, 1_000).await;
        Vec::from_iter(pages.iter().map(|ids| ids.iter().map(|id| number_of(&artifact(id))).collect()))
    };
    check(pages_by("id").await, &numbers);
    numbers.sort_by_key(|number| time_of(*number));
    check(pages_by("since").await, &numbers);
}

#[tokio::test]
async fn a_long_history_has_short_pages_and_still_gives_the_old_transitions_that_decide() {
    let store = Fixture::memory();
    store.accept(at(5, draft("spec", "status", "s"))).await;
    store
        .accept(Draft {
            status: None,
            attributes: [("owner".into(), "ann".into())].into(),
            ..draft("spec", "owner", "")
        })
        .await;
    for number in 0..40 {
        store.accept(Draft { status: None, transition_id: number.to_string(), ..heavy("spec", "n") }).await;
    }
    let spec = artifact("spec");
    let page = store.projections.history(&store.tenant, &spec, None, 1_000).await.unwrap().unwrap();
    assert_eq!(page.items.len(), 33);
    let older = store.projections.deciding_facts_before(&store.tenant, &spec, page.next.unwrap()).await.unwrap();
    assert_eq!(Vec::from_iter(older.iter().map(|fact| fact.transition().unwrap().id.as_str())), ["status", "owner"]);
}

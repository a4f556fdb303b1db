//! Finding writes in the log.

use plimsoll_domain::projection::{Repair, Selection};

use super::repairs::by;
use super::*;
use crate::projection::{LogOrder, Series};

/// The ids of all selected transitions, read in pages of two. A deletion has the id of its artifact.
async fn ids(store: &Fixture, selection: &Selection, order: LogOrder) -> Vec<String> {
    let mut ids = Vec::new();
    let mut reached = None;
    loop {
        let page = store.projections.writes(&store.tenant, selection, (order, reached), 2).await.unwrap();
        for write in &page.writes {
            let id = write.fact.transition().map(|transition| transition.id.to_string());
            ids.push(id.unwrap_or_else(|| write.fact.artifact().to_string()));
        }
        if page.is_last {
            return ids;
        }
        reached = Some(page.reached);
    }
}

async fn post_many(store: &Fixture, name: &str, count: usize) {
    let posts = (0..count).map(|at| post(draft(&format!("{name}-{at}"), &format!("{name}-{at}"), "new"))).collect();
    store.projections.enqueue(&store.tenant, &author(), posts, &Series::default()).await.unwrap().outcomes().await;
}

#[tokio::test]
async fn all_parts_of_a_selection_must_match_in_both_orders() {
    let store = Fixture::memory();
    let mut times = Vec::new();
    for (author, name, id) in
        [("ann", "web/a", "1"), ("bob", "web/a", "2"), ("ann", "website", "3"), ("ann", "web/b", "4")]
    {
        store.pass(1);
        // The time that a writer gives does not count.
        let posted = Draft { occurred_at: Some("2020-01-01T00:00:00Z".into()), ..draft(name, id, "new") };
        times.push(store.accept_from(author, posted).await.token.stamp.time);
    }
    store.retire("web/a").await;
    let other_tenant = TenantId::parse("other").unwrap();
    store.projections.submit(&other_tenant, &author(), post(draft("web/a", "5", "new"))).await.unwrap();

    let all = Selection::default;
    for (selection, expected) in [
        (all(), vec!["1", "2", "3", "4", "web/a"]),
        (by("ann"), vec!["1", "3", "4"]),
        (Selection { prefix: "web/".into(), ..by("ann") }, vec!["1", "4"]),
        (Selection { since: Some(times[1]), until: Some(times[2]), ..all() }, vec!["2", "3"]),
        (Selection { artifact: Some(artifact("web/a")), ..all() }, vec!["1", "2", "web/a"]),
        (Selection { artifact: Some(artifact("web/a")), prefix: "api/".into(), ..all() }, vec![]),
        (Selection { transition: Some(TransitionId::parse("3").unwrap()), ..all() }, vec!["3"]),
        (Selection { is_only_deletions: true, ..all() }, vec!["web/a"]),
    ] {
        assert_eq!(ids(&store, &selection, LogOrder::OldestFirst).await, expected, "{selection:?}");
        let reversed = Vec::from_iter(expected.into_iter().rev());
        assert_eq!(ids(&store, &selection, LogOrder::NewestFirst).await, reversed, "{selection:?}");
    }
}

#[tokio::test]
async fn a_write_that_changes_is_found_again_but_keeps_its_time() {
    let store = Fixture::memory();
    store.accept(draft("a", "old", "new")).await;
    store.pass(60);
    let since = Selection { since: Some(store.moment()), ..Selection::default() };
    store.accept_from("ann", draft("a", "new", "new")).await;
    store.repair(Repair::Undo, by("ci")).await;
    assert_eq!(ids(&store, &Selection::default(), LogOrder::OldestFirst).await, ["new", "old"]);
    assert_eq!(ids(&store, &since, LogOrder::OldestFirst).await, ["new"]);
}

#[tokio::test]
async fn reading_since_a_time_passes_over_the_earlier_writes_and_finds_late_arrivals() {
    let store = Fixture::memory();
    let cut_off = Fixture::named(Arc::new(Memory::new()), 8, |_| {});
    post_many(&store, "early", 3_000).await;
    let early = store.projections.position().sequence;
    for node in [&store, &cut_off] {
        node.pass(60);
    }
    let since = Selection { since: Some(store.moment()), ..Selection::default() };
    cut_off.accept(draft("late", "late", "new")).await;
    store.pass(60);
    store.accept(draft("own", "own", "new")).await;
    store.projections.absorb(cut_off.all().await).await.unwrap();
    assert_eq!(ids(&store, &since, LogOrder::OldestFirst).await, ["own", "late"]);
    assert_eq!(ids(&store, &since, LogOrder::NewestFirst).await, ["late", "own"]);
    assert!(store.projections.marked_sequence(since.since.unwrap()).unwrap() + 1_000 > early);
}

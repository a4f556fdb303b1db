//! Reading the past.

use plimsoll_domain::projection::Repair;
use plimsoll_test_size::small_or_full;
use proptest::prelude::*;

use super::repairs::{by, deletion_of, titled};
use super::*;
use crate::projection::{AsOf, Then, Whole};

fn at(time: UnixNanos) -> AsOf {
    AsOf { time }
}

/// The status then, `absent` or `unknown`. A list must agree.
async fn status_then(store: &Fixture, as_of: AsOf) -> String {
    let (status, metadata) =
        match store.projections.projection_as_of(&store.tenant, &artifact("a"), as_of).await.unwrap() {
            Then::Known(whole) => (whole.winner.status.into(), Some(whole.metadata)),
            Then::Absent => ("absent".to_owned(), None),
            Then::Unknown => ("unknown".to_owned(), None),
        };
    let filter = ListFilter { as_of: Some(as_of.time), ..ListFilter::default() };
    let page = store.list(filter).await.unwrap();
    let absent = if page.unknown.count > 0 { "unknown" } else { "absent" };
    assert_eq!(page.items.first().map_or(absent, |item| item.winner.status.as_str()), status);
    assert_eq!(page.items.first().map(|item| &item.metadata), metadata.as_ref());
    status
}

async fn statuses_at<const COUNT: usize>(store: &Fixture, times: [UnixNanos; COUNT]) -> Vec<String> {
    let mut statuses = Vec::new();
    for time in times {
        statuses.push(status_then(store, at(time)).await);
    }
    statuses
}

/// A time after all writes so far, and before the next.
fn pause(store: &Fixture) -> UnixNanos {
    store.pass(1);
    let time = store.moment();
    store.pass(1);
    time
}

#[tokio::test]
async fn a_list_of_the_past_finds_a_title_that_is_older_than_the_status() {
    let store = Fixture::memory();
    store.accept(titled(draft("a", "t-1", "draft"), "Old")).await;
    store.accept(draft("a", "t-2", "review")).await;
    let time = pause(&store);
    store.accept(titled(draft("a", "t-3", "done"), "New")).await;
    assert_eq!(status_then(&store, at(time)).await, "review");
}

#[tokio::test]
async fn a_late_post_changes_the_past_and_an_undone_one_is_not_in_it() {
    let store = Fixture::memory();
    let before = pause(&store);
    store.accept_from("ann", draft("a", "t-1", "new")).await;
    let first = pause(&store);
    store.accept(draft("a", "t-2", "bad")).await;
    let second = pause(&store);
    assert_eq!(statuses_at(&store, [before, first, second]).await, ["absent", "new", "bad"]);
    store.accept_from("ann", Draft { occurred_at: Some(first.to_text()), ..draft("a", "t-3", "late") }).await;
    store.repair(Repair::Undo, by("ci")).await;
    assert_eq!(statuses_at(&store, [before, first, second]).await, ["absent", "late", "late"]);
}

#[tokio::test]
async fn the_past_is_unknown_only_after_a_purge() {
    let store = Fixture::memory();
    let mut times = Vec::new();
    for status in ["one", "two"] {
        times.push(pause(&store));
        store.accept(draft("a", status, status)).await;
        times.push(pause(&store));
        store.retire("a").await;
    }
    let times = [times[0], times[1], times[2], times[3], pause(&store)];
    assert_eq!(statuses_at(&store, times).await, ["absent", "one", "absent", "two", "absent"]);
    store.repair(Repair::Undo, deletion_of("a")).await;
    assert_eq!(statuses_at(&store, times).await, ["absent", "one", "one", "two", "two"]);
    store.repair(Repair::Redo, deletion_of("a")).await;
    store.projections.purge(store.moment()).await.unwrap();
    assert_eq!(statuses_at(&store, times).await, ["unknown", "unknown", "unknown", "unknown", "absent"]);
}

#[tokio::test]
async fn a_deletion_that_is_due_for_its_purge_is_not_redone() {
    let store = Fixture::memory();
    store.accept(draft("a", "t-1", "kept")).await;
    store.retire("a").await;
    store.repair(Repair::Undo, deletion_of("a")).await;
    store.projections.purge(pause(&store)).await.unwrap();
    store.repair(Repair::Redo, deletion_of("a")).await;
    store.projections.purge(pause(&store)).await.unwrap();
    assert_eq!(statuses_at(&store, [pause(&store)]).await, ["kept"]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(8, 48)))]

    /// An act is a deletion, a purge, or a post that may have a status, a title and a ref.
    #[test]
    fn the_past_is_what_readers_saw_then_unless_it_is_unknown(acts in prop::collection::vec(0..11_u8, 1..16)) {
        block_on(async {
            let store = Fixture::memory();
            let mut seen = Vec::new();
            for (at, act) in acts.iter().enumerate() {
                let mut posted = draft("a", &format!("t-{at}"), &format!("s-{}", act % 2));
                match act {
                    0 | 1 => drop(store.projections.retire(&store.tenant, artifact("a"), Expectation::Any, author()).await),
                    2 => store.projections.purge(store.moment()).await.unwrap(),
                    3 | 4 => drop(store.accept(titled(Draft { status: None, ..posted }, &format!("Title {at}"))).await),
                    _ => {
                        posted.produced_refs.extend((*act > 8).then(|| pending(&at.to_string())));
                        store.accept(posted).await;
                    }
                }
                seen.push((pause(&store), store.projections.projection(&store.tenant, &artifact("a")).await.unwrap()));
            }
            let deletions = acts.iter().filter(|act| **act < 2).count();
            for (time, whole) in seen {
                let as_of = at(time);
                status_then(&store, as_of).await;
                match store.projections.projection_as_of(&store.tenant, &artifact("a"), as_of).await.unwrap() {
                    Then::Known(then) => assert_eq!(whole.map(|whole| Whole { token: then.token, ..whole }), Some(then)),
                    Then::Absent => assert_eq!(whole, None),
                    Then::Unknown => assert!(deletions > 0 && acts.contains(&2)),
                }
            }
        });
    }
}

//! What readers see.

use super::*;
use crate::projection::ListPlace;
use plimsoll_domain::projection::{Conditions, SortKey};

#[tokio::test]
async fn a_page_of_history_goes_on_where_the_last_ended() {
    let store = Fixture::memory();
    for at in 0..5 {
        store.accept(draft("spec", &format!("t-{at}"), "x")).await;
    }
    store.accept(draft("spec2", "other", "x")).await;
    let mut seen = Vec::new();
    let mut before = None;
    loop {
        let page = store.projections.history(&store.tenant, &artifact("spec"), before, 2).await.unwrap().unwrap();
        seen.extend(page.items.iter().map(|past| past.fact.transition().unwrap().id.to_string()));
        before = page.next;
        if before.is_none() {
            break;
        }
    }
    assert_eq!(seen, ["t-4", "t-3", "t-2", "t-1", "t-0"]);
}

#[tokio::test]
async fn history_ends_at_the_tombstone() {
    let store = Fixture::memory();
    store.accept(draft("spec", "t-1", "x")).await;
    store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    assert_eq!(store.projections.history(&store.tenant, &artifact("spec"), None, 9).await.unwrap(), None);
    store.accept(draft("spec", "t-2", "x")).await;
    let page = store.projections.history(&store.tenant, &artifact("spec"), None, 9).await.unwrap().unwrap();
    assert_eq!(page.items.len(), 1);
}

#[tokio::test]
async fn a_list_is_ordered_filtered_and_paged() {
    let store = Fixture::memory();
    for (at, id) in ["c", "a", "b", "d"].into_iter().enumerate() {
        store.accept(draft(id, &format!("t-{id}"), if at % 2 == 0 { "even" } else { "odd" })).await;
    }
    assert_eq!(store.pages(ListFilter::default(), "id", 2).await, [["a", "b"], ["c", "d"]]);
    let conditions = Conditions { statuses: vec![Status::parse("odd").unwrap()], ..Conditions::NONE };
    assert_eq!(store.pages(ListFilter { conditions, ..ListFilter::default() }, "id", 9).await, [["a", "d"]]);
}

#[tokio::test]
async fn a_list_with_a_prefix_reads_no_other_rows() {
    let heads = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&heads);
    let on_row = Box::new(move |table| {
        counter.fetch_add(u64::from(table == crate::engine::Table::Head), Ordering::SeqCst);
    });
    let store = Fixture::on(Arc::new(Hooked { on_row, ..Hooked::default() }));
    for id in ["specs", "specs-old/a", "specs/a", "specs/b", "specs/c", "specs0", "z"] {
        store.accept(draft(id, &format!("t-{id}"), "x")).await;
    }
    let filter = Arc::new(ListFilter { prefix: "specs/".into(), ..ListFilter::default() });
    for (order, after, expected) in [
        ("id", "specs/b", "specs/c"),
        ("id", "a", "specs/a specs/b specs/c"),
        ("id", "specs0", ""),
        ("-id", "specs/b", "specs/a"),
        ("-id", "specs0", "specs/c specs/b specs/a"),
        ("-id", "a", ""),
    ] {
        heads.store(0, Ordering::SeqCst);
        let after = Some(ListPlace { key: SortKey(Vec::new()), artifact: artifact(after) });
        let request = PageRequest { order: ListOrder::parse(order).unwrap(), after, limit: 9 };
        let page = store.projections.list(&store.tenant, &filter, request).await.unwrap();
        assert_eq!(Vec::from_iter(page.items.iter().map(|row| row.artifact.as_str())).join(" "), expected);
        assert_eq!(heads.load(Ordering::SeqCst), page.items.len() as u64);
    }
}

#[tokio::test]
async fn only_positions_of_this_feed_are_known() {
    let store = Fixture::memory();
    store.accept(draft("spec", "t-1", "x")).await;
    let here = store.projections.position();
    assert!(store.projections.knows(here));
    for other in [
        Position { sequence: here.sequence + 1, ..here },
        Position { incarnation: here.incarnation + 1, ..here },
        Position { node: NodeId::new(1), ..here },
    ] {
        assert!(!store.projections.knows(other), "{other}");
    }
}

#[tokio::test]
async fn a_waiter_is_notified_when_its_artifact_changes() {
    let store = Fixture::memory();
    store.accept(draft("spec", "t-1", "x")).await;
    let spec = artifact("spec");
    let bell = store.projections.notifier(&store.tenant, &spec).notified();
    let before = store.token("spec").await;
    store.accept(draft("spec", "t-2", "y")).await;
    bell.await;
    assert_ne!(store.token("spec").await, before);
}

#[tokio::test]
async fn a_cursor_is_the_same_from_memory_and_from_the_disk() {
    let engine = Arc::new(Memory::new());
    let store = Fixture::with(Arc::clone(&engine) as Arc<dyn Engine>, |options| options.cursor_cache_bytes = 4_096);
    for at in 0..200 {
        store.accept(draft(&format!("a-{at}"), &format!("t-{at}"), "x")).await;
    }
    for at in 0..200 {
        let id = format!("a-{at}");
        let whole = store.projections.projection(&store.tenant, &artifact(&id)).await.unwrap().unwrap();
        assert_eq!(store.token(&id).await, Some(whole.token));
    }
}

#[tokio::test]
async fn a_cached_cursor_follows_the_writes_and_the_retirement_of_its_artifact() {
    let store = Fixture::memory();
    let cached = |id| store.projections.cached_version(&store.tenant, &artifact(id))?.cursor(artifact(id));
    for transition in ["t-1", "t-2"] {
        let token = store.accept(draft("spec", transition, "draft")).await.token;
        let expected = crate::Cursor { artifact: artifact("spec"), token, text: token.to_text().into() };
        assert_eq!(cached("spec"), Some(expected));
    }
    assert_eq!(cached("other"), None);
    store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    assert_eq!(cached("spec"), None);
}

/// A whole projection is one exact state: its refs are always those of its token, however fast they change.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_whole_projection_is_never_torn() {
    let store = Arc::new(Fixture::memory());
    let writing = tokio::spawn({
        let store = Arc::clone(&store);
        async move {
            for at in 0..300 {
                let opened =
                    with_refs(draft("spec", &format!("t-{at}"), &format!("s-{at}")), vec![pending(&at.to_string())]);
                store.accept(opened).await;
            }
        }
    });
    while !writing.is_finished() {
        match store.projections.projection(&store.tenant, &artifact("spec")).await {
            Ok(Some(whole)) => {
                let written: usize = whole.winner.status.as_str()[2..].parse().unwrap();
                assert_eq!(whole.refs.len(), written + 1);
            }
            Ok(None) => {}
            Err(error) => panic!("{error}"),
        }
        tokio::task::yield_now().await;
    }
    writing.await.unwrap();
}

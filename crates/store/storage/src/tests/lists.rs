//! The index of lists beside writes, and within its budget. [`super::list_laws`] checks its answers.

use std::pin::pin;

use plimsoll_domain::projection::{AttributeFilter, Conditions, SearchTerm};
use tokio::time::{sleep, timeout};

use super::*;
use crate::engine::Table;
use crate::projection::{IndexStatistics, Series};

/// A store in paused time, and the number of heads that its scans have read.
fn open(index_bytes: u64) -> (Fixture, Arc<AtomicU64>) {
    let heads = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&heads);
    let on_row = Box::new(move |table| {
        counter.fetch_add(u64::from(table == Table::Head), Ordering::SeqCst);
    });
    let engine = Arc::new(Hooked { on_row, ..Hooked::default() });
    let (store, writer) = Fixture::open(engine, 7, |options| options.index_bytes = index_bytes);
    tokio::spawn(writer.run_as_tasks(|| sleep(SYNC)));
    (store, heads)
}

fn tenant(name: &str) -> TenantId {
    TenantId::parse(name).unwrap()
}

fn with_status(status: &str) -> ListFilter {
    let conditions = Conditions { statuses: vec![Status::parse(status).unwrap()], ..Conditions::NONE };
    ListFilter { conditions, ..ListFilter::default() }
}

fn without(filter: &str) -> ListFilter {
    let conditions =
        Conditions { except_attributes: vec![AttributeFilter::parse(filter).unwrap()], ..Conditions::NONE };
    ListFilter { conditions, ..ListFilter::default() }
}

impl Fixture {
    /// Gives a status to the first `count` artifacts of a tenant. Each has two unique attributes of a kilobyte.
    async fn fill(&self, tenant: &TenantId, count: usize, status: &str) {
        let posts = (0..count).map(|number| {
            let attributes = ["a", "b"].map(|name| (name.to_owned(), format!("{number:01000}").into())).into();
            post(Draft { attributes, ..draft(&format!("{number:05}"), &format!("{status}-{number}"), status) })
        });
        let enqueued = self.projections.enqueue(tenant, &author(), posts.collect(), &Series::default()).await;
        assert!(enqueued.unwrap().outcomes().await.iter().all(Result::is_ok));
    }

    async fn total(&self, tenant: &TenantId, filter: ListFilter) -> u64 {
        self.projections.count_statuses(tenant, &Arc::new(filter), 1).await.unwrap().total
    }

    fn statistics(&self) -> IndexStatistics {
        self.projections.index_statistics()
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_first_read_scans_and_all_pages_of_a_sorted_list_take_one_pass() {
    let (store, heads) = open(1 << 26);
    store.fill(&store.tenant, 300, "open").await;
    store.list(ListFilter::default()).await.unwrap();
    assert_eq!(
        (heads.swap(0, Ordering::SeqCst), store.statistics().indexed_reads),
        (10, 0),
        "a plain page needs no index"
    );
    assert_eq!(store.pages(with_status("open"), "-attribute:a", 10).await.len(), 30);
    assert_eq!(heads.swap(0, Ordering::SeqCst), 300);
    store.accept(draft("00007", "t", "done")).await;
    assert_eq!(store.pages(with_status("done"), "-attribute:a", 10).await, [["00007"]]);
    assert_eq!(store.total(&store.tenant, with_status("open")).await, 299);
    assert_eq!(heads.load(Ordering::SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn a_tenant_that_keeps_reading_plain_pages_gets_an_index_but_one_pass_builds_none() {
    let (store, heads) = open(1 << 26);
    let upkeep = tokio::spawn(store.projections.clone().keep_indexes_current());
    store.fill(&store.tenant, 100, "open").await;
    let pages = store.pages(ListFilter::default(), "id", 2).await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(store.pages(ListFilter::default(), "id", 2).await, pages);
    assert_eq!(store.statistics().indexed_reads, 0);
    for _ in 0..30 {
        store.list(ListFilter::default()).await.unwrap();
    }
    sleep(Duration::from_secs(1)).await;
    heads.store(0, Ordering::SeqCst);
    assert_eq!(store.pages(ListFilter::default(), "id", 2).await, pages);
    assert_eq!((store.statistics().indexed_reads, heads.load(Ordering::SeqCst)), (50, 0));
    upkeep.abort();
}

#[tokio::test(start_paused = true)]
async fn a_pass_in_large_pages_by_id_reads_ranges_although_there_is_an_index() {
    let (store, _) = open(1 << 26);
    let ids = Vec::from_iter((0..1_200).map(|number| format!("{number:04}")));
    let posts = ids.iter().map(|id| post(draft(id, id, "open"))).collect();
    store.projections.enqueue(&store.tenant, &author(), posts, &Series::default()).await.unwrap().outcomes().await;
    store.total(&store.tenant, ListFilter::default()).await;
    assert_eq!(store.pages(ListFilter::default(), "id", 500).await.concat(), ids);
    assert_eq!((store.statistics().indexed_reads, store.statistics().range_reads), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn the_rows_of_a_board_enter_a_full_cache_and_outlast_a_pass_through_all_artifacts() {
    // The cache has room for about 3,000 rows.
    let (store, _) = open(96 << 20);
    for thousand in 0..5 {
        let ids = (0..1_000).map(|number| format!("{thousand}/{number}"));
        let posts = ids.map(|id| post(draft(&id, &id, "open"))).collect();
        let enqueued = store.projections.enqueue(&store.tenant, &author(), posts, &Series::default()).await;
        enqueued.unwrap().outcomes().await;
    }
    let board = async || {
        let filter = Arc::new(ListFilter { prefix: "3/".into(), ..ListFilter::default() });
        let request = PageRequest { order: ListOrder::BY_ID, after: None, limit: 1_000 };
        store.projections.list(&store.tenant, &filter, request).await.unwrap().items
    };
    store.pages(ListFilter::default(), "id", 1_000).await;
    board().await;
    let before = board().await;
    store.pages(ListFilter::default(), "since", 1_000).await;
    let kept = before.iter().zip(&board().await).filter(|(one, other)| Arc::ptr_eq(one, other)).count();
    assert!(kept >= 900, "{kept}");
}

#[tokio::test(start_paused = true)]
async fn a_page_is_full_behind_any_number_of_other_or_deleted_artifacts() {
    for budget in [0, 1 << 26] {
        let (store, _) = open(budget);
        let posts = (0..2_100).map(|number| {
            post(Draft { status: None, title: Some("t".into()), ..draft(&number.to_string(), &number.to_string(), "") })
        });
        let enqueued = store.projections.enqueue(&store.tenant, &author(), posts.collect(), &Series::default()).await;
        enqueued.unwrap().outcomes().await;
        for id in ["x", "y", "z"] {
            store.accept(draft(id, id, "running")).await;
        }
        for filter in [ListFilter::default(), with_status("running")] {
            assert_eq!(store.pages(filter, "id", 2).await, [vec!["x", "y"], vec!["z"]]);
        }
    }
}

/// Each batch swaps which artifacts are `left`, and the next batch is always committed before the last one is durable.
#[tokio::test(start_paused = true)]
async fn a_page_has_one_durable_state_although_its_artifacts_never_rest() {
    let (store, _) = open(1 << 26);
    let swap = async |round: usize| {
        let posts = (0..40).map(|number| {
            let status = if (number + round).is_multiple_of(2) { "left" } else { "right" };
            post(draft(&format!("{number:02}"), &format!("{round}-{number}"), status))
        });
        store.projections.enqueue(&store.tenant, &author(), posts.collect(), &Series::default()).await.unwrap()
    };
    swap(0).await.outcomes().await;
    let writing = async {
        for round in 1..=usize::MAX {
            drop(swap(round).await);
            sleep(SYNC / 2).await;
        }
    };
    let reading = async {
        for _ in 0..20 {
            sleep(SYNC / 3).await;
            let before = store.projections.position().sequence;
            let request = PageRequest { order: ListOrder::parse("since").unwrap(), after: None, limit: 100 };
            let page = store.projections.list(&store.tenant, &Arc::new(with_status("left")), request).await.unwrap();
            assert_eq!(page.items.len(), 20);
            let round_of = |id: &TransitionId| id.as_str().split_once('-').unwrap().0.parse::<u64>().unwrap();
            let round = round_of(&page.items[0].winner.transition);
            assert!(page.items.iter().all(|row| row.winner.status.as_str() == "left"));
            assert!(page.items.iter().all(|row| round_of(&row.winner.transition) == round));
            assert!((before..=store.projections.position().sequence).contains(&((round + 1) * 40)));
        }
    };
    tokio::select! {
        biased;
        () = reading => {}
        () = writing => {}
    }
    assert_eq!(store.statistics().scans, 0);
}

#[tokio::test(start_paused = true)]
async fn an_index_that_is_built_between_writes_misses_none_of_them() {
    let (store, _) = open(1 << 26);
    store.fill(&store.tenant, 200, "open").await;
    let text = || ListFilter { text: Some(SearchTerm::new("0")), ..with_status("open") };
    for round in 0..8 {
        // One poll takes one step of the build, and the read is then abandoned.
        tokio::select! {
            biased;
            _ = store.pages(text(), "since", 1_000) => panic!("the build needs more steps"),
            () = async {} => {}
        }
        for id in [format!("{round:05}"), format!("{:05}", 199 - round)] {
            store.projections.retire(&store.tenant, artifact(&id), Expectation::Any, author()).await.unwrap();
        }
        store.accept(draft(&format!("0000{round}-new"), &format!("new-{round}"), "open")).await;
    }
    let unsynced = vec![post(draft("00190", "late", "done"))];
    let _enqueued = store.projections.enqueue(&store.tenant, &author(), unsynced, &Series::default()).await;
    sleep(SYNC / 2).await;
    assert_eq!(store.pages(text(), "since", 1_000).await.concat().len(), 200 - 16 + 8 - 1);
}

#[tokio::test(start_paused = true)]
async fn writes_between_the_last_steps_of_a_ranking_are_in_their_places() {
    let (store, heads) = open(1 << 26);
    store.fill(&store.tenant, 200, "open").await;
    let id = |number: usize| format!("{number:05}");
    let mut statuses = std::collections::BTreeMap::from_iter((0..200).map(|number| (id(number), "open")));
    // Reading the heads takes 13 steps, and inserting their rows as many again.
    for round in 0..20 {
        tokio::select! {
            biased;
            _ = store.pages(ListFilter::default(), "status", 1_000) => panic!("the build needs more steps"),
            () = async {} => {}
        }
        let deleted = id(round * 10);
        store.projections.retire(&store.tenant, artifact(&deleted), Expectation::Any, author()).await.unwrap();
        statuses.remove(&deleted);
        for changed in [id(199 - round * 10), format!("{deleted}-new")] {
            store.accept(draft(&changed, &changed, "done")).await;
            statuses.insert(changed, "done");
        }
    }
    heads.store(0, Ordering::SeqCst);
    let mut expected = Vec::from_iter(statuses.keys().cloned());
    expected.sort_by_key(|id| statuses[id]);
    assert_eq!(store.pages(ListFilter::default(), "status", 1_000).await.concat(), expected);
    assert_eq!(heads.load(Ordering::SeqCst), 0, "the last writes came after all heads were read");
}

#[tokio::test(start_paused = true)]
async fn a_read_whose_caller_has_stalled_holds_up_no_other_and_a_dropped_scan_ends() {
    let (store, heads) = open(1 << 26);
    store.fill(&store.tenant, 600, "open").await;
    let mut stalled = pin!(store.total(&store.tenant, without("a=1")));
    tokio::select! {
        biased;
        _ = &mut stalled => panic!("the build needs more steps"),
        () = tokio::task::yield_now() => {}
    }
    assert_eq!(timeout(SYNC, store.total(&store.tenant, without("b=1"))).await, Ok(600));

    heads.store(0, Ordering::SeqCst);
    let past = ListFilter { as_of: Some(UnixNanos::new(u64::MAX / 2)), ..ListFilter::default() };
    tokio::select! {
        biased;
        _ = store.total(&store.tenant, past) => panic!("a scan yields"),
        () = async {} => {}
    }
    sleep(SYNC).await;
    assert!(heads.load(Ordering::SeqCst) < 600);
}

#[tokio::test(start_paused = true)]
async fn any_number_of_reads_wait_for_one_build_and_for_each_other() {
    for (budget, expected_heads) in [(1 << 26, 150), (0, 40 * 150)] {
        let (store, heads) = open(budget);
        store.fill(&store.tenant, 150, "open").await;
        let reads = (0..40).map(|_| {
            let (projections, tenant) = (store.projections.clone(), store.tenant.clone());
            let request = PageRequest { order: ListOrder::parse("since").unwrap(), after: None, limit: 200 };
            async move { projections.list(&tenant, &Arc::default(), request).await.unwrap().items.len() }
        });
        assert_eq!(tokio::task::JoinSet::from_iter(reads).join_all().await, [150; 40]);
        assert_eq!(heads.load(Ordering::SeqCst), expected_heads);
    }
}

#[tokio::test(start_paused = true)]
async fn a_tenant_that_needs_too_much_scans_and_evicts_no_small_one() {
    let (store, heads) = open(300_000);
    let (small, large) = (tenant("small"), tenant("large"));
    store.fill(&small, 50, "open").await;
    store.fill(&large, 400, "open").await;
    assert_eq!(store.total(&small, without("a=1")).await, 50);
    assert!(!store.statistics().is_budget_short);
    for _ in 0..3 {
        assert_eq!(store.total(&large, without("a=1")).await, 400);
        assert_eq!(store.total(&large, without("b=1")).await, 400);
    }
    let statistics = store.statistics();
    assert_eq!((statistics.scans, statistics.evictions, statistics.is_budget_short), (6, 2, true));
    heads.store(0, Ordering::SeqCst);
    assert_eq!(store.total(&small, without("a=1")).await, 50);
    assert_eq!(store.total(&large, with_status("open")).await, 400);
    assert_eq!(heads.load(Ordering::SeqCst), 0, "all that fits has stayed");
    sleep(Duration::from_secs(600)).await;
    assert!(!store.statistics().is_budget_short);
}

#[tokio::test(start_paused = true)]
async fn parts_that_do_not_fit_together_do_not_evict_each_other_until_one_is_out_of_use() {
    let (store, _) = open(350_000);
    store.fill(&store.tenant, 200, "open").await;
    for _ in 0..5 {
        for filter in ["a=1", "b=1"] {
            assert_eq!(store.total(&store.tenant, without(filter)).await, 200);
        }
    }
    assert_eq!((store.statistics().scans, store.statistics().evictions), (5, 1));
    sleep(Duration::from_secs(600)).await;
    store.total(&store.tenant, without("b=1")).await;
    assert_eq!((store.statistics().scans, store.statistics().evictions), (5, 2));
}

#[tokio::test(start_paused = true)]
async fn a_large_tenant_makes_room_for_a_small_one() {
    let (store, _) = open(300_000);
    let (small, large) = (tenant("small"), tenant("large"));
    store.fill(&small, 80, "open").await;
    store.fill(&large, 220, "open").await;
    store.total(&large, without("a=1")).await;
    assert_eq!(store.statistics().evictions, 0);
    store.total(&small, without("a=1")).await;
    assert_eq!((store.statistics().scans, store.statistics().evictions), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn an_index_follows_posts_between_reads_and_goes_when_nobody_reads_it_for_many() {
    let (store, heads) = open(1 << 26);
    let following = tokio::spawn(store.projections.clone().keep_indexes_current());
    store.fill(&tenant("unlisted"), 10, "open").await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(store.statistics().bytes, 0);
    assert_eq!(store.total(&store.tenant, without("a=1")).await, 0);
    store.fill(&store.tenant, 100, "open").await;
    sleep(Duration::from_secs(1)).await;
    assert!(store.statistics().bytes > 100_000);
    assert_eq!((store.total(&store.tenant, without("a=1")).await, heads.load(Ordering::SeqCst)), (100, 0));
    for status in ["one", "two", "three", "four"] {
        store.fill(&store.tenant, 100, status).await;
    }
    sleep(Duration::from_secs(1)).await;
    assert_eq!(store.statistics().bytes, 0);
    assert_eq!(store.total(&store.tenant, with_status("four")).await, 100);
    following.abort();
}

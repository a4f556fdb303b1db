//! What repairs cost, and later reads of what they have changed. Costs are counted in reads of the engine.

use std::pin::pin;
use std::sync::mpsc;

use parking_lot::Mutex;
use plimsoll_domain::projection::{Repair, Selection};

use super::repairs::{by, erasure_of, titled};
use super::*;
use crate::engine::Table;
use crate::projection::{AsOf, LogOrder, Remainder, RepairJob, RepairMode, Series, Then, Undone};

/// A store that counts its lookups, its scans and their rows.
struct Counted {
    store: Fixture,
    reads: Arc<AtomicU64>,
}

impl Counted {
    fn new() -> Self {
        let reads = Arc::new(AtomicU64::new(0));
        let (of_reads, of_rows) = (Arc::clone(&reads), Arc::clone(&reads));
        let on_read = Box::new(move || {
            of_reads.fetch_add(1, Ordering::SeqCst);
            Ok(())
        });
        let on_row = Box::new(move |_| {
            of_rows.fetch_add(1, Ordering::SeqCst);
        });
        Self { store: Fixture::on(Arc::new(Hooked { on_read, on_row, ..Hooked::default() })), reads }
    }

    async fn cost<Output>(&self, work: impl Future<Output = Output>) -> (u64, Output) {
        let before = self.reads.load(Ordering::SeqCst);
        let output = work.await;
        (self.reads.load(Ordering::SeqCst) - before, output)
    }

    /// The most reads that some work does before it lets other tasks run.
    async fn longest_turn(&self, work: impl Future) -> u64 {
        let mut work = pin!(work);
        let mut longest = 0;
        std::future::poll_fn(|context| {
            let before = self.reads.load(Ordering::SeqCst);
            let progress = work.as_mut().poll(context).map(drop);
            longest = longest.max(self.reads.load(Ordering::SeqCst) - before);
            progress.map(|()| longest)
        })
        .await
    }
}

async fn import(store: &Fixture, drafts: impl IntoIterator<Item = Draft>) {
    let posts = drafts.into_iter().map(post).collect();
    let enqueued = store.projections.enqueue(&store.tenant, &author(), posts, &Series::default()).await.unwrap();
    assert!(enqueued.outcomes().await.iter().all(Result::is_ok));
}

/// The posts of a job to one artifact.
fn repeats(count: usize) -> impl Iterator<Item = Draft> {
    (0..count).map(|at| titled(draft("a", &format!("t-{at}"), "bad"), "hunter2"))
}

fn dry_run(store: &Fixture, selection: Selection) -> RepairJob {
    RepairJob { mode: RepairMode::Count, ..store.job(Repair::Undo, selection) }
}

#[tokio::test]
async fn the_steps_of_an_undo_do_not_search_the_same_histories_again() {
    const ARTIFACTS: usize = 50;
    for statuses in [["bad", "bad"], ["bad", "worse"]] {
        let mut costs = Vec::new();
        for writes in [1_000, 4_000] {
            let counted = Counted::new();
            let store = &counted.store;
            let status = |at: usize| statuses[at / ARTIFACTS % 2];
            let job = (0..writes).map(|at| draft(&format!("a-{}", at % ARTIFACTS), &format!("t-{at}"), status(at)));
            import(store, job).await;
            store.accept_from("ann", draft("a-7", "by-ann", statuses[1])).await;
            let (cost, step) = counted.cost(store.run(&dry_run(store, by("ci")))).await;
            let repeat = Remainder::RepeatedStatus(TransitionId::parse("by-ann").unwrap());
            assert_eq!((step.changed, step.remainders), (writes as u64, vec![(artifact("a-7"), repeat)]));
            costs.push(cost);
        }
        assert!(costs[1] <= 5 * costs[0], "{statuses:?}: {costs:?}");
    }
}

#[tokio::test]
async fn a_repeated_status_is_named_once_however_long_ago_it_began() {
    let store = Fixture::memory();
    import(&store, repeats(2_100)).await;
    store.accept_from("ann", draft("a", "by-ann", "bad")).await;
    store.accept(draft("a", "last", "worse")).await;
    let repeat = Remainder::RepeatedStatus(TransitionId::parse("by-ann").unwrap());
    assert_eq!(store.repair(Repair::Undo, by("ci")).await.remainders, [(artifact("a"), repeat)]);
}

#[tokio::test]
async fn one_write_is_found_without_reading_the_history_of_its_artifact() {
    let counted = Counted::new();
    let store = &counted.store;
    import(store, repeats(500)).await;
    let transition = Some(TransitionId::parse("t-250").unwrap());
    let selection = Selection { artifact: Some(artifact("a")), transition, ..Selection::default() };
    let (cost, page) =
        counted.cost(store.projections.writes(&store.tenant, &selection, (LogOrder::OldestFirst, None), 9)).await;
    assert_eq!(page.unwrap().writes.len(), 1);
    assert!(cost < 10, "{cost} reads");
}

#[tokio::test]
async fn reads_let_other_tasks_run_while_they_pass_undone_writes() {
    let counted = Counted::new();
    let Fixture { projections, tenant, .. } = &counted.store;
    counted.store.accept_from("ann", draft("a", "by-ann", "approved")).await;
    import(&counted.store, repeats(1_500)).await;
    counted.store.repair(Repair::Undo, by("ci")).await;
    let id = artifact("a");
    let as_of = AsOf { time: UnixNanos::new(u64::MAX - 1) };
    let turns = [
        counted.longest_turn(projections.history(tenant, &id, None, 100)).await,
        counted.longest_turn(projections.visible_facts(tenant, &id, 100, |_| true)).await,
        counted.longest_turn(projections.projection_as_of(tenant, &id, as_of)).await,
    ];
    assert!(turns.iter().all(|reads| (1..300).contains(reads)), "{turns:?}");
    counted.store.retire("a").await;
    let hidden = projections.hidden_history(tenant, &id, None, 100, Undone::LeftOut);
    assert!((1..300).contains(&counted.longest_turn(hidden).await));
}

#[tokio::test]
async fn a_page_of_undone_writes_does_not_read_the_rest_of_the_history() {
    let counted = Counted::new();
    let store = &counted.store;
    import(store, repeats(1_000)).await;
    store.repair(Repair::Undo, by("ci")).await;
    store.accept_from("ann", draft("a", "by-ann", "approved")).await;
    let (cost, page) =
        counted.cost(store.projections.history_with_undone(&store.tenant, &artifact("a"), None, 20)).await;
    assert_eq!(page.unwrap().unwrap().items.len(), 20);
    assert!(cost < 100, "{cost} reads");
}

/// The reader stands still near the start of the history, and the erasure moves every fact meanwhile.
#[test]
fn a_read_of_the_past_goes_on_when_an_erasure_moves_its_facts() {
    const WRITES: u64 = 400;
    let rows = Arc::new(AtomicU64::new(0));
    let (has_stopped, stopped) = mpsc::channel();
    let (go_on, may_go_on) = mpsc::channel();
    let (count, may_go_on) = (Arc::clone(&rows), Mutex::new(may_go_on));
    let on_row = move |table| {
        let is_reader = thread::current().name() == Some("reader");
        if is_reader && table == Table::History && count.fetch_add(1, Ordering::SeqCst) == WRITES - 100 {
            has_stopped.send(()).unwrap();
            may_go_on.lock().recv().unwrap();
        }
    };
    let store = Fixture::on(Arc::new(Hooked { on_row: Box::new(on_row), ..Hooked::default() }));
    // Posted one by one, each has a pack of its own.
    for draft in repeats(usize::try_from(WRITES).unwrap()) {
        block_on(store.accept(draft));
    }
    let as_of = AsOf { time: UnixNanos::new(u64::MAX - 1) };
    let read = || block_on(store.projections.projection_as_of(&store.tenant, &artifact("a"), as_of));
    let then = thread::scope(|scope| {
        let reader = thread::Builder::new().name("reader".into()).spawn_scoped(scope, read).unwrap();
        stopped.recv().unwrap();
        let erased = block_on(store.repair(erasure_of("hunter2"), Selection::default())).changed;
        go_on.send(()).unwrap();
        assert_eq!(erased, WRITES);
        reader.join().unwrap()
    });
    assert!(matches!(then, Ok(Then::Known(whole)) if whole.winner.status.as_str() == "bad"));
    assert!(rows.load(Ordering::SeqCst) <= WRITES, "{rows:?} rows");
}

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
        Self::named(7, Options::GROUP_WRITES_USUAL)
    }

    fn named(node: u64, group_writes_max: usize) -> Self {
        let reads = Arc::new(AtomicU64::new(0));
        let (of_reads, of_rows) = (Arc::clone(&reads), Arc::clone(&reads));
        let on_read = Box::new(move || {
            of_reads.fetch_add(1, Ordering::SeqCst);
            Ok(())
        });
        let on_row = Box::new(move |_| {
            of_rows.fetch_add(1, Ordering::SeqCst);
        });
        let engine = Arc::new(Hooked { on_read, on_row, ..Hooked::default() });
        let (store, mut writer) = Fixture::open(engine, node, |options| options.group_writes_max = group_writes_max);
        // A writer whose thread starts late would load the keys of the first posts into its filter, and those reads would be counted.
        writer.work_between_groups();
        Self { store: Fixture { writer: Some(thread::spawn(|| writer.run())), ..store }, reads }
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

/// A store that repairs, and a member that receives each repair.
struct Pair([Counted; 2]);

impl Pair {
    /// Small groups make a small repair span many of them, as a large one does. They also put most facts out of the reach of one batch.
    fn new() -> Self {
        Self([7, 8].map(|node| Counted::named(node, 16)))
    }

    const fn origin(&self) -> &Fixture {
        &self.0[0].store
    }

    /// Checks that a repair of so many writes takes only a few reads for each, at both members.
    async fn repair_cheaply(&self, repair: Repair, selection: Selection, writes: usize) {
        const READS_PER_WRITE_MAX: u64 = 25;
        let [origin, member] = &self.0;
        member.store.projections.absorb(origin.store.all().await).await.unwrap();
        let (at_origin, step) = origin.cost(origin.store.repair(repair.clone(), selection)).await;
        assert_eq!(step.changed, writes as u64);
        let mut facts = origin.store.all().await;
        facts.drain(..facts.len() - writes);
        let (at_member, _) = member.cost(member.store.projections.absorb(facts)).await;
        assert_eq!(origin.store.token("a-0").await, member.store.token("a-0").await);
        let each = [at_origin, at_member].map(|reads| reads / step.changed);
        assert!(each.iter().all(|reads| *reads <= READS_PER_WRITE_MAX), "{repair:?}: {each:?} reads for each write");
    }

    async fn undo_and_redo_cheaply(&self, selection: Selection, writes: usize) {
        for repair in [Repair::Undo, Repair::Redo] {
            self.repair_cheaply(repair, selection.clone(), writes).await;
        }
    }
}

#[tokio::test]
async fn an_undo_with_refs_on_many_artifacts_reads_each_history_once() {
    const ARTIFACTS: usize = 260;
    const WRITES: usize = 20 * ARTIFACTS;
    let pair = Pair::new();
    let post = |at| with_refs(draft(&format!("a-{}", at % ARTIFACTS), &format!("t-{at}"), "bad"), vec![pending("k")]);
    import(pair.origin(), (0..WRITES).map(post)).await;
    pair.repair_cheaply(Repair::Undo, by("ci"), WRITES).await;
}

#[tokio::test]
async fn repairs_of_writes_that_each_have_their_own_attribute_do_not_search_for_earlier_values() {
    const WRITES: usize = 250;
    for repair in [Repair::Undo, erasure_of("hunter2")] {
        let pair = Pair::new();
        let post = |at| Draft {
            attributes: [(format!("name{at}"), ().into())].into(),
            ..titled(draft("a-0", &format!("t-{at}"), "bad"), "hunter2")
        };
        import(pair.origin(), (0..WRITES).map(post)).await;
        pair.repair_cheaply(repair, by("ci"), WRITES).await;
    }
}

#[tokio::test]
async fn repairs_below_a_later_status_cost_the_same_in_either_order_of_places() {
    const WRITES: usize = 400;
    for (statuses, is_newest_first) in
        [["good", "good"], ["good", "bad"]].into_iter().flat_map(|of| [(of, false), (of, true)])
    {
        let pair = Pair::new();
        let post = |at: usize| {
            let second = if is_newest_first { WRITES - at } else { at };
            let occurred_at = Some(format!("2020-01-01T00:{:02}:{:02}Z", second / 60, second % 60));
            Draft { occurred_at, ..titled(draft("a-0", &format!("t-{at}"), statuses[at % 2]), "hunter2") }
        };
        import(pair.origin(), (0..WRITES).map(post)).await;
        pair.origin().accept_from("ann", draft("a-0", "by-ann", "good")).await;
        pair.undo_and_redo_cheaply(by("ci"), WRITES).await;
        pair.repair_cheaply(erasure_of("hunter2"), by("ci"), WRITES).await;
    }
}

#[tokio::test]
async fn repairs_of_many_deletions_of_one_artifact_do_not_fold_it_for_each() {
    const LIVES: usize = 200;
    let pair = Pair::new();
    for at in 0..LIVES {
        let refs = vec![pending("shared"), pending(&format!("k-{at}"))];
        pair.origin().accept(with_refs(draft("a-0", &format!("t-{at}"), "bad"), refs)).await;
        pair.origin().retire("a-0").await;
    }
    pair.origin().accept_from("ann", with_refs(draft("a-0", "by-ann", "good"), vec![pending("shared")])).await;
    pair.undo_and_redo_cheaply(by("ci"), 2 * LIVES).await;
    pair.undo_and_redo_cheaply(Selection { is_only_deletions: true, ..by("ci") }, LIVES).await;
    let whole = pair.origin().projections.projection(&pair.origin().tenant, &artifact("a-0")).await.unwrap().unwrap();
    assert_eq!(whole.refs.len(), 1);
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
async fn an_erasure_reads_no_artifact_whose_writes_lack_its_text() {
    let counted = Counted::new();
    let store = &counted.store;
    import(store, (0..500).map(|at| titled(draft(&format!("a-{at}"), &format!("t-{at}"), "open"), "harmless"))).await;
    store.accept_from("ann", titled(draft("b", "t", "open"), "hunter2")).await;
    for (text, changed) in [("hunter2", 1), ("nowhere", 0)] {
        let job = RepairJob { mode: RepairMode::Count, ..store.job(erasure_of(text), Selection::default()) };
        let (cost, step) = counted.cost(store.projections.repair(&store.tenant, &job, 0)).await;
        let step = step.unwrap();
        assert_eq!((step.changed, step.has_selected, step.next), (changed, true, None), "{text}");
        assert!(cost < 100, "{cost} reads for {text}");
    }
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
        counted.longest_turn(projections.writes(tenant, &by("ann"), (LogOrder::NewestFirst, None), 100)).await,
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

#[tokio::test]
async fn the_steps_of_an_undo_of_old_deletions_read_each_history_once() {
    const ARTIFACTS: usize = 3;
    const YEAR_NANOS: u64 = 365 * 86_400 * 1_000_000_000;
    let mut costs = Vec::new();
    for deletions in [1_002, 4_008] {
        let counted = Counted::new();
        let store = &counted.store;
        for life in 0..=deletions / ARTIFACTS {
            for id in (0..ARTIFACTS).map(|at| format!("a-{at}")) {
                store.accept(draft(&id, &format!("{id}-{life}"), "up")).await;
                if life < deletions / ARTIFACTS {
                    store.retire(&id).await;
                }
            }
        }
        store.now.fetch_add(YEAR_NANOS, Ordering::SeqCst);
        let selection = Selection { is_only_deletions: true, ..by("ci") };
        let (cost, step) = counted.cost(store.run(&dry_run(store, selection))).await;
        assert_eq!((step.changed, step.remainders), (deletions as u64, Vec::new()));
        costs.push(cost);
    }
    assert!(2 * costs[1] <= 9 * costs[0], "{costs:?}");
}

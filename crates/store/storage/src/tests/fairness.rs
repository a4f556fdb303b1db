//! One tenant's or one peer's expensive writes do not hold up the others, and a request that spans groups loses nothing.

use std::sync::{Mutex, OnceLock};

use plimsoll_wire::record::v1::{self, StoredFact};

use super::order::at;
use super::*;
use crate::engine::{Direction, EngineError, KeyRange, Table};
use crate::error::Fence;
use crate::projection::commit::queue::QUEUE_REQUESTS_MAX;
use crate::projection::commit::request::{Delivery, Series};
use crate::projection::shared::Shared;

/// A store in paused time whose groups have two writes.
fn with_small_groups(engine: Arc<dyn Engine>) -> Fixture {
    let (store, writer) = Fixture::open(engine, 7, |options| options.group_writes_max = 2);
    tokio::spawn(writer.run_as_tasks(|| tokio::time::sleep(SYNC)));
    store
}

fn posts(count: usize) -> Vec<Submission> {
    (0..count).map(|number| post(draft("spec", &format!("t-{number}"), &number.to_string()))).collect()
}

async fn post_as_other(store: &Fixture) {
    let other = TenantId::parse("other").unwrap();
    store.projections.submit(&other, &author(), post(draft("small", "t", "open"))).await.unwrap();
}

/// The feed of another node that has accepted these posts.
async fn delivery_of(posts: Vec<Submission>) -> Delivery {
    let peer = Fixture::named(Arc::new(Memory::new()), 8, |_| {});
    let start = peer.projections.position();
    peer.projections.enqueue(&peer.tenant, &author(), posts, &Series::default()).await.unwrap().outcomes().await;
    let page = peer.facts(start).await.unwrap();
    Delivery::read(start, &page.facts, page.up_to).unwrap()
}

async fn place_of_other_in_log(store: &Fixture) -> usize {
    let log = store.facts(Position { sequence: 0, ..store.projections.position() }).await.unwrap().facts;
    log.iter().position(|(_, fact)| v1::decode_fact_tenant(fact).unwrap() != store.tenant).unwrap()
}

/// The other tenant posts while the writer is at the first of many writes that are short, but each take a whole group's time.
async fn check_other_tenant_overtakes(send: impl AsyncFnOnce(&Fixture) -> Vec<Outcome>) {
    let on_read = Arc::new(Mutex::new(None::<std::sync::mpsc::Receiver<()>>));
    let is_slow = Arc::new(AtomicU64::new(0));
    let (gate, slow) = (Arc::clone(&on_read), Arc::clone(&is_slow));
    let hook = move || {
        if let Some(queued) = gate.lock().unwrap().take() {
            queued.recv().unwrap();
        }
        thread::sleep(Duration::from_millis(slow.load(Ordering::SeqCst)));
        Ok(())
    };
    let store = Fixture::on(Arc::new(Hooked { on_read: Box::new(hook), ..Hooked::default() }));
    store.accept(draft("first", "first", "open")).await;
    let (queued, is_queued) = std::sync::mpsc::channel();
    *on_read.lock().unwrap() = Some(is_queued);
    is_slow.store(60, Ordering::SeqCst);
    let release = async { queued.send(()).unwrap() };
    let other = async {
        post_as_other(&store).await;
        is_slow.store(0, Ordering::SeqCst);
    };
    let (outcomes, (), ()) = tokio::join!(biased; send(&store), other, release);
    assert!(outcomes.len() == 50 && outcomes.iter().all(Result::is_ok), "{outcomes:?}");
    assert_eq!(place_of_other_in_log(&store).await, 2);
    store.close();
}

/// Each is for an artifact of its own, so each reads the disk.
fn posts_that_read() -> Vec<Submission> {
    (0..50).map(|number| post(draft(&number.to_string(), &number.to_string(), "open"))).collect()
}

#[tokio::test]
async fn a_post_overtakes_the_slow_batch_of_another_tenant() {
    check_other_tenant_overtakes(async |store| {
        store
            .projections
            .enqueue(&store.tenant, &author(), posts_that_read(), &Series::default())
            .await
            .unwrap()
            .outcomes()
            .await
    })
    .await;
}

#[tokio::test]
async fn a_post_overtakes_the_slow_feed_of_a_peer() {
    let delivery = delivery_of(posts_that_read()).await;
    check_other_tenant_overtakes(async |store| store.projections.receive(delivery).await.unwrap()).await;
}

#[tokio::test]
async fn a_post_overtakes_a_slow_repair() {
    let facts: Vec<StoredFact> = delivery_of(posts_that_read()).await.facts.into_iter().map(|(_, fact)| fact).collect();
    check_other_tenant_overtakes(async |store| store.projections.absorb(facts).await.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn the_requests_of_one_tenant_keep_their_order_while_another_overtakes_them() {
    let store = with_small_groups(Arc::new(Memory::new()));
    let series = Series::in_order();
    let mut parts = Vec::new();
    for part in posts(30).chunks(5) {
        parts.push(store.projections.enqueue(&store.tenant, &author(), part.to_vec(), &series).await.unwrap());
    }
    post_as_other(&store).await;
    let mut tokens = Vec::new();
    for part in parts {
        tokens.extend(part.outcomes().await.into_iter().map(|outcome| outcome.unwrap().token.stamp));
    }
    assert!(tokens.len() == 30 && tokens.is_sorted(), "{tokens:?}");
    assert_eq!(place_of_other_in_log(&store).await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_tenant_that_fills_its_part_of_the_queue_leaves_room_for_the_others() {
    let (store, writer) = Fixture::open(Arc::new(Memory::new()), 7, |_| {});
    for _ in 0..QUEUE_REQUESTS_MAX {
        store.projections.enqueue(&store.tenant, &author(), posts(1), &Series::default()).await.unwrap();
    }
    let refused = store.post(draft("spec", "one-more", "open")).await;
    assert!(matches!(refused, Err(WriteError::Overloaded { .. })), "{refused:?}");
    let start_writer = async { drop(tokio::spawn(writer.run_as_tasks(|| async {}))) };
    tokio::join!(biased; post_as_other(&store), start_writer);
}

#[tokio::test(start_paused = true)]
async fn imports_that_fill_the_whole_queue_leave_room_for_an_ordinary_post() {
    let (store, writer) = Fixture::open(Arc::new(Memory::new()), 7, |_| {});
    let part =
        vec![
            post(Draft { url: Some(format!("https://example.com/{}", "u".repeat(2_000))), ..draft("a", "t", "s") });
            200
        ];
    let import = async |name: &str| {
        let tenant = TenantId::parse(name).unwrap();
        loop {
            store.projections.enqueue(&tenant, &author(), part.clone(), &Series::default()).await.unwrap();
        }
    };
    let mut imports = std::pin::pin!(async { tokio::join!(import("one"), import("two"), import("three")) });
    assert!(tokio::time::timeout(SYNC, &mut imports).await.is_err());
    assert!(
        tokio::time::timeout(SYNC, post_as_other(&store)).await.is_err(),
        "it is admitted, and waits for the writer"
    );
    drop(writer);
}

#[tokio::test(start_paused = true)]
async fn a_small_page_of_a_peer_waits_behind_its_large_one_while_the_queue_is_full() {
    let large = delivery_of(posts(100)).await;
    let small = Delivery { after: large.up_to, facts: Vec::new(), up_to: large.up_to + 1, ..large.clone() };
    let (store, _writer) = Fixture::open(Arc::new(Memory::new()), 7, |_| {});
    let part = posts(90);
    for name in ["one", "two"] {
        let tenant = TenantId::parse(name).unwrap();
        let series = Series::default();
        while tokio::time::timeout(SYNC, store.projections.enqueue(&tenant, &author(), part.clone(), &series))
            .await
            .is_ok()
        {}
    }
    let queued = store.projections.queue_length();
    let pages = async { tokio::join!(biased; store.projections.receive(large), store.projections.receive(small)) };
    assert!(tokio::time::timeout(SYNC, pages).await.is_err());
    assert_eq!(store.projections.queue_length(), queued);
}

#[tokio::test(start_paused = true)]
async fn the_watermark_of_a_delivery_over_several_groups_is_never_ahead_of_its_facts() {
    let store = with_small_groups(Arc::new(Memory::new()));
    let delivery = delivery_of(posts(9)).await;
    let watermark = || store.projections.watermark(NodeId::new(8)).unwrap().map_or(0, |watermark| watermark.sequence);
    let watching = async {
        let mut seen = Vec::new();
        while watermark() < 9 {
            assert_eq!(watermark(), store.projections.fingerprint().unwrap().count);
            seen.push(watermark());
            tokio::time::sleep(SYNC / 2).await;
        }
        seen
    };
    let (outcomes, seen) = tokio::join!(store.projections.receive(delivery), watching);
    assert_eq!(outcomes.unwrap().len(), 9);
    assert!(seen.iter().any(|watermark| (1..9).contains(watermark)), "{seen:?}");
}

#[tokio::test(start_paused = true)]
async fn no_write_is_accepted_after_a_fence_and_a_later_note_which_a_leave_relies_on() {
    let store = with_small_groups(Arc::new(Memory::new()));
    let enqueued = store.projections.enqueue(&store.tenant, &author(), posts(40), &Series::default()).await.unwrap();
    tokio::time::sleep(SYNC).await;
    store.projections.set_fence(Some(Fence::NoMember));
    store.projections.set_notes(vec![("roster", vec![1])]).await.unwrap();
    let handed_over = store.projections.position().sequence;
    let outcomes = enqueued.outcomes().await;
    let accepted = outcomes.iter().take_while(|outcome| outcome.is_ok()).count();
    assert!(matches!(outcomes[accepted], Err(WriteError::Fenced(Fence::NoMember))), "{outcomes:?}");
    assert!(accepted > 0 && outcomes[accepted..].iter().all(Result::is_err), "{outcomes:?}");
    assert_eq!([handed_over, store.projections.position().sequence], [accepted as u64; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_lasting_failure_in_the_middle_of_a_request_acknowledges_none_of_its_writes() {
    let disk = Memory::new();
    let on_reopen = Box::new(|| Err(EngineError::DiskFull));
    let store = with_small_groups(Arc::new(Hooked { disk: disk.clone(), on_reopen, ..Hooked::default() }));
    disk.fail_next_sync();
    let enqueued = store.projections.enqueue(&store.tenant, &author(), posts(40), &Series::default()).await.unwrap();
    let outcomes = enqueued.outcomes().await;
    let unknown = outcomes.iter().take_while(|outcome| matches!(outcome, Err(WriteError::Failed(_)))).count();
    let refused = outcomes.iter().filter(|outcome| matches!(outcome, Err(WriteError::Unavailable(_)))).count();
    assert!(unknown > 0 && refused > 0 && unknown + refused == 40, "{outcomes:?}");
    assert_eq!(store.projections.fingerprint().unwrap().count, unknown as u64);
}

#[tokio::test]
async fn reading_a_long_history_takes_one_read_for_each_pack_and_is_no_hanging_disk() {
    let (reads, busy_for) = (Arc::new(AtomicU64::new(0)), Arc::new(Mutex::new(Duration::ZERO)));
    let watched = Arc::new(OnceLock::<Arc<Shared>>::new());
    let (counted, noted, shared) = (Arc::clone(&reads), Arc::clone(&busy_for), Arc::clone(&watched));
    let on_read = Box::new(move || {
        counted.fetch_add(1, Ordering::SeqCst);
        Ok(())
    });
    let on_row = Box::new(move |table| {
        if let Some(shared) = shared.get().filter(|_| table == Table::History) {
            *noted.lock().unwrap() = shared.writing.elapsed();
            thread::sleep(Duration::from_millis(1));
        }
    });
    let disk = Memory::new();
    let store = Fixture::on(Arc::new(Hooked { disk: disk.clone(), on_read, on_row, ..Hooked::default() }));
    // The writer loads its filter of keys while the store is still small. Otherwise those reads could be counted below.
    store.accept(draft("first", "first", "open")).await;
    store
        .projections
        .enqueue(&store.tenant, &author(), posts(1_000), &Series::default())
        .await
        .unwrap()
        .outcomes()
        .await;
    let titled = Draft { title: Some("The only title".into()), ..draft("spec", "titled", "open") };
    store.accept(titled.clone()).await;
    watched.set(Arc::clone(&store.projections.shared)).unwrap();
    let reads_before = reads.load(Ordering::SeqCst);
    assert!(store.accept(at(1, titled)).await.stored_at.is_some());
    let reads = reads.load(Ordering::SeqCst) - reads_before;
    let packs = disk.scan(Table::Log, KeyRange::prefix(b""), Direction::Forward).count() as u64;
    assert!(reads < packs + 10, "{reads} reads for {packs} packs");
    let at_last_row = *busy_for.lock().unwrap();
    assert!(!at_last_row.is_zero() && at_last_row < Duration::from_millis(900), "{at_last_row:?}");
    store.close();
}

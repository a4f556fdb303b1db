use futures_util::future::join_all;
use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Erasure, Field, Repair, Selection};
use plimsoll_storage::projection::{RepairJob, RepairMode, RepairOrder};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::*;
use crate::http::app::App;
use crate::http::extract;

const SCAN_TIME: Duration = Duration::from_millis(400);

struct Node {
    app: App,
    scans: Arc<SharedScans>,
}

fn tenant(name: &str) -> TenantId {
    TenantId::parse(name).unwrap()
}

impl Node {
    fn new() -> Self {
        let (app, writer) = App::in_memory();
        tokio::spawn(writer.run_as_tasks(|| async {}));
        Self { app, scans: Arc::default() }
    }

    async fn post(&self, name: &str) {
        let id = self.app.projections.position().sequence.to_string();
        let body = json!({"artifact_id": "a", "transition_id": id, "status": "s", "title": "t", "produced_refs": []});
        let submission = extract::submission(body.to_string().as_bytes()).unwrap();
        self.app.projections.submit(&tenant(name), &Author::parse("ci").unwrap(), submission).await.unwrap();
    }

    /// Returns the sequence at which the result was scanned.
    async fn ask(&self, name: &str, question: &str) -> u64 {
        let projections = self.app.projections.clone();
        let scan = async move {
            let sequence = projections.position().sequence;
            sleep(SCAN_TIME).await;
            Ok(sequence)
        };
        let response = self.scans.respond(&self.app.projections, (tenant(name), question.to_owned()), scan).await;
        serde_json::from_slice(&axum::body::to_bytes(response.unwrap().into_body(), 99).await.unwrap()).unwrap()
    }

    async fn read(&self) -> u64 {
        self.ask("one", "list").await
    }

    async fn fail(&self) -> Result<Response, ApiError> {
        let failing = async { Err::<u64, _>(ApiError::new(Kind::Internal, "the scan failed")) };
        self.scans.respond(&self.app.projections, (tenant("one"), "list".to_owned()), failing).await
    }

    fn scan_count(&self) -> u64 {
        load(&self.scans.scanned)
    }
}

#[tokio::test(start_paused = true)]
async fn requests_share_one_scan_until_their_own_tenant_writes() {
    let node = Node::new();
    join_all((0..50).map(|_| node.read())).await;
    node.post("two").await;
    assert_eq!((node.read().await, node.scan_count()), (0, 1));
    node.post("one").await;
    assert_eq!((node.read().await, node.scan_count()), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn other_tenants_and_other_questions_have_their_own_results() {
    let node = Node::new();
    node.read().await;
    node.post("three").await;
    assert_eq!([node.ask("two", "list").await, node.ask("one", "count").await], [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn requests_that_arrive_after_writes_during_a_scan_share_the_next_scan() {
    let node = Node::new();
    let write_and_read = async |number: u64| {
        sleep(Duration::from_millis(50 * number)).await;
        node.post("one").await;
        node.read().await
    };
    assert_eq!(join_all((1..=4).map(write_and_read)).await, [1, 4, 4, 4]);
    assert_eq!(node.scan_count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_request_that_stalls_or_closes_during_its_scan_blocks_no_other() {
    for closes in [false, true] {
        let node = Node::new();
        let mut first = Box::pin(node.read());
        assert!(timeout(SCAN_TIME / 2, &mut first).await.is_err());
        if closes {
            drop(first);
        }
        assert_eq!(timeout(SCAN_TIME * 2, node.read()).await, Ok(0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_scan_returns_its_error_instead_of_the_outdated_result() {
    let node = Node::new();
    node.read().await;
    node.post("one").await;
    assert!(node.fail().await.is_err());
    assert_eq!(node.read().await, 1);
}

fn quarter_of_the_time(outdated: Outdated) -> Duration {
    (outdated.cost * 4).saturating_sub(outdated.age)
}

#[tokio::test(start_paused = true)]
async fn open_pages_never_wait_for_a_slow_scan_and_get_its_result_in_the_end() {
    let node = Node::new();
    node.read().await;
    for _ in 0..200 {
        node.post("one").await;
        let began = Instant::now();
        let (_, ScanUsage { read_again_at, .. }) = with_outdated_scans(quarter_of_the_time, node.read()).await;
        assert!(read_again_at.is_some() && began.elapsed().is_zero());
        sleep(SCAN_TIME / 5).await;
    }
    assert!((10..=13).contains(&node.scan_count()), "{} scans in the time of 40", node.scan_count());
    while let (_, ScanUsage { read_again_at: Some(read_again_at), .. }) =
        with_outdated_scans(quarter_of_the_time, node.read()).await
    {
        sleep_until(read_again_at).await;
    }
    assert_eq!(with_outdated_scans(quarter_of_the_time, node.read()).await, (200, ScanUsage::default()));
    node.post("one").await;
    assert_eq!(node.read().await, 201, "a request of the API never gets an outdated result");
}

#[tokio::test(start_paused = true)]
async fn an_open_page_gets_no_result_from_before_an_erasure() {
    let node = Node::new();
    let projections = &node.app.projections;
    node.post("one").await;
    node.read().await;
    let order = RepairOrder {
        repair: Repair::Erase(Erasure { fields: [Field::Title].into(), containing: None }),
        author: Author::parse("ops").unwrap(),
        started_at: projections.progress().latest,
        is_current: true,
    };
    let selection = Selection::default();
    let job = RepairJob { order, selection, mode: RepairMode::Apply };
    assert_eq!(projections.repair(&tenant("one"), &job, 0).await.unwrap().changed, 1);
    assert_eq!(with_outdated_scans(quarter_of_the_time, node.read()).await.0, 2);
    node.post("one").await;
    assert_eq!(with_outdated_scans(quarter_of_the_time, node.read()).await.0, 2, "a later result may be outdated");
}

#[tokio::test(start_paused = true)]
async fn an_open_page_gets_the_error_of_a_scan_in_the_background() {
    let node = Node::new();
    node.read().await;
    node.post("one").await;
    for expects_error in [false, true] {
        let (response, _) = with_outdated_scans(quarter_of_the_time, node.fail()).await;
        assert_eq!(response.is_err(), expects_error);
        sleep(SCAN_TIME).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_least_recently_used_result_makes_room() {
    let node = Node::new();
    for number in 0..2 * SLOTS_MAX {
        node.read().await;
        node.ask("one", &number.to_string()).await;
    }
    assert_eq!(node.scans.slots.lock().by_question.len(), SLOTS_MAX);
    assert_eq!(node.scan_count(), 1 + 2 * SLOTS_MAX as u64);
}

#[tokio::test(start_paused = true)]
async fn paging_through_long_lists_evicts_neither_another_tenant_nor_an_open_page() {
    let node = Node::new();
    node.ask("two", "list").await;
    let (_, usage) = with_outdated_scans(quarter_of_the_time, node.read()).await;
    assert_eq!(usage.waited, SCAN_TIME);
    join_all((0..2 * SLOTS_MAX).map(async |number| node.ask("one", &number.to_string()).await)).await;
    let scans = node.scan_count();
    node.ask("two", "list").await;
    node.read().await;
    assert_eq!(node.scan_count(), scans);
}

#[tokio::test(start_paused = true)]
async fn large_results_stay_within_their_memory_at_the_expense_of_their_own_tenant() {
    let node = Node::new();
    node.ask("two", "list").await;
    for number in 0..SLOTS_MAX / 2 {
        let scan = async { Ok("x".repeat(RESULT_BYTES_MAX - 2)) };
        node.scans.respond(&node.app.projections, (tenant("one"), number.to_string()), scan).await.unwrap();
        assert!(node.scans.bytes() <= BYTES_MAX, "{} bytes", node.scans.bytes());
    }
    assert!(node.scans.bytes() > BYTES_MAX / 2);
    let scans = node.scan_count();
    node.ask("two", "list").await;
    assert_eq!(node.scan_count(), scans);
}

#[tokio::test(start_paused = true)]
async fn a_result_expires_once_it_is_no_longer_used() {
    let node = Node::new();
    tokio::spawn(Arc::clone(&node.scans).expire());
    for scans in 1..=2 {
        for _ in 0..3 {
            node.read().await;
            sleep(UNUSED_MAX * 2 / 3).await;
        }
        assert_eq!((node.scan_count(), node.scans.bytes()), (scans, 1));
        sleep(UNUSED_MAX / 2).await;
        assert_eq!(node.scans.bytes(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_result_is_shared_by_those_that_wait_for_it_and_is_not_kept() {
    let node = Node::new();
    let read = async || {
        let scan = async {
            sleep(SCAN_TIME).await;
            Ok("x".repeat(RESULT_BYTES_MAX))
        };
        node.scans.respond(&node.app.projections, (tenant("one"), "list".to_owned()), scan).await.unwrap()
    };
    join_all((0..10).map(|_| read())).await;
    assert_eq!(node.scan_count(), 1);
    read().await;
    assert_eq!(node.scan_count(), 2);
}

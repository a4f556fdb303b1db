//! A ledger alone, in simulated time, whose clock on the wall is set by the test.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_cluster::clock::NodeClock;
use plimsoll_ledger_domain::packages::{CreateDraft, PackageId, Reason};
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::engine::{Batch, Direction, Engine as _, KeyRange, Table};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::*;
use crate::sole_voter;

const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(86_400);
const PACKAGE: PackageId = PackageId::new(7);

struct Node {
    ledger: Consensus,
    /// By how many seconds the clock is ahead.
    ahead: Arc<AtomicU64>,
    engine: Memory,
    _tasks: JoinSet<()>,
}

impl Node {
    async fn start() -> Self {
        let (engine, mut tasks) = (Memory::new(), JoinSet::new());
        let (begun, ahead) = (Instant::now(), Arc::new(AtomicU64::new(0)));
        let set = Arc::clone(&ahead);
        let wall_clock = Arc::new(move || {
            let time = UnixNanos::new(1_776_000_000_000_000_000).after(begun.elapsed());
            time.after(Duration::from_secs(set.load(Ordering::Relaxed)))
        });
        let clock = NodeClock::start(wall_clock);
        tokio::spawn(clock.clone().follow_alone());
        let options = sole_voter::options(engine.clone(), clock, &mut tasks);
        let ledger = sole_voter::start(options, &mut tasks).await;
        let options = PackageOptions { classes: "brief:10m".parse().unwrap(), files_kept: DAY, ..Default::default() };
        tasks.spawn(run(ledger.clone(), Ticker::since(Instant::now()), || None, GracePeriod::of(&options)));
        Self { ledger, ahead, engine, _tasks: tasks }
    }

    async fn submit(&self, wanted: packages::Command) {
        assert!(submit(&self.ledger, &tenant(), wanted).await.unwrap());
    }

    async fn create(&self, kept: Duration) {
        self.submit(self.creating(kept)).await;
    }

    fn creating(&self, kept: Duration) -> packages::Command {
        let text = |text: &str| Some(text.to_owned());
        let draft = CreateDraft {
            name: text("site"),
            producer: text("ci"),
            subject: text("commit-1"),
            retention_class: text("transient"),
            metadata: None,
        };
        let content = draft.into_content().unwrap();
        packages::Command::Create { id: PACKAGE, content, expires_at: Some(self.ledger.now().after(kept)) }
    }

    /// Sets the clock ahead for a while.
    async fn set_ahead(&self, by: Duration, time: Duration) {
        self.ahead.store(by.as_secs(), Ordering::Relaxed);
        sleep(time).await;
        self.ahead.store(0, Ordering::Relaxed);
    }

    fn is_shown(&self) -> bool {
        self.ledger.ledger().package(&tenant(), PACKAGE).unwrap().is_some()
    }
}

fn tenant() -> TenantId {
    TenantId::parse("acme").unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_brief_forward_clock_jump_expires_no_package() {
    let node = Node::start().await;
    node.create(10 * MINUTE).await;
    sleep(5 * MINUTE).await;
    node.set_ahead(30 * DAY, Duration::from_secs(3)).await;
    sleep(4 * MINUTE).await;
    assert!(node.is_shown());
}

#[tokio::test(start_paused = true)]
async fn a_package_that_has_expired_by_a_wrong_clock_comes_back() {
    let node = Node::start().await;
    node.create(10 * MINUTE).await;
    node.set_ahead(30 * DAY, 75 * MINUTE).await;
    assert!(!node.is_shown(), "the node cannot detect that its clock is wrong");
    let (expires_at, reason) = (node.ledger.now().after(DAY), Reason::parse("the clock was wrong").unwrap());
    let change = Retention::Restored { expires_at, reason };
    node.submit(packages::Command::ChangeRetention { package: PACKAGE, change }).await;
    sleep(MINUTE).await;
    assert!(node.is_shown());
}

#[tokio::test(start_paused = true)]
async fn expiry_is_delayed_by_a_grace_period_as_long_as_a_short_retention() {
    let node = Node::start().await;
    node.create(10 * MINUTE).await;
    sleep(19 * MINUTE).await;
    assert!(node.is_shown());
    sleep(2 * MINUTE).await;
    assert!(!node.is_shown());
}

#[tokio::test(start_paused = true)]
async fn a_package_that_cannot_be_read_keeps_no_other_from_expiring() {
    let node = Node::start().await;
    node.create(10 * MINUTE).await;
    let other = TenantId::parse("other").unwrap();
    assert!(submit(&node.ledger, &other, node.creating(10 * MINUTE)).await.unwrap());
    // Another row stands in the place of the first tenant's package.
    let row = |kind: u8| {
        let prefix = [b"acme\0".as_slice(), &[kind]].concat();
        node.engine.scan(Table::LedgerState, KeyRange::prefix(&prefix), Direction::Forward).next().unwrap().unwrap()
    };
    let ((key, _), (_, stream_head)) = (row(6), row(0));
    let mut batch = Batch::default();
    batch.put(Table::LedgerState, key, stream_head);
    node.engine.commit(batch).unwrap();
    sleep(30 * MINUTE).await;
    assert!(node.ledger.ledger().package(&tenant(), PACKAGE).is_err(), "or this tests nothing");
    assert!(node.ledger.ledger().package(&other, PACKAGE).unwrap().is_none());
}

/// As after a machine has slept for days: the ledger does not believe the clock yet.
#[tokio::test(start_paused = true)]
async fn retention_is_counted_from_the_later_of_wall_clock_and_ledger_clock() {
    let node = Node::start().await;
    let _ = node.ledger.now();
    node.ahead.store(10 * DAY.as_secs(), Ordering::Relaxed);
    let behind = Duration::from_nanos(node.ledger.kept_from().get() - node.ledger.now().get());
    assert!(behind > 9 * DAY, "{behind:?}");
}

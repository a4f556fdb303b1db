//! The store's promises, tried on each engine: what is acknowledged is there, what is shown is durable.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use plimsoll_domain::id::{ArtifactId, Author, NodeId, Status, TenantId, TransitionId};
use plimsoll_domain::projection::{Draft, Expectation, ListFilter, ListOrder, RefDraft, Refusal, Submission, Token};
use plimsoll_domain::timestamp::UnixNanos;

use crate::engine::memory::Memory;
use crate::engine::{Engine, EngineOptions};
use crate::error::{ReadError, StoreFailure, WriteError};
use crate::options::Options;
use crate::projection::commit::request::Outcome;
use crate::projection::commit::writer::Writer;
use crate::projection::feed::FactPage;
use crate::projection::position::Position;
use crate::projection::projections::Projections;
use crate::projection::{ArtifactState, Changes, ListPage, PageRequest};
use crate::{Accepted, StoredIdentity};

mod anti_entropy;
mod attributes;
mod compaction;
mod conflicts;
mod deletions;
mod durability;
mod engine_recovery;
mod fairness;
mod fast_clocks;
mod faults;
mod feed;
mod formats;
mod hangs;
mod histories;
mod hooked;
mod invariants;
mod list_laws;
mod lists;
mod lost_reads;
mod notes;
mod order;
mod packs;
mod past;
mod purging;
mod range_fingerprints;
mod reads;
mod repair_costs;
mod repair_laws;
mod repairs;
mod replicas;
mod titles;
mod upgrade;
mod write_log;
mod writes;

use hooked::Hooked;

const START: u64 = 1_776_881_051_000_000_000;

/// The duration of a sync in paused time.
const SYNC: Duration = Duration::from_millis(10);

/// Makes a single write count as a large group, so that the writer decides the next one during its sync.
const fn with_no_small_groups(options: &mut Options) {
    options.group_writes_max = 8;
}

/// A store with its writer, on a clock that stands still unless it is told.
struct Fixture {
    projections: Projections,
    writer: Option<JoinHandle<()>>,
    now: Arc<AtomicU64>,
    free: Arc<AtomicU64>,
    tenant: TenantId,
}

impl Fixture {
    fn on(engine: Arc<dyn Engine>) -> Self {
        Self::with(engine, |_| {})
    }

    fn with(engine: Arc<dyn Engine>, change: impl FnOnce(&mut Options)) -> Self {
        Self::named(engine, 7, change)
    }

    fn named(engine: Arc<dyn Engine>, node: u64, change: impl FnOnce(&mut Options)) -> Self {
        let (store, writer) = Self::open(engine, node, change);
        Self { writer: Some(thread::spawn(|| writer.run())), ..store }
    }

    /// A store whose writer is a task, for tests in paused time. End it with [`Fixture::stop`].
    fn paused(engine: Arc<dyn Engine>) -> Self {
        let (store, writer) = Self::open(engine, 7, |_| {});
        tokio::spawn(writer.run_as_tasks(|| tokio::time::sleep(SYNC)));
        store
    }

    async fn changes(&self, after: Position) -> Changes {
        self.projections.changes(after.sequence, u64::MAX).await.unwrap()
    }

    /// The state that the change feed sends for an artifact.
    async fn state(&self, id: &str) -> ArtifactState {
        self.projections.present_states(&[(self.tenant.clone(), artifact(id))]).await.unwrap().remove(0)
    }

    /// Closes a store in paused time, and waits for the writer.
    async fn stop(self) {
        let mut progress = self.projections.watch_progress();
        drop(self);
        while progress.changed().await.is_ok() {}
    }

    fn open(engine: Arc<dyn Engine>, node: u64, change: impl FnOnce(&mut Options)) -> (Self, Writer) {
        let (now, free) = (Arc::new(AtomicU64::new(START)), Arc::new(AtomicU64::new(u64::MAX)));
        let mut options = options(&now, &free);
        change(&mut options);
        let fresh = StoredIdentity { node: NodeId::new(node), incarnation: 9 };
        let (projections, writer) = Projections::open(engine, fresh, &options).unwrap();
        (Self { projections, writer: None, now, free, tenant: TenantId::parse("acme").unwrap() }, writer)
    }

    fn memory() -> Self {
        Self::on(Arc::new(Memory::new()))
    }

    async fn post(&self, draft: Draft) -> Outcome {
        self.projections.submit(&self.tenant, &author(), post(draft)).await
    }

    async fn accept(&self, draft: Draft) -> Accepted {
        self.post(draft).await.unwrap()
    }

    async fn facts(&self, after: Position) -> Option<FactPage> {
        self.projections.facts(after, usize::MAX, |_| true).await.unwrap()
    }

    async fn token(&self, id: &str) -> Option<Token> {
        self.projections.cursor(&self.tenant, &artifact(id)).await.unwrap().map(|cursor| cursor.token)
    }

    /// The first page by id.
    async fn list(&self, filter: ListFilter) -> Result<ListPage, ReadError> {
        let request = PageRequest { order: ListOrder::BY_ID, after: None, limit: 9 };
        self.projections.list(&self.tenant, &Arc::new(filter), request).await
    }

    /// The ids on each page of a list.
    async fn pages(&self, filter: ListFilter, order: &str, limit: usize) -> Vec<Vec<String>> {
        let filter = Arc::new(filter);
        let mut request = PageRequest { order: ListOrder::parse(order).unwrap(), after: None, limit };
        let mut pages = Vec::new();
        while pages.is_empty() || request.after.is_some() {
            let page = self.projections.list(&self.tenant, &filter, request.clone()).await.unwrap();
            pages.push(page.items.iter().map(|row| row.artifact.to_string()).collect());
            request.after = page.next;
        }
        pages
    }

    /// Closes the store and waits for the writer.
    fn close(mut self) {
        let writer = self.writer.take().expect("closed once");
        drop(self);
        writer.join().unwrap();
    }
}

fn options(now: &Arc<AtomicU64>, free: &Arc<AtomicU64>) -> Options {
    let (now, free) = (Arc::clone(now), Arc::clone(free));
    Options {
        tenant_facts_max: 1_000_000,
        tenant_bytes_max: 1 << 30,
        reserve_bytes: 1 << 20,
        free_bytes: Arc::new(move || Some(free.load(Ordering::SeqCst))),
        ..Options::unlimited(Arc::new(move || UnixNanos::new(now.load(Ordering::SeqCst))))
    }
}

fn artifact(id: &str) -> ArtifactId {
    ArtifactId::parse(id).unwrap()
}

fn post(draft: Draft) -> Submission {
    Submission::parse(draft).unwrap()
}

fn author() -> Author {
    Author::parse("ci").unwrap()
}

fn draft(artifact: &str, id: &str, status: &str) -> Draft {
    Draft { artifact_id: artifact.into(), transition_id: id.into(), status: Some(status.into()), ..Draft::default() }
}

fn pending(key: &str) -> RefDraft {
    RefDraft { target_repo: "acme/web".into(), idempotency_key: key.into(), resolution: None }
}

fn resolved(key: &str, number: u64) -> RefDraft {
    let url = format!("https://forge.example/acme/web/pull/{number}");
    RefDraft { resolution: Some((number, url.into(), "2026-04-22T18:04:11Z".into())), ..pending(key) }
}

fn with_refs(draft: Draft, produced_refs: Vec<RefDraft>) -> Draft {
    Draft { produced_refs, ..draft }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(future)
}

/// Runs a future until it has to wait for another thread; `None` if it is not done by then.
async fn until_idle<T>(future: impl Future<Output = T>) -> Option<T> {
    tokio::time::pause();
    let output = tokio::time::timeout(SYNC, future).await.ok();
    tokio::time::resume();
    output
}

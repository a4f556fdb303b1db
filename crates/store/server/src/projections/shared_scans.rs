//! Shares the result of a list or a count between the requests of a tenant that ask for the same, until one of its artifacts changes.
//!
//! No index serves these reads, so each scans many artifacts. A request gets only a result that includes every change from before its
//! arrival. Requests that arrive during a scan which began too early share the next one.
//!
//! An open page of the console reads again and again, and must not wait for a slow scan. It gets the last result, while the scan is repeated
//! in the background as often as its share of the processor allows. After an erasure it waits, because the last result may have the value.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::header;
use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_storage::projection::Projections;
use plimsoll_wire::problem::Kind;
use serde::Serialize;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::http::error::ApiError;
use crate::http::response::{APPLICATION_JSON, CACHE_CONTROL};
use crate::metrics::load;
use crate::metrics::text_format::{counter, gauge};

/// The memory for the results of all tenants together.
const BYTES_MAX: usize = 16 << 20;

/// The most results. A small one counts as this share of the memory.
const SLOTS_MAX: usize = 64;

/// A result is dropped when no request has used it for this long. Open pages read again within half of it.
const UNUSED_MAX: Duration = Duration::from_secs(60);

/// A larger result is not kept. A thousand rows with titles have about half of this.
const RESULT_BYTES_MAX: usize = 1 << 20;

/// A scan counts as repeated for open pages for this long after its last use by one.
const WATCHED_FOR: Duration = Duration::from_secs(10);

/// An open page waits for a scan that takes less than this, which is quicker than rendering twice.
const QUICK_SCAN: Duration = Duration::from_millis(10);

/// An outdated result, and what it costs to keep it current.
#[derive(Debug, Clone, Copy)]
pub struct Outdated {
    /// The shorter time of its last two scans, and zero after the first. A cold cache must not delay the next one.
    pub cost: Duration,
    /// The time since its scan began.
    pub age: Duration,
    /// The node's writes in that time.
    pub writes: u64,
    /// How many different scans open pages repeat.
    pub scans: u32,
}

/// Returns how long to wait before an outdated result is scanned again.
pub type Patience = fn(Outdated) -> Duration;

struct Tolerance {
    patience: Patience,
    usage: Cell<ScanUsage>,
}

/// What a read for an open page has got from the scans.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScanUsage {
    /// When to read again, if it has got an outdated result.
    pub read_again_at: Option<Instant>,
    /// How long it has waited for scans, which run in other tasks.
    pub waited: Duration,
}

fn note_usage(note: impl FnOnce(&mut ScanUsage)) {
    // Other reads than those of open pages have no tolerance.
    let _ = TOLERANCE.try_with(|tolerance| {
        let mut usage = tolerance.usage.get();
        note(&mut usage);
        tolerance.usage.set(usage);
    });
}

tokio::task_local! {
    static TOLERANCE: Tolerance;
}

/// Runs a read that is repeated for an open page, and so may use outdated results.
pub async fn with_outdated_scans<Output>(
    patience: Patience,
    read: impl Future<Output = Output>,
) -> (Output, ScanUsage) {
    let reading = async { (read.await, TOLERANCE.with(|tolerance| tolerance.usage.get())) };
    TOLERANCE.scope(Tolerance { patience, usage: Cell::default() }, reading).await
}

#[derive(Default)]
pub(super) struct SharedScans {
    slots: Mutex<Slots>,
    used: Notify,
    scanned: AtomicU64,
    shared: AtomicU64,
}

/// A tenant, and its question.
type Key = (TenantId, String);

#[derive(Default)]
struct Slots {
    by_question: BTreeMap<Key, Entry>,
    uses: u64,
}

struct Entry {
    slot: Arc<Slot>,
    last_use: u64,
    used_at: Instant,
    watched_at: Option<Instant>,
    background_scan: JoinSet<Result<Bytes, ApiError>>,
}

#[derive(Default)]
struct Slot {
    turn: Mutex<Weak<Turn>>,
    latest: Mutex<Option<Scanned>>,
}

/// The task that holds it scans, and leaves its result for those that wait. It lasts only while some do, so the result may have any size.
type Turn = tokio::sync::Mutex<Option<Scanned>>;

#[derive(Clone)]
struct Scanned {
    json: Bytes,
    /// The end of the node's feed before the scan began.
    sequence: u64,
    begun: Instant,
    took: Duration,
    cost: Duration,
}

struct Tolerated {
    json: Bytes,
    /// Whether to start a scan in the background.
    is_due: bool,
}

impl Slots {
    /// Evicts results until the rest fits. It takes from the tenant that has the most, and what open pages show last. It spares the newest,
    /// which is about to be used.
    fn trim(&mut self) {
        while self.by_question.values().map(Entry::counted_bytes).sum::<usize>() > BYTES_MAX {
            let mut bytes = BTreeMap::<&TenantId, usize>::new();
            for ((tenant, _), entry) in &self.by_question {
                *bytes.entry(tenant).or_default() += entry.counted_bytes();
            }
            let candidates = self.by_question.iter().filter(|(_, entry)| entry.last_use != self.uses);
            let victim = candidates
                .min_by_key(|((tenant, _), entry)| (Reverse(bytes[tenant]), entry.is_watched(), entry.last_use));
            let key = victim.expect("one result alone fits").0.clone();
            self.by_question.remove(&key);
        }
    }

    /// Drops the results that were not used for long. Returns when the next one expires.
    fn expire(&mut self) -> Option<Instant> {
        self.by_question.retain(|_, entry| entry.used_at.elapsed() < UNUSED_MAX);
        self.by_question.values().map(|entry| entry.used_at + UNUSED_MAX).min()
    }
}

impl Entry {
    fn is_watched(&self) -> bool {
        self.watched_at.is_some_and(|at| at.elapsed() < WATCHED_FOR)
    }

    fn bytes(&self) -> usize {
        self.slot.latest.lock().as_ref().map_or(0, |latest| latest.json.len())
    }

    fn counted_bytes(&self) -> usize {
        self.bytes().max(BYTES_MAX / SLOTS_MAX)
    }
}

impl Slot {
    fn turn(&self) -> Arc<Turn> {
        let mut current = self.turn.lock();
        let turn = current.upgrade().unwrap_or_else(|| Arc::new(Turn::new(self.latest.lock().clone())));
        *current = Arc::downgrade(&turn);
        turn
    }

    fn including(&self, sequence: u64) -> Option<Bytes> {
        self.latest.lock().as_ref().filter(|latest| latest.sequence >= sequence).map(|latest| latest.json.clone())
    }
}

impl SharedScans {
    /// Responds with the result of `scan`, or of an equal scan. The question in `key` has everything that the result depends on.
    pub(super) async fn respond<Answer: Serialize + 'static>(
        self: &Arc<Self>,
        projections: &Projections,
        key: Key,
        scan: impl Future<Output = Result<Answer, ApiError>> + Send + 'static,
    ) -> Result<Response, ApiError> {
        let required = projections.last_change_of(&key.0);
        let slot = self.slot(key.clone());
        let refresh = Arc::clone(self).refresh(Arc::clone(&slot), projections.clone(), required, scan);
        let json = if let Some(json) = slot.including(required) {
            self.shared.fetch_add(1, Ordering::Relaxed);
            json
        } else if let Some(Tolerated { json, is_due }) = self.tolerated(&key, projections) {
            if is_due && let Some(entry) = self.slots.lock().by_question.get_mut(&key) {
                entry.background_scan.spawn(refresh);
            }
            json
        } else {
            // As a part of a console's stream, the scan would keep its turn when that browser stops reading.
            let begun = Instant::now();
            let joined = JoinSet::from_iter([refresh]).join_next().await.and_then(Result::ok);
            note_usage(|usage| usage.waited += begun.elapsed());
            joined.ok_or_else(|| ApiError::new(Kind::Internal, "the node cannot list the artifacts; see its log"))??
        };
        Ok(([(header::CONTENT_TYPE, APPLICATION_JSON), (header::CACHE_CONTROL, CACHE_CONTROL)], json).into_response())
    }

    pub(super) fn render_metrics(&self, text: &mut String) {
        let help =
            "Lists and counts of artifacts, by whether they scanned the store or shared the result of another request.";
        counter(text, "plimsoll_artifact_lists_total", help)
            .by("source", [("scan", load(&self.scanned)), ("shared", load(&self.shared))]);
        let help = "Memory used by the results of lists and counts that are kept for other requests.";
        gauge(text, "plimsoll_artifact_list_cache_bytes", help).value(self.bytes());
    }

    /// Drops each result when it expires. It never returns.
    pub(super) async fn expire(self: Arc<Self>) {
        loop {
            let next = self.slots.lock().expire();
            match next {
                Some(next) => sleep_until(next).await,
                None => self.used.notified().await,
            }
        }
    }

    fn bytes(&self) -> usize {
        self.slots.lock().by_question.values().map(Entry::bytes).sum()
    }

    fn slot(&self, key: Key) -> Arc<Slot> {
        let mut slots = self.slots.lock();
        slots.uses += 1;
        let last_use = slots.uses;
        let used_at = Instant::now();
        let new =
            || Entry { slot: Arc::default(), last_use, used_at, watched_at: None, background_scan: JoinSet::new() };
        let entry = slots.by_question.entry(key).or_insert_with(new);
        entry.last_use = last_use;
        entry.used_at = used_at;
        if TOLERANCE.try_with(|_| ()).is_ok() {
            entry.watched_at = Some(Instant::now());
        }
        let slot = Arc::clone(&entry.slot);
        if slots.by_question.len() > SLOTS_MAX {
            slots.trim();
        }
        self.used.notify_one();
        slot
    }

    /// The outdated result for a question, if the present read accepts it.
    fn tolerated(&self, key: &Key, projections: &Projections) -> Option<Tolerated> {
        let patience = TOLERANCE.try_with(|tolerance| tolerance.patience).ok()?;
        let mut slots = self.slots.lock();
        let scans = slots.by_question.values().filter(|entry| entry.is_watched()).count();
        let scans = u32::try_from(scans).unwrap_or(u32::MAX);
        let entry = slots.by_question.get_mut(key)?;
        if let Some(Err(_) | Ok(Err(_))) = entry.background_scan.try_join_next() {
            // The page scans by itself then, and shows the error.
            *entry.slot.latest.lock() = None;
        }
        let Scanned { json, sequence, begun, took, cost } = entry.slot.latest.lock().clone()?;
        if sequence < projections.last_erasure() {
            return None;
        }
        let writes = projections.position().sequence - sequence;
        let left = patience(Outdated { cost, age: begun.elapsed(), writes, scans });
        if left.is_zero() && took < QUICK_SCAN {
            return None;
        }
        let read_again_at = Instant::now() + if left.is_zero() { took / 2 } else { left };
        note_usage(|usage| usage.read_again_at = usage.read_again_at.into_iter().chain([read_again_at]).min());
        Some(Tolerated { json, is_due: left.is_zero() && entry.background_scan.is_empty() })
    }

    async fn refresh<Answer: Serialize>(
        self: Arc<Self>,
        slot: Arc<Slot>,
        projections: Projections,
        required: u64,
        scan: impl Future<Output = Result<Answer, ApiError>>,
    ) -> Result<Bytes, ApiError> {
        let mut turn = slot.turn().lock_owned().await;
        if let Some(scanned) = turn.as_ref().filter(|scanned| scanned.sequence >= required) {
            self.shared.fetch_add(1, Ordering::Relaxed);
            return Ok(scanned.json.clone());
        }
        self.scanned.fetch_add(1, Ordering::Relaxed);
        let sequence = projections.position().sequence;
        let begun = Instant::now();
        let json = serde_json::to_vec(&scan.await?).expect("texts and numbers are JSON");
        let json = Bytes::from(json.into_boxed_slice());
        let took = begun.elapsed();
        let mut latest = slot.latest.lock();
        let cost = latest.as_ref().map_or(Duration::ZERO, |last| last.took.min(took));
        *turn = Some(Scanned { json: json.clone(), sequence, begun, took, cost });
        *latest = turn.clone().filter(|_| json.len() <= RESULT_BYTES_MAX);
        drop(latest);
        self.slots.lock().trim();
        Ok(json)
    }
}

#[cfg(test)]
mod tests;

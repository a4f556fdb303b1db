//! The indexes of all tenants, within one budget of memory.
//!
//! When they exceed it, a part is evicted: first from a tenant that has not listed for an hour, and otherwise from the tenant that has the
//! most. So a tenant that is in use never loses a part while it has less than an equal share. A part that is evicted while it is in use is
//! *refused* for some minutes, and its reads scan. Without that, two parts that do not fit together would evict each other at each read.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::index::parts::Part;
use super::index::{Index, PartUse};
use super::pacing::Pacer;
use super::published::Published;
use super::row_cache::RowCache;
use crate::projection::shared::Hasher;

/// A tenant that has not listed for this long loses its parts first, however small they are.
const IDLE_AFTER: Duration = Duration::from_secs(3_600);

/// A part counts as in use for this long after a read has needed it.
const IN_USE_FOR: Duration = Duration::from_secs(60);

/// Building a part again takes as long as a few scans, so a futile attempt is rare beside the scans of this time.
const REFUSED_FOR: Duration = Duration::from_secs(600);

/// The most parts of one index. Each change of an artifact visits all of them.
pub(super) const PARTS_MAX: usize = 128;

/// A tenant that has begun this many lists without an index gets one, although their pages need none.
const PLAIN_LISTS_MAX: usize = 32;

/// The cache of rows gets one of this many parts of the budget.
const ROW_CACHE_DIVISOR: usize = 32;

/// What the indexes have done since the store was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexStatistics {
    pub bytes: u64,
    pub budget_bytes: u64,
    pub evictions: u64,
    /// The lists and counts that an index has answered.
    pub indexed_reads: u64,
    /// The pages by id without a filter, which read only their own range of the store.
    pub range_reads: u64,
    pub scans: u64,
    /// Whether a read has scanned in the last minutes because the budget was too small.
    pub is_budget_short: bool,
}

pub(crate) struct Indexes {
    /// With the cache of rows.
    whole_budget: u64,
    budget: usize,
    bytes: AtomicUsize,
    /// Tenants come from the settings, so they are few enough to stay.
    tenants: Mutex<BTreeMap<TenantId, Arc<Tenant>>>,
    pub(super) rows: RowCache,
    pub(super) pacer: Pacer,
    /// Notified when a tenant has reached [`PLAIN_LISTS_MAX`].
    base_wanted: Notify,
    short_at: Mutex<Option<Instant>>,
    evictions: AtomicU64,
    pub(super) indexed_reads: AtomicU64,
    pub(super) range_reads: AtomicU64,
    pub(super) scans: AtomicU64,
}

pub(super) struct Tenant {
    pub(super) id: TenantId,
    /// No thread blocks on it, so one tenant's lists take at most one thread while they choose and count.
    pub(super) slot: Arc<tokio::sync::Mutex<Slot>>,
    /// What `slot` had when it was last unlocked.
    usage: Mutex<Usage>,
    /// How many first pages it has read from the engine's range, since a base was last begun for that reason.
    plain_lists: AtomicUsize,
}

#[derive(Default)]
pub(super) struct Slot {
    pub(super) index: Option<Index>,
    /// How many more changes the index may get without a read, before keeping it costs more than building it again.
    pub(super) unread_changes_left: usize,
    refusals: BTreeMap<Part, Refusal>,
    /// Set by a refusal, unless it is set already. Until then, the tenant builds parts only in free memory.
    held_back_until: Option<Instant>,
}

struct Refusal {
    until: Instant,
    /// The size of the part, if it was complete. The refusal ends early when there is room for that.
    bytes: Option<usize>,
}

#[derive(Clone, Copy, Default)]
struct Usage {
    bytes: usize,
    used_at: Option<Instant>,
    has_base: bool,
    /// It builds a part soon after another did not fit. That build gets only free memory, and evicts nothing of other tenants.
    is_trying_again: bool,
}

impl Indexes {
    pub(crate) fn new(whole_budget: u64, hasher: Hasher) -> Self {
        let bytes = usize::try_from(whole_budget).unwrap_or(usize::MAX);
        let of_rows = bytes / ROW_CACHE_DIVISOR;
        Self {
            whole_budget,
            budget: bytes - of_rows,
            bytes: AtomicUsize::new(0),
            tenants: Mutex::default(),
            rows: RowCache::new(of_rows, hasher),
            pacer: Pacer::new(),
            base_wanted: Notify::new(),
            short_at: Mutex::default(),
            evictions: AtomicU64::new(0),
            indexed_reads: AtomicU64::new(0),
            range_reads: AtomicU64::new(0),
            scans: AtomicU64::new(0),
        }
    }

    pub(super) fn tenant(&self, id: &TenantId) -> Arc<Tenant> {
        Arc::clone(self.tenants.lock().entry(id.clone()).or_insert_with(|| Arc::new(Tenant::new(id.clone()))))
    }

    /// Call this for each first page that is read from the engine's range.
    pub(super) fn note_plain_list(&self, tenant: &Tenant) {
        if self.budget > 0 && tenant.plain_lists.fetch_add(1, Ordering::Relaxed) + 1 == PLAIN_LISTS_MAX {
            self.base_wanted.notify_one();
        }
    }

    /// Waits for a tenant that keeps listing without an index, and begins its count anew.
    pub(super) async fn next_tenant_for_base(&self) -> Arc<Tenant> {
        let keeps_listing = |tenant: &&Arc<Tenant>| tenant.plain_lists.load(Ordering::Relaxed) >= PLAIN_LISTS_MAX;
        loop {
            let found = self.tenants.lock().values().find(keeps_listing).cloned();
            if let Some(tenant) = found {
                tenant.plain_lists.store(0, Ordering::Relaxed);
                return tenant;
            }
            self.base_wanted.notified().await;
        }
    }

    pub(super) fn tenants_with_index(&self) -> Vec<Arc<Tenant>> {
        self.tenants.lock().values().filter(|tenant| tenant.usage.lock().bytes > 0).cloned().collect()
    }

    /// Whether a read that needs these parts has to scan for lack of memory.
    pub(super) fn refuses(&self, slot: &mut Slot, parts: &BTreeSet<Part>) -> bool {
        let now = Instant::now();
        let free = self.budget.saturating_sub(self.bytes.load(Ordering::Relaxed));
        slot.refusals.retain(|_, refusal| now < refusal.until);
        slot.held_back_until.take_if(|until| *until <= now);
        let applies = |refusal: &Refusal| refusal.bytes.is_none_or(|bytes| free < bytes + bytes / 8);
        let is_refused = |part: &Part| {
            slot.refusals.get(part).is_some_and(applies) && !slot.index.as_ref().is_some_and(|index| index.has(part))
        };
        let refuses = self.budget == 0 || parts.iter().any(is_refused);
        if refuses {
            *self.short_at.lock() = Some(now);
        }
        refuses
    }

    /// Call this after each change of a slot, while it is locked.
    pub(super) fn account(&self, tenant: &Tenant, slot: &Slot) {
        let mut usage = Usage::default();
        for part in slot.index.iter().flat_map(Index::uses) {
            usage.bytes += part.bytes;
            usage.used_at = usage.used_at.max(Some(part.used_at));
            usage.has_base |= part.is_built && *part.part == Part::Base;
            usage.is_trying_again |= !part.is_built && slot.held_back_until.is_some();
        }
        let old = std::mem::replace(&mut *tenant.usage.lock(), usage);
        if usage.bytes >= old.bytes {
            self.bytes.fetch_add(usage.bytes - old.bytes, Ordering::Relaxed);
        } else {
            self.bytes.fetch_sub(old.bytes - usage.bytes, Ordering::Relaxed);
        }
    }

    pub(super) fn is_over_budget(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) > self.budget
    }

    /// Evicts parts until the rest fits. The caller must have no slot locked.
    pub(super) async fn make_room(&self, published: &Published) {
        while self.is_over_budget() {
            let Some(tenant) = self.tenants_with_index().into_iter().max_by_key(|tenant| {
                let Usage { bytes, used_at, is_trying_again, .. } = *tenant.usage.lock();
                (is_trying_again, used_at.is_none_or(|used_at| used_at.elapsed() >= IDLE_AFTER), bytes)
            }) else {
                return;
            };
            let mut slot = tenant.slot.lock().await;
            if self.is_over_budget() {
                self.evict(&tenant, &mut slot, published);
            }
        }
    }

    /// Evicts the parts that were unused for the longest time, while there are too many. It keeps those of the present read.
    pub(super) fn limit_parts(&self, index: &mut Index, needed: &BTreeSet<Part>) {
        while index.parts() > PARTS_MAX
            && let Some(oldest) = index.uses().filter(|one| !needed.contains(one.part)).min_by_key(|one| one.used_at)
        {
            let part = oldest.part.clone();
            index.remove(&part);
            self.evictions.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn statistics(&self) -> IndexStatistics {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        IndexStatistics {
            bytes: self.bytes.load(Ordering::Relaxed) as u64 + self.rows.bytes(),
            budget_bytes: self.whole_budget,
            evictions: load(&self.evictions),
            indexed_reads: load(&self.indexed_reads),
            range_reads: load(&self.range_reads),
            scans: load(&self.scans),
            is_budget_short: self.short_at.lock().is_some_and(|at| at.elapsed() < REFUSED_FOR),
        }
    }

    /// Evicts one part: one that is out of use, else an unfinished one, else the largest. The base goes last.
    fn evict(&self, tenant: &Tenant, slot: &mut Slot, published: &Published) {
        let Slot { index: Some(index), refusals, held_back_until, .. } = slot else { return };
        let is_unused = |part: &PartUse<'_>| part.used_at.elapsed() >= IN_USE_FOR;
        let victim = index.uses().max_by_key(|one| {
            let unused_since = is_unused(one).then_some(Reverse(one.used_at));
            (*one.part != Part::Base, unused_since, !one.is_built, one.bytes)
        });
        let victim = victim.expect("an index has its base");
        let part = victim.part.clone();
        if !is_unused(&victim) {
            let bytes = victim.is_built.then_some(victim.bytes);
            let until = Instant::now() + REFUSED_FOR;
            refusals.insert(part.clone(), Refusal { until, bytes });
            held_back_until.get_or_insert(until);
        }
        if part == Part::Base {
            slot.drop_index(tenant, published);
        } else {
            index.remove(&part);
        }
        self.evictions.fetch_add(1, Ordering::Relaxed);
        self.account(tenant, slot);
    }
}

impl Tenant {
    fn new(id: TenantId) -> Self {
        Self { id, slot: Arc::default(), usage: Mutex::default(), plain_lists: AtomicUsize::new(0) }
    }

    /// Whether the base of its index is complete.
    pub(super) fn has_base(&self) -> bool {
        self.usage.lock().has_base
    }
}

impl Slot {
    pub(super) fn drop_index(&mut self, tenant: &Tenant, published: &Published) {
        published.unsubscribe(&tenant.id);
        self.index = None;
    }
}

//! The state that the writer publishes to readers: the durable sequence, cursors, fingerprints and counters.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use byteview::ByteView;
use parking_lot::{Mutex, RwLock};
use plimsoll_domain::projection::purge_until;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v1::StoredIdentity;
use tokio::sync::{Notify, watch};

use crate::error::{Fence, StoreFailure};
use crate::projection::compaction_schedule::Compactions;
use crate::projection::cursor_cache::{self, CursorEntry, Cursors};
use crate::projection::lists::published::Published;
use crate::projection::range_fingerprints::RangeFingerprints;
use crate::projection::recoveries::Recoveries;
use crate::stopwatch::Stopwatch;

/// Waiters for one artifact share a notifier with a thousandth of all others: a spurious wake-up costs one cache lookup.
const NOTIFIERS: usize = 1_024;

/// How far the writer has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Every change up to this sequence is on the disk.
    pub durable: u64,
    /// None of those changes has a later stamp, and each stamp that this node gives after them is later.
    pub latest: UnixNanos,
    /// Set while the store refuses writes.
    pub failure: Option<StoreFailure>,
}

/// What one group changed, by key of [`crate::projection::layout::head`]: the cursor, and the record of the head.
pub(crate) type Changed = Vec<(ByteView, CursorEntry, ByteView)>;

/// Hashes the keys of caches. Drawn from the data directory: a run can be repeated, and names that collide in one node's
/// cache do not in another's. The key is no secret from readers of the change feed, whose positions tell the incarnation.
pub(crate) type Hasher = ahash::RandomState;

fn hasher(identity: StoredIdentity) -> Hasher {
    let mut keys = blake3::Hasher::new_derive_key("plimsoll 2026 cursor cache");
    keys.update(&identity.incarnation.to_be_bytes()).update(&identity.node.number().to_be_bytes());
    let hash = keys.finalize();
    let (words, _) = hash.as_bytes().as_chunks::<8>();
    let [a, b, c, d] = [0, 1, 2, 3].map(|word| u64::from_be_bytes(words[word]));
    Hasher::with_seeds(a, b, c, d)
}

/// How many conflicts were met since the store was opened.
#[derive(Debug, Default)]
pub struct ConflictCounts {
    disputes: AtomicU64,
    reuses: AtomicU64,
}

impl ConflictCounts {
    /// Refs that were resolved to two things (rule 3).
    pub fn disputes(&self) -> u64 {
        self.disputes.load(Ordering::Relaxed)
    }

    /// Transition ids that came with two contents (rule 6).
    pub fn reuses(&self) -> u64 {
        self.reuses.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, disputes: usize, reuses: usize) {
        self.disputes.fetch_add(disputes as u64, Ordering::Relaxed);
        self.reuses.fetch_add(reuses as u64, Ordering::Relaxed);
    }
}

/// The state that the writer, the syncer and all readers share.
pub(crate) struct Shared {
    progress: watch::Sender<Progress>,
    pub(crate) cursors: Cursors,
    notifiers: Box<[Notify]>,
    pub(crate) published: Published,
    pub(crate) hasher: Hasher,
    pub(crate) fence: RwLock<Option<Fence>>,
    pub(crate) recoveries: Recoveries,
    /// Only the writer changes them, as it does the next four.
    pub(crate) fingerprints: RangeFingerprints,
    pub(crate) conflicts: ConflictCounts,
    /// No fact after this sequence was stamped by this node. A feed of only such facts need not read the log beyond it.
    pub(crate) own_facts_up_to: AtomicU64,
    /// No fact after this sequence has replaced a write of this node.
    pub(crate) own_replacements_up_to: AtomicU64,
    /// Transitions purged since the store was opened.
    pub(crate) purged_transitions: AtomicU64,
    /// The same with the remainders that purges have passed.
    pub(crate) purge_progress: AtomicU64,
    /// The cut-off of the latest purge, in nanoseconds since 1970.
    pub(crate) purged_until: AtomicU64,
    /// Set by the writer when a tombstone from before that cut-off arrives.
    pub(crate) has_late_tombstone: AtomicBool,
    pub(crate) compactions: Compactions,
    /// The closed time that was stored last since the store was opened, in nanoseconds since 1970.
    pub(crate) closed_time: AtomicU64,
    /// Whether the store has the current format. Only the writer sets it.
    pub(crate) is_upgraded: AtomicBool,
    /// Tells whether no member runs the previous release.
    pub(crate) upgrade_gate: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    /// The time that the writer spends on groups.
    pub(crate) writing: Stopwatch,
    /// The time that the syncer spends on groups.
    pub(crate) syncing: Stopwatch,
    /// Whether one of the two has taken too long. Only [`Shared::set_hanging`] changes it.
    pub(crate) hangs: watch::Sender<bool>,
    /// Why the engine must not be written to. A disk that hangs is no such reason: its writer goes on when the disk does.
    failure: Mutex<Option<StoreFailure>>,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Shared").field("progress", &*self.progress.borrow()).finish_non_exhaustive()
    }
}

impl Shared {
    pub(crate) fn new(
        (durable, latest): (u64, UnixNanos),
        cache_bytes: u64,
        identity: StoredIdentity,
        fingerprints: RangeFingerprints,
        compactions: Compactions,
    ) -> Self {
        let hasher = hasher(identity);
        Self {
            progress: watch::Sender::new(Progress { durable, latest, failure: None }),
            cursors: cursor_cache::cache(cache_bytes, hasher.clone()),
            notifiers: (0..NOTIFIERS).map(|_| Notify::new()).collect(),
            published: Published::new(durable),
            hasher,
            fence: RwLock::new(None),
            recoveries: Recoveries::default(),
            fingerprints,
            conflicts: ConflictCounts::default(),
            own_facts_up_to: AtomicU64::new(durable),
            own_replacements_up_to: AtomicU64::new(durable),
            purged_transitions: AtomicU64::new(0),
            purge_progress: AtomicU64::new(0),
            purged_until: AtomicU64::new(0),
            has_late_tombstone: AtomicBool::new(false),
            closed_time: AtomicU64::new(0),
            is_upgraded: AtomicBool::new(false),
            upgrade_gate: OnceLock::new(),
            compactions,
            writing: Stopwatch::default(),
            syncing: Stopwatch::default(),
            hangs: watch::Sender::new(false),
            failure: Mutex::default(),
        }
    }

    /// Makes a durable group visible. The cache comes first: a woken waiter finds the new cursor there, and a reader that was about to
    /// insert an old one finds the entry taken.
    pub(crate) fn publish(&self, durable: u64, changed: Changed) {
        let notifiers: Vec<&Notify> = changed.iter().map(|(key, ..)| self.notifier(key)).collect();
        let latest = changed.iter().map(|(_, entry, _)| entry.token.stamp.time).max().unwrap_or_default();
        // No index gets the group before the cursors have it, or a list could show a later version than the cursor after it.
        let mut publishing = self.published.begin(durable);
        for (key, entry, record) in changed {
            publishing.add(&key, record);
            self.cursors.insert(key, entry);
        }
        drop(publishing);
        self.progress
            .send_modify(|progress| (progress.durable, progress.latest) = (durable, progress.latest.max(latest)));
        notifiers.into_iter().for_each(Notify::notify_waiters);
    }

    /// Ends all waiting. A store that has failed stays so when it is closed.
    pub(crate) fn fail(&self, failure: StoreFailure) {
        let mut known = self.failure.lock();
        if known.is_none() || failure != StoreFailure::Closed {
            *known = Some(failure);
        }
        self.publish_failure(*known);
    }

    /// The store takes writes again.
    pub(crate) fn recover(&self) {
        let mut known = self.failure.lock();
        *known = None;
        self.publish_failure(*known);
    }

    /// Ends all waiting as a failure does, or takes that back. Returns whether the state has changed.
    pub(crate) fn set_hanging(&self, hangs: bool) -> bool {
        let known = self.failure.lock();
        let is_news = self.hangs.send_if_modified(|before| std::mem::replace(before, hangs) != hangs);
        if is_news {
            self.publish_failure(*known);
        }
        is_news
    }

    /// The caller holds the lock of `failure`, so changes are published in their order.
    fn publish_failure(&self, of_engine: Option<StoreFailure>) {
        let failure = of_engine.or(self.hangs.borrow().then_some(StoreFailure::Stuck));
        self.progress.send_if_modified(|progress| std::mem::replace(&mut progress.failure, failure) != failure);
        self.notifiers.iter().for_each(Notify::notify_waiters);
    }

    /// The failure of the engine. That in [`Progress`] is also set while the disk hangs.
    pub(crate) fn failure(&self) -> Option<StoreFailure> {
        *self.failure.lock()
    }

    pub(crate) fn fence(&self) -> Option<Fence> {
        *self.fence.read()
    }

    pub(crate) fn may_upgrade(&self) -> bool {
        self.upgrade_gate.get().is_some_and(|is_allowed| is_allowed())
    }

    pub(crate) fn closed_time(&self) -> UnixNanos {
        UnixNanos::new(self.closed_time.load(Ordering::SeqCst))
    }

    pub(crate) fn purged_until(&self) -> UnixNanos {
        UnixNanos::new(self.purged_until.load(Ordering::SeqCst))
    }

    /// The deletions up to this moment may have been purged at some member.
    pub(crate) fn purge_cutoff(&self, now: UnixNanos, retention: Duration) -> UnixNanos {
        purge_until(now, retention).max(self.purged_until())
    }

    pub(crate) fn durable(&self) -> u64 {
        self.progress.borrow().durable
    }

    pub(crate) fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    /// Rings when the artifact with this key of [`crate::projection::layout::head`] may have changed.
    pub(crate) fn notifier(&self, key: &[u8]) -> &Notify {
        let hash = self.hasher.hash_one(key);
        &self.notifiers[usize::try_from(hash % NOTIFIERS as u64).expect("less than the number of bells")]
    }
}

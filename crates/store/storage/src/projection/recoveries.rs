//! Tells a reader whether the engine may have taken back rows while it was reading.
//!
//! A recovery begins by dropping the unsynced batches. A reader that has seen one of their rows before that, and asks afterwards whether
//! everything is synced, would wrongly be told yes.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the beginning and the end of each attempt, so it is odd during one.
#[derive(Default)]
pub(crate) struct Recoveries(AtomicU64);

/// The moment before a read.
#[derive(Clone, Copy)]
pub(crate) struct ReadStart(u64);

impl Recoveries {
    pub(crate) fn attempt<Outcome>(&self, recover: impl FnOnce() -> Outcome) -> Outcome {
        self.0.fetch_add(1, Ordering::SeqCst);
        let outcome = recover();
        self.0.fetch_add(1, Ordering::SeqCst);
        outcome
    }

    pub(crate) fn begin_read(&self) -> ReadStart {
        ReadStart(self.0.load(Ordering::SeqCst))
    }

    /// Whether an attempt has run at any time since the read began.
    pub(crate) fn have_disturbed(&self, ReadStart(before): ReadStart) -> bool {
        !before.is_multiple_of(2) || self.0.load(Ordering::SeqCst) != before
    }
}

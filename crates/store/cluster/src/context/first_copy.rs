//! The state of `projection::first_copy`.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Mutex;

#[derive(Default)]
pub(crate) struct FirstCopy {
    /// Held while many facts are fetched from one peer, so that no other peer sends them too.
    pub(crate) turn: Mutex<()>,
    /// The number of peers whose facts are being fetched, or wait for their turn.
    pending: AtomicUsize,
}

/// Counts one peer as pending until it is dropped.
pub(crate) struct Pending<'a>(&'a FirstCopy);

impl FirstCopy {
    pub(crate) fn begin(&self) -> Pending<'_> {
        self.pending.fetch_add(1, Ordering::SeqCst);
        Pending(self)
    }

    pub(crate) fn is_running(&self) -> bool {
        self.pending.load(Ordering::SeqCst) > 0
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.pending.fetch_sub(1, Ordering::SeqCst);
    }
}

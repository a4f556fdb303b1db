//! The comparisons that have further pages. Without them, each page would compare both sides again.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use plimsoll_domain::history::{Difference, History, Vertex};

/// The longest comparison takes 7 MB. A reader whose comparison was evicted only waits longer.
const KEPT_MAX: usize = 4;

#[derive(Default)]
pub(crate) struct ComparisonsInProgress(Mutex<VecDeque<InProgress>>);

struct InProgress {
    /// A vertex has a meaning only in its own history.
    history: Weak<History>,
    sides: [Vertex; 2],
    differences: Vec<Difference>,
}

impl ComparisonsInProgress {
    pub(super) fn keep(&self, history: &Arc<History>, sides: [Vertex; 2], differences: Vec<Difference>) {
        let mut kept = self.0.lock();
        kept.truncate(KEPT_MAX - 1);
        kept.push_front(InProgress { history: Arc::downgrade(history), sides, differences });
    }

    pub(super) fn take(&self, history: &Arc<History>, sides: [Vertex; 2]) -> Option<Vec<Difference>> {
        let mut kept = self.0.lock();
        let place = kept.iter().position(|one| one.sides == sides && one.history.as_ptr() == Arc::as_ptr(history))?;
        Some(kept.remove(place)?.differences)
    }
}

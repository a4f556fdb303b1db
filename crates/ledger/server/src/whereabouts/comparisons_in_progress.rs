//! The comparisons that have further pages. Without them, each page would compare both sides again.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use plimsoll_conventions::history::{Difference, History, Vertex};

/// The longest comparison takes 7 MB. A reader whose comparison was evicted only waits longer.
const KEPT_MAX: usize = 4;

const DIGEST_DIGITS: usize = 16;

#[derive(Default)]
pub struct ComparisonsInProgress(Mutex<VecDeque<InProgress>>);

/// The changes in which two commits differ.
pub(super) struct Differences {
    pub(super) all: Vec<Difference>,
    /// The same at each member that has the same list. A page is a place in that list.
    pub(super) digest: String,
}

impl Differences {
    pub(super) fn new(history: &History, all: Vec<Difference>) -> Self {
        let mut hasher = blake3::Hasher::new();
        for Difference { change, direction, .. } in &all {
            hasher.update(history.id(change.commit).as_str().as_bytes()).update(&[*direction as u8]);
        }
        Self { all, digest: hasher.finalize().to_hex()[..DIGEST_DIGITS].to_owned() }
    }
}

struct InProgress {
    /// A vertex has a meaning only in its own history.
    history: Weak<History>,
    sides: [Vertex; 2],
    differences: Differences,
}

impl ComparisonsInProgress {
    pub(super) fn keep(&self, history: &Arc<History>, sides: [Vertex; 2], differences: Differences) {
        let mut kept = self.0.lock();
        kept.truncate(KEPT_MAX - 1);
        kept.push_front(InProgress { history: Arc::downgrade(history), sides, differences });
    }

    pub(super) fn take(&self, history: &Arc<History>, sides: [Vertex; 2]) -> Option<Differences> {
        let mut kept = self.0.lock();
        let place = kept.iter().position(|one| one.sides == sides && one.history.as_ptr() == Arc::as_ptr(history))?;
        Some(kept.remove(place)?.differences)
    }
}

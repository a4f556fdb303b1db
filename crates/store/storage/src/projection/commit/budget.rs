//! How much work one group may do before it is committed, so that the requests behind it do not wait for long.
//!
//! The size of a write says little about its cost: a short post can meet an artifact with megabytes of attributes, or make the merge read a
//! long history. So a group also ends by the time that it has taken.

use std::time::{Duration, Instant};

use plimsoll_domain::projection::Transition;

use crate::projection::commit::request::bytes_of;

/// A full group of ordinary posts takes a little less.
pub(super) const GROUP_TIME_MAX: Duration = Duration::from_millis(50);

/// Each multiple of this size counts as one more write.
const POST_BYTES_USUAL: usize = 4 << 10;

/// A deletion counts as this many writes, because it may take away as many refs as an artifact can have.
const DELETION_WRITES: usize = 64;

pub(super) struct Budget {
    writes_left: usize,
    /// `None` in simulated time, where a run must not depend on the speed of the machine.
    deadline: Option<Instant>,
}

impl Budget {
    pub(super) fn new(writes: usize, time: Option<Duration>) -> Self {
        Self { writes_left: writes, deadline: time.map(|time| Instant::now() + time) }
    }

    /// It is false until something was spent, so each group makes progress.
    pub(super) const fn is_spent(&self) -> bool {
        self.writes_left == 0
    }

    /// Accounts for writes that were just decided.
    pub(super) fn spend(&mut self, writes: usize) {
        let is_late = self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        self.writes_left = if is_late { 0 } else { self.writes_left.saturating_sub(writes) };
    }
}

/// How many writes a fact counts as. One without a transition is a deletion.
pub(super) fn weight_of(transition: Option<&Transition>) -> usize {
    transition.map_or(DELETION_WRITES, |transition| 1 + bytes_of(transition) / POST_BYTES_USUAL)
}

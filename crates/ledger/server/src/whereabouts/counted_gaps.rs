//! The number of changes between two commits. Counting is slow for an environment that is thousands of changes behind, and open pages of
//! the console reload often. So the counts are kept until the history changes or a merge is reported.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use plimsoll_conventions::history::{Direction, History, TooFarApart, Vertex};
use plimsoll_ledger_storage::{AsOf, Ledger, LedgerError};

use super::comparison::Comparer;

#[derive(Clone, Copy)]
pub(super) struct Gap {
    pub(super) arrives: u64,
    pub(super) leaves: u64,
}

/// At most one entry for each history.
#[derive(Default)]
pub struct CountedGaps(Mutex<Vec<Counted>>);

struct Counted {
    /// A vertex has a meaning only in its own history.
    history: Weak<History>,
    /// The report of a merge can turn several commits into one change.
    merges_as_of: [AsOf; 2],
    gaps: BTreeMap<[Vertex; 2], Result<Gap, TooFarApart>>,
}

impl Counted {
    fn is_of(&self, history: &Arc<History>) -> bool {
        self.history.as_ptr() == Arc::as_ptr(history)
    }
}

impl CountedGaps {
    pub(super) async fn between(
        &self,
        ledger: &Ledger,
        comparer: &Comparer,
        sides @ [from, to]: [Vertex; 2],
    ) -> Result<Result<Gap, TooFarApart>, LedgerError> {
        let (history, tenant) = (&comparer.history, &comparer.repository.settings.tenant);
        // This is read first, so that a count is never older than the version under which it is kept.
        let as_of = ledger.merges_as_of(tenant);
        let is_current = |counted: &Counted| counted.is_of(history) && Some(counted.merges_as_of) == as_of;
        let known = self
            .0
            .lock()
            .iter()
            .find(|counted| is_current(counted))
            .and_then(|counted| counted.gaps.get(&sides).copied());
        if let Some(gap) = known {
            return Ok(gap);
        }
        let gap = comparer.between(ledger, from, to).await?.map(|differences| {
            let arrives = differences.iter().filter(|one| one.direction == Direction::Arrives).count();
            Gap { arrives: arrives as u64, leaves: (differences.len() - arrives) as u64 }
        });
        let mut all = self.0.lock();
        if let Some(current) = all.iter_mut().find(|counted| is_current(counted)) {
            current.gaps.insert(sides, gap);
        } else if let Some(merges_as_of) = as_of.filter(|_| ledger.merges_as_of(tenant) == as_of) {
            all.retain(|counted| counted.history.strong_count() > 0 && !counted.is_of(history));
            all.push(Counted { history: Arc::downgrade(history), merges_as_of, gaps: [(sides, gap)].into() });
        }
        Ok(gap)
    }
}

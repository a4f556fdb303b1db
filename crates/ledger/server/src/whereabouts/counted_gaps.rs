//! How many changes lie between two commits. Every open page of the console asks that again and again, and an environment that nobody
//! updates can be thousands of changes behind. So the counts are kept until the history or the tenant's ledger changes.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use plimsoll_conventions::history::{Direction, History, TooFarApart, Vertex};
use plimsoll_ledger_domain::StreamHead;
use plimsoll_ledger_storage::{Ledger, LedgerError};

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
    ledger_head: StreamHead,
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
        // This is read first, so that a count is never older than the head under which it is kept.
        let ledger_head = ledger.stream_head(tenant)?;
        let is_current = |counted: &Counted| counted.is_of(history) && counted.ledger_head == ledger_head;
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
        let is_outdated = ledger.stream_head(tenant)? != ledger_head;
        let mut all = self.0.lock();
        if let Some(current) = all.iter_mut().find(|counted| is_current(counted)) {
            current.gaps.insert(sides, gap);
        } else if !is_outdated {
            all.retain(|counted| counted.history.strong_count() > 0 && !counted.is_of(history));
            all.push(Counted { history: Arc::downgrade(history), ledger_head, gaps: [(sides, gap)].into() });
        }
        Ok(gap)
    }
}

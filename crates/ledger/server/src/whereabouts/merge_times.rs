//! When the changes between two commits were merged. The times are cached, so a scrape compares only what has moved since the last scrape.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_conventions::history::{Direction, Vertex};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use tokio::time::Instant;

use super::comparison::Comparer;
use super::sides::Sides;

/// How long an entry stays after its last use. Prometheus scrapes more often.
const CACHED_FOR: Duration = Duration::from_secs(600);

/// The changes that arrive from one commit to another.
#[derive(Clone, Copy)]
pub(super) enum Arrivals {
    None,
    Merged { oldest: UnixNanos, median: UnixNanos },
    TooFarApart,
}

type Entries = BTreeMap<(TenantId, [CommitId; 2]), (Arrivals, Instant)>;

#[derive(Default)]
pub struct MergeTimes(Mutex<Entries>);

impl MergeTimes {
    pub(super) async fn between(&self, sides: &Sides<'_>, from: Vertex, to: Vertex) -> Result<Arrivals, LedgerError> {
        let comparer = sides.comparer;
        let key = (comparer.repository.settings.tenant.clone(), [from, to].map(|commit| comparer.history.id(commit)));
        let cached = self.0.lock().get(&key).copied();
        let arrivals = match cached {
            Some((arrivals, _)) => arrivals,
            None => compare(sides.environments.ledger, comparer, from, to).await?,
        };
        self.0.lock().insert(key, (arrivals, Instant::now()));
        Ok(arrivals)
    }

    pub(super) fn evict_unused(&self) {
        self.0.lock().retain(|_, (_, used_at)| used_at.elapsed() < CACHED_FOR);
    }
}

async fn compare(ledger: &Ledger, comparer: &Comparer, from: Vertex, to: Vertex) -> Result<Arrivals, LedgerError> {
    let Ok(mut arriving) = comparer.between(ledger, from, to).await? else { return Ok(Arrivals::TooFarApart) };
    arriving.retain(|one| one.direction == Direction::Arrives);
    let merged_at = |index: usize| comparer.history.committed_at(arriving[index].change.commit);
    Ok(match arriving.len() {
        0 => Arrivals::None,
        count => Arrivals::Merged { oldest: merged_at(0), median: merged_at(count / 2) },
    })
}

//! The index from pull requests to the artifacts that have resolved refs to them.
//!
//! It follows this node's change feed from its beginning, so a post does no work for it. It only names candidates, which the caller checks
//! against the projections. So retirements, conflicts and collisions of hashes need no handling here.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::Transition;
use plimsoll_domain::whereabouts::{PullRequestName, RepositoryName};
use plimsoll_store::error::ReadError;
use plimsoll_store::projection::{Position, Projections};
use plimsoll_wire::record::v1::{StoredFact, decode_fact};
use tokio::sync::Mutex;
use tokio::task::yield_now;
use tokio::time::sleep;

/// The feed is read in batches this far apart. A request reads the rest itself.
const INTERVAL: Duration = Duration::from_millis(100);

/// The pause after the feed could not be read.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// About half a millisecond of work, after which other tasks run.
const PAGE_BYTES: usize = 64 << 10;

/// A tenant has two generations of this many entries at most, each of about 20 MiB.
const GENERATION_ENTRIES: usize = 250_000;

/// The hash of a pull request's name, and an artifact. `None` is the start of a range.
type Entry = (u64, Option<ArtifactId>);

#[derive(Default)]
pub(crate) struct ArtifactIndex {
    tenants: Mutex<BTreeMap<TenantId, Generations>>,
    /// The sequence up to which the feed is indexed. It is written with `tenants` locked.
    up_to: AtomicU64,
}

/// The newest entries of a tenant.
#[derive(Default)]
struct Generations {
    current: BTreeSet<Entry>,
    previous: BTreeSet<Entry>,
}

impl ArtifactIndex {
    /// Follows the feed until it is dropped.
    pub(crate) async fn follow(self: Arc<Self>, projections: Projections) {
        let mut was_readable = true;
        loop {
            let caught_up = self.catch_up(&projections).await;
            if let (Err(error), true) = (&caught_up, was_readable) {
                tracing::warn!(%error, "cannot index the pull requests of artifacts");
            }
            was_readable = caught_up.is_ok();
            sleep(if was_readable { INTERVAL } else { RETRY_PAUSE }).await;
        }
    }

    /// How many facts of the feed are not indexed yet.
    pub(crate) fn lag(&self, projections: &Projections) -> u64 {
        projections.position().sequence.saturating_sub(self.up_to.load(Ordering::Relaxed))
    }

    /// Indexes all facts that were durable at the call. Cancel-safe.
    pub(super) async fn catch_up(&self, projections: &Projections) -> Result<(), ReadError> {
        let end = projections.position();
        while self.up_to.load(Ordering::Relaxed) < end.sequence {
            self.index_page(projections, end).await?;
            yield_now().await;
        }
        Ok(())
    }

    async fn index_page(&self, projections: &Projections, feed: Position) -> Result<(), ReadError> {
        let mut tenants = self.tenants.lock().await;
        let after = Position { sequence: self.up_to.load(Ordering::Relaxed), ..feed };
        let page = projections.facts(after, PAGE_BYTES, |_, _| true).await?.expect("the position is of this feed");
        for (_, bytes) in &page.facts {
            let StoredFact { tenant, fact } = decode_fact(bytes)?;
            let generations = tenants.entry(tenant).or_default();
            fact.transition()
                .into_iter()
                .flat_map(entries)
                .for_each(|entry| generations.insert(entry, GENERATION_ENTRIES));
        }
        self.up_to.store(page.up_to, Ordering::Relaxed);
        Ok(())
    }

    /// The artifacts that may have a ref to a pull request.
    pub(super) async fn candidates(&self, tenant: &TenantId, name: &PullRequestName) -> BTreeSet<ArtifactId> {
        self.tenants.lock().await.get(tenant).map(|generations| generations.get(hash(name))).unwrap_or_default()
    }
}

impl Generations {
    fn insert(&mut self, entry: Entry, entries_max: usize) {
        if self.current.len() == entries_max {
            self.previous = mem::take(&mut self.current);
        }
        self.current.insert(entry);
    }

    fn get(&self, hash: u64) -> BTreeSet<ArtifactId> {
        let ranges = [&self.current, &self.previous].map(|entries| entries.range((hash, None)..));
        let found = ranges.into_iter().flat_map(|range| range.take_while(|(other, _)| *other == hash));
        found.filter_map(|(_, artifact)| artifact.clone()).collect()
    }
}

fn entries(transition: &Transition) -> impl Iterator<Item = Entry> {
    transition.refs().iter().filter_map(|produced| {
        let number = produced.resolution.as_ref()?.number;
        let name = PullRequestName { repository: RepositoryName::new(&produced.key.target_repo), number };
        Some((hash(&name), Some(transition.artifact.clone())))
    })
}

fn hash(name: &PullRequestName) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_entries_stay_and_the_oldest_are_evicted() {
        let mut generations = Generations::default();
        (1..=7).for_each(|hash| generations.insert((hash, ArtifactId::parse("spec").ok()), 3));
        assert_eq!([1, 2, 3, 4, 5, 6, 7, 8].map(|hash| generations.get(hash).len()), [0, 0, 0, 1, 1, 1, 1, 0]);
    }
}

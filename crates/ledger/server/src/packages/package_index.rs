//! The finalised packages of a tenant whose subjects end in a commit or a tag, and the producers of all finalised packages.
//!
//! The first request reads them from the ledger's state. Later requests read only the events since.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use plimsoll_conventions::history::has_version;
use plimsoll_domain::id::{LedgerId, TenantId};
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::{Facet, Package, PackageId, PackageName, Producer};
use plimsoll_ledger_domain::whereabouts::{CommitRef, TagRef};
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::record::RecordedEvent;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;

/// After more events than this, reading the packages again is cheaper.
const EVENTS_MAX: u64 = 100_000;

/// Other tasks run after this many events with about this many bytes, or after this many packages.
const EVENT_PAGE: (usize, usize) = (1_000, 1 << 20);
const PACKAGE_PAGE: usize = 100;

/// The most producers that are remembered.
const PRODUCERS_MAX: usize = 1_000;

#[derive(Default)]
pub struct PackageIndex(parking_lot::Mutex<BTreeMap<TenantId, Arc<Mutex<Builds>>>>);

/// The index of one tenant.
#[derive(Default)]
pub(crate) struct Builds {
    by_id: BTreeMap<PackageId, Build>,
    /// Their packages may all have expired since.
    producers: BTreeSet<Producer>,
    /// The ledger and the event that this is up to date with. Recovery starts a ledger with other events.
    as_of: Option<(Option<LedgerId>, Sequence)>,
}

/// A package that was built from a commit.
pub(crate) struct Build {
    pub(crate) id: PackageId,
    pub(crate) name: PackageName,
    pub(crate) source: Source,
    pub(crate) created_by: Sequence,
}

/// The commit or tag that the subject of a package or a deployment ends in.
pub(crate) enum Source {
    Commit(CommitRef),
    Tag(TagRef),
}

impl Source {
    /// A tag is looked up for each answer. So a tag without a version, such as `nightly`, does not count: it moves.
    pub(crate) fn of(subject: &str) -> Option<Self> {
        let tag = || TagRef::parse(subject).filter(|named| has_version(&named.tag));
        CommitRef::at_end_of(subject).map(Self::Commit).or_else(|| tag().map(Self::Tag))
    }
}

impl PackageIndex {
    /// The producers that have a finalised package.
    pub(crate) async fn producers(&self, ledger: &Consensus, tenant: &TenantId) -> Result<Vec<Producer>, LedgerError> {
        let candidates = self.read(ledger, tenant).await?.producers.clone();
        let mut producers = Vec::new();
        for producer in candidates {
            consume_budget().await;
            if !ledger.ledger().packages(tenant, &[Facet::producer(&producer)], None, 1)?.packages.is_empty() {
                producers.push(producer);
            }
        }
        Ok(producers)
    }

    /// The packages of a tenant as this node has them now.
    pub(crate) async fn read(
        &self,
        ledger: &Consensus,
        tenant: &TenantId,
    ) -> Result<OwnedMutexGuard<Builds>, LedgerError> {
        let builds = Arc::clone(self.0.lock().entry(tenant.clone()).or_default());
        let mut builds = builds.lock_owned().await;
        // Read first: a package that changes meanwhile is read again by the next request.
        let id = ledger.id();
        let last = ledger.ledger().stream_head(tenant)?.last;
        let is_near =
            |seen: Sequence| last.number().checked_sub(seen.number()).is_some_and(|behind| behind <= EVENTS_MAX);
        match builds.as_of {
            Some((known, seen)) if known == id && is_near(seen) => {
                builds.update(ledger.ledger(), tenant, seen, last).await?;
            }
            _ => *builds = Builds::load(ledger.ledger(), tenant).await?,
        }
        builds.as_of = Some((id, last));
        Ok(builds)
    }
}

impl Builds {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Build> {
        self.by_id.values()
    }

    async fn load(ledger: &Ledger, tenant: &TenantId) -> Result<Self, LedgerError> {
        let mut builds = Self::default();
        let mut before = None;
        loop {
            let page = ledger.packages(tenant, &[Facet::status(true)], before, PACKAGE_PAGE)?;
            page.packages.into_iter().for_each(|package| builds.insert(package));
            before = page.next;
            if before.is_none() {
                return Ok(builds);
            }
            yield_now().await;
        }
    }

    async fn update(
        &mut self,
        ledger: &Ledger,
        tenant: &TenantId,
        mut seen: Sequence,
        last: Sequence,
    ) -> Result<(), LedgerError> {
        // The types that finalise, expire, restore and delete a package, and none about its files.
        let is_of_package = |event: &RecordedEvent| event.kind.event_type.contains(".package.");
        while seen < last {
            let page = ledger.events(tenant, seen, EVENT_PAGE, is_of_package)?;
            for id in page.events.iter().filter_map(|event| event.kind.subject_id.parse::<PackageId>().ok()) {
                let package = ledger.package(tenant, id)?;
                self.by_id.remove(&id);
                package.into_iter().for_each(|package| self.insert(package));
            }
            // Without progress the replica is being replaced.
            seen = if page.up_to > seen { page.up_to } else { last };
            yield_now().await;
        }
        Ok(())
    }

    fn insert(&mut self, package: Package) {
        let Package { id, name, producer, subject, created_by, finalized: Some(_), .. } = package else { return };
        if self.producers.len() < PRODUCERS_MAX {
            self.producers.insert(producer);
        }
        if let Some(source) = Source::of(subject.as_str()) {
            self.by_id.insert(id, Build { id, name, source, created_by });
        }
    }
}

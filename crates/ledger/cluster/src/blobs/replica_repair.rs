//! Fetches the replicas that this node owns but lacks: after it has joined, after a member has died, or after a failed transfer.

use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::{NodeId, Region, TenantId};
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_wire::peer::management::Files;
use tokio::time::Instant;

use super::blocking::without_deadline;
use super::{BlobStore, Replication, placement};
use crate::consensus::Consensus;

/// How often the living members are looked at. A change of them starts a pass at once, because files may be down to their last copy.
const TICK: Duration = Duration::from_secs(5);

/// The pause between two passes for any other reason. After one that has failed, it is shorter at first.
const PASS_INTERVAL: Duration = Duration::from_secs(60);

/// A pass runs after this time even if nothing has changed.
const IDLE_TIME_MAX: Duration = Duration::from_hours(1);

/// A change to any of these triggers a pass.
#[derive(Default, PartialEq, Eq)]
struct RepairInputs {
    events: u64,
    damaged: u64,
    keepers: Vec<(NodeId, Region)>,
}

impl BlobStore {
    /// Repairs replicas, and evicts surplus ones if the disk is short of space, until the node stops.
    pub async fn repair_replicas(self) {
        if self.bucket.is_some() {
            return;
        }
        let Some(cluster) = self.cluster.clone() else { return };
        let mut tried = RepairInputs::default();
        let mut looked_at = Instant::now();
        let mut completed_at: Option<Instant> = None;
        let mut back_off = BackOff::new(TICK, PASS_INTERVAL);
        loop {
            cluster.members.clock().ticker().tick(TICK).await;
            let Some(consensus) = cluster.consensus.get().and_then(|ledger| ledger.upgrade()) else { continue };
            let events = consensus.ledger().applied().map_or(0, |applied| applied.events);
            let inputs =
                RepairInputs { events, damaged: self.damaged(), keepers: placement::keepers(&cluster.members) };
            // A new node does not know of any file until it has the ledger.
            let is_urgent = inputs.keepers != tried.keepers || (tried.events == 0 && events > 0);
            let pause = if completed_at.is_some() { PASS_INTERVAL } else { back_off.next_pause() };
            if !is_urgent && looked_at.elapsed() < pause {
                continue;
            }
            if self.blobs.missing_room() > 0
                && let Err(error) = self.evict_surplus(&consensus).await
            {
                tracing::warn!(%error, "cannot free disk space: it is unknown which files other members keep");
            }
            if inputs != tried || completed_at.is_none_or(|at| at.elapsed() >= IDLE_TIME_MAX) {
                let has_all = self.fetch_missing(&cluster, &consensus).await.unwrap_or_else(|error| {
                    tracing::warn!(%error, "cannot determine which files this node has to keep");
                    false
                });
                completed_at = has_all.then(Instant::now);
                if has_all || is_urgent {
                    back_off.reset();
                } else {
                    back_off.failed();
                }
                tried = inputs;
            }
            looked_at = Instant::now();
        }
    }

    /// At least this many files have fewer copies on living members than they should, as of the latest pass of each member.
    pub fn files_short_of_copies(&self) -> u64 {
        let Some(cluster) = self.cluster.as_ref().filter(|_| self.bucket.is_none()) else { return 0 };
        let wanted = cluster.copies.min(placement::count_with_dead(&cluster.members));
        if placement::keepers(&cluster.members).len() < wanted {
            return cluster.files.load(Ordering::Relaxed);
        }
        let missing = cluster.members.select(|member| match member.files() {
            Files::Missing(count) if member.is_living() => Some(count),
            Files::Missing(_) | Files::NotKept => None,
        });
        missing.into_iter().fold(cluster.own.missing.load(Ordering::Relaxed), u64::max)
    }

    /// Counts the blobs that this node lacks, and then fetches them. Returns whether it then has all that it owns.
    async fn fetch_missing(&self, cluster: &Replication, consensus: &Consensus) -> Result<bool, LedgerError> {
        let ledger = consensus.ledger();
        let mut all = 0;
        let mut missing = 0;
        for (tenant, _) in ledger.stream_heads()? {
            for blobs in ledger.blob_pages(&tenant) {
                let blobs = blobs?;
                all += blobs.len() as u64;
                missing += self.missing_of(&tenant, blobs).await.len() as u64;
            }
        }
        cluster.files.store(all, Ordering::Relaxed);
        cluster.own.missing.store(missing, Ordering::Relaxed);
        if missing == 0 {
            return Ok(true);
        }
        let mut fetched = 0;
        let mut failed = 0;
        for (tenant, _) in ledger.stream_heads()? {
            for blobs in ledger.blob_pages(&tenant) {
                for blob in self.missing_of(&tenant, blobs?).await {
                    match self.fetch(&tenant, &blob).await {
                        Ok(_) => fetched += 1,
                        Err(_) => failed += 1,
                    }
                    cluster.own.missing.store(missing.saturating_sub(fetched), Ordering::Relaxed);
                }
            }
        }
        cluster.own.missing.store(failed, Ordering::Relaxed);
        if fetched > 0 {
            tracing::info!(files = fetched, "fetched missing copies of files from other members");
        }
        Ok(failed == 0)
    }

    /// Those of some blobs that this node owns, and lacks.
    async fn missing_of(&self, tenant: &TenantId, mut blobs: Vec<Blob>) -> Vec<Blob> {
        tokio::task::yield_now().await;
        blobs.retain(|blob| self.is_owner(blob));
        let disk = self.blobs.clone();
        let tenant = tenant.clone();
        let is_missing = move |blob: &Blob| !matches!(disk.is_here(&tenant, blob), Ok(true));
        without_deadline(move || Ok(blobs.into_iter().filter(is_missing).collect())).await.unwrap_or_default()
    }

    pub(super) fn is_owner(&self, blob: &Blob) -> bool {
        let Some(cluster) = &self.cluster else { return false };
        placement::all(&cluster.members, &blob.digest)
            .iter()
            .take(cluster.copies)
            .any(|node| *node == cluster.members.node())
    }
}

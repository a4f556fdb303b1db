//! Fetches the replicas that this node owns but lacks: after it has joined, after a disk was replaced, or after a failed transfer.

use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_domain::ledger::packages::Blob;
use plimsoll_store::ledger::LedgerError;
use tokio::time::sleep;

use super::blocking::without_deadline;
use super::{BlobStore, placement};
use crate::consensus::Consensus;

const TICK: Duration = Duration::from_secs(60);

/// A pass runs after this many ticks even if nothing has changed.
const IDLE_TICKS_MAX: u32 = 60;

/// A change to any of these triggers a pass.
#[derive(Default, PartialEq, Eq)]
struct RepairInputs {
    events: u64,
    damaged: u64,
    members: Vec<NodeId>,
}

impl BlobStore {
    /// Repairs replicas, and evicts surplus ones if the disk is short of space, until the node stops.
    pub async fn repair_replicas(self) {
        if self.bucket.is_some() {
            return;
        }
        let Some(cluster) = self.cluster.clone() else { return };
        let mut before = RepairInputs::default();
        let mut ticks = 0;
        loop {
            sleep(TICK).await;
            let Some(consensus) = cluster.context.ledger.get().and_then(|ledger| ledger.upgrade()) else { continue };
            if self.blobs.missing_room() > 0
                && let Err(error) = self.evict_surplus(&consensus).await
            {
                tracing::warn!(%error, "cannot free disk space: it is unknown which files other members keep");
            }
            let events = consensus.ledger().applied().map_or(0, |applied| applied.events);
            let members = cluster.context.roster.view(|peers| {
                peers.iter().filter(|(_, peer)| !peer.entry.gone).map(|(node, _)| *node).collect::<Vec<_>>()
            });
            let inputs = RepairInputs { events, damaged: self.damaged(), members };
            ticks += 1;
            if inputs == before && ticks < IDLE_TICKS_MAX {
                continue;
            }
            match self.fetch_missing(&consensus).await {
                // An incomplete pass is repeated at the next tick.
                Ok(true) => (before, ticks) = (inputs, 0),
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "cannot determine which files this node has to keep"),
            }
        }
    }

    /// One pass over all blobs. Returns whether this node then has all that it owns.
    async fn fetch_missing(&self, consensus: &Consensus) -> Result<bool, LedgerError> {
        let mut fetched = 0_u64;
        let mut has_all = true;
        for (tenant, _) in consensus.ledger().stream_heads()? {
            for blobs in consensus.ledger().blob_pages(&tenant) {
                let owned: Vec<Blob> = blobs?.into_iter().filter(|blob| self.is_owner(blob)).collect();
                let blobs = self.blobs.clone();
                let of = tenant.clone();
                let is_missing = move |blob: &Blob| !matches!(blobs.is_here(&of, blob), Ok(true));
                let missing =
                    without_deadline(move || Ok(owned.into_iter().filter(is_missing).collect::<Vec<_>>())).await;
                for blob in missing.unwrap_or_default() {
                    let is_here = self.fetch(&tenant, &blob).await.is_ok();
                    fetched += u64::from(is_here);
                    has_all &= is_here;
                }
                tokio::task::yield_now().await;
            }
        }
        if fetched > 0 {
            tracing::info!(files = fetched, "fetched missing copies of files from other members");
        }
        Ok(has_all)
    }

    pub(super) fn is_owner(&self, blob: &Blob) -> bool {
        let Some(cluster) = &self.cluster else { return false };
        placement::all(&cluster.context, &blob.digest)
            .iter()
            .take(cluster.copies)
            .any(|node| *node == cluster.context.node())
    }
}

//! Makes sure that other members have a blob before this node leaves the cluster or evicts its replica.

use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use http::StatusCode;
use plimsoll_cluster::net::endpoint::Endpoint;
use plimsoll_cluster::net::link::LinkError;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::blobs::{OfferedBlob, encode_offered_blob};

use super::blocking::blocking;
use super::sending::{STREAMED_MAX, copy_of};
use super::{BlobStore, placement};
use crate::consensus::Consensus;

/// The timeout for asking a member whether it has a blob.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// How long a member keeps a replica after confirming it. Thus two members that ask each other never both evict theirs.
const PINNED_FOR_NANOS: u64 = 3_600_000_000_000;

/// What a member says about its replica of a blob.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replica {
    Kept,
    /// The member has it, but is leaving or stopping.
    Going,
    Missing,
    /// The member has not answered, or wants no replica.
    Unavailable,
}

impl BlobStore {
    /// Whether a blob is on this node, in the bucket, or on another member.
    pub async fn has(&self, tenant: &TenantId, blob: &Blob) -> bool {
        if matches!(self.is_here(tenant, blob).await, Ok(true)) {
            return true;
        }
        if let Some(bucket) = &self.bucket
            && bucket.has(tenant, blob).await.unwrap_or(false)
        {
            return true;
        }
        let others = self.cluster.as_ref().map(|cluster| placement::others(&cluster.members, &blob.digest));
        for node in others.unwrap_or_default() {
            if matches!(self.replica_at(node, tenant, blob).await, Replica::Kept | Replica::Going) {
                return true;
            }
        }
        false
    }

    async fn replica_at(&self, node: NodeId, tenant: &TenantId, blob: &Blob) -> Replica {
        let Some(cluster) = &self.cluster else { return Replica::Unavailable };
        let Ok(connection) = cluster.links.link(node).await else { return Replica::Unavailable };
        let asked = OfferedBlob { tenant: tenant.clone(), digest: blob.digest, size: blob.size };
        let answer = connection.link.ask(Endpoint::Has, encode_offered_blob(&asked), ANSWER_TIME_MAX).await;
        match answer.inspect_err(|error| connection.on_error(error)) {
            Ok(_) => Replica::Kept,
            Err(LinkError::Status(StatusCode::GONE)) => Replica::Going,
            Err(LinkError::Status(StatusCode::NOT_FOUND)) => Replica::Missing,
            Err(_) => Replica::Unavailable,
        }
    }

    /// Sends the local blobs to the members that will own them after this node leaves. Returns the number that reached none.
    pub async fn hand_over(&self, ledger: &Ledger) -> Result<u64, LedgerError> {
        let Some(cluster) = self.cluster.as_ref().filter(|cluster| !cluster.members.is_out_of_ledger()) else {
            return Ok(0);
        };
        // A repeated request waits for the handoff in progress.
        let _one_at_a_time = cluster.handing_over.lock().await;
        let mut failed = 0;
        for (tenant, _) in ledger.stream_heads()? {
            for blobs in ledger.blob_pages(&tenant) {
                let handing = blobs?.into_iter().map(|blob| {
                    let tenant = &tenant;
                    async move { self.hand_off(tenant, &blob).await }
                });
                let handed: Vec<bool> = stream::iter(handing).buffer_unordered(STREAMED_MAX).collect().await;
                failed += handed.into_iter().filter(|is_safe| !is_safe).count() as u64;
            }
        }
        Ok(failed)
    }

    /// Sends a blob to its future owners, and to the next members in place of those that do not keep it. Returns `false` if the local replica is still needed.
    async fn hand_off(&self, tenant: &TenantId, blob: &Blob) -> bool {
        let (Some(cluster), Ok(true)) = (&self.cluster, self.is_here(tenant, blob).await) else { return true };
        if let Some(bucket) = &self.bucket {
            return bucket.has(tenant, blob).await.unwrap_or(false);
        }
        let mut members = placement::others(&cluster.members, &blob.digest);
        // Each attempt to reach one of them would use up seconds. It fetches its files itself if it comes back.
        members.retain(|node| !placement::is_down(&cluster.members, *node));
        let mut members = members.into_iter();
        let mut kept = 0;
        while kept < cluster.copies && members.len() > 0 {
            let sending = members.by_ref().take(cluster.copies - kept).map(|node| self.hand_to(node, tenant, blob));
            kept += join_all(sending).await.into_iter().filter(|replica| *replica == Replica::Kept).count();
        }
        kept > 0 || placement::is_alone(&cluster.members)
    }

    async fn hand_to(&self, node: NodeId, tenant: &TenantId, blob: &Blob) -> Replica {
        let replica = self.replica_at(node, tenant, blob).await;
        if replica != Replica::Missing || self.send_replica(node, &copy_of(tenant, blob, &[])).await.is_none() {
            return replica;
        }
        // The member may have begun to leave meanwhile.
        self.replica_at(node, tenant, blob).await
    }

    /// Evicts replicas that this node does not own and all owners have, until the disk has enough free space.
    pub(super) async fn evict_surplus(&self, consensus: &Consensus) -> Result<(), LedgerError> {
        let mut evicted = 0_u64;
        'all: for (tenant, _) in consensus.ledger().stream_heads()? {
            for blobs in consensus.ledger().blob_pages(&tenant) {
                for blob in blobs?.iter().filter(|blob| !self.is_owner(blob)) {
                    if self.blobs.missing_room() == 0 {
                        break 'all;
                    }
                    evicted += u64::from(self.try_evict(&tenant, blob, consensus.now()).await);
                }
            }
        }
        if evicted > 0 {
            tracing::info!(files = evicted, "freed disk space: other members keep these files");
        }
        Ok(())
    }

    async fn try_evict(&self, tenant: &TenantId, blob: &Blob, now: UnixNanos) -> bool {
        let (Some(cluster), Ok(true)) = (&self.cluster, self.is_here(tenant, blob).await) else { return false };
        let owners = placement::others(&cluster.members, &blob.digest).into_iter().take(cluster.copies);
        let kept = join_all(owners.map(|node| self.replica_at(node, tenant, blob))).await;
        if kept.len() < cluster.copies || kept.iter().any(|replica| *replica != Replica::Kept) {
            return false;
        }
        let blobs = self.blobs.clone();
        let tenant = tenant.clone();
        let digest = blob.digest;
        let before = UnixNanos::new(now.get().saturating_sub(PINNED_FOR_NANOS));
        blocking(move || blobs.give_up(&tenant, &digest, before)).await.unwrap_or(false)
    }
}

//! Fetches a missing blob from the bucket or, in the order of `placement`, from a member.
//!
//! The blob can be read while it arrives, if this node or a member still has its piece hashes.

use std::sync::Arc;

use plimsoll_cluster::net::endpoint::Endpoint;
use plimsoll_cluster::net::link::LinkError;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_ledger_storage::blobs::pieces::PieceHashes;
use plimsoll_ledger_wire::blobs::{WantedBlob, encode_wanted_blob};
use tokio::time::{Instant, timeout};

use super::blocking::on_disk;
use super::partial_file::Fetch;
use super::piece_reader::PieceReader;
use super::receiving::{PIECE_TIME_MAX, Receiving, receive_frames};
use super::{BlobError, BlobStore, placement};

impl BlobStore {
    /// Makes sure that there is a local replica, and opens it. The fetch continues if the caller is cancelled, and serves the next request.
    pub(super) async fn fetch(&self, tenant: &TenantId, blob: &Blob) -> Result<PieceReader, BlobError> {
        let store = self.clone();
        let tenant = tenant.clone();
        let blob = *blob;
        let fetch = self.fetches.of(&tenant, &blob.digest);
        self.transfers.spawn(async move { store.fetch_once(&tenant, &blob, &fetch).await }).await?
    }

    /// Opens a blob without waiting for the end of a fetch.
    pub(super) async fn pieces(&self, tenant: &TenantId, blob: &Blob) -> Result<PieceReader, BlobError> {
        let held = on_disk(&self.blobs, tenant, &blob.digest, Blobs::held).await?.filter(|held| held.size == blob.size);
        if let Some(pieces) = held.and_then(|held| Some(PieceReader::new(held.file, held.hashes?))) {
            return Ok(pieces);
        }
        let fetch = self.fetches.of(tenant, &blob.digest);
        tokio::select! {
            biased;
            fetched = self.fetch(tenant, blob) => fetched,
            partial = fetch.partial() => Ok(PieceReader::of_partial(partial)),
        }
    }

    /// Concurrent callers share the success or the failure of one attempt.
    async fn fetch_once(&self, tenant: &TenantId, blob: &Blob, fetch: &Arc<Fetch>) -> Result<PieceReader, BlobError> {
        let asked = Instant::now();
        let mut failed = fetch.last_failure.lock().await;
        if failed.is_some_and(|failed| failed > asked) {
            return Err(BlobError::Unreachable);
        }
        if let Some(held) = self.open(tenant, blob).await? {
            return Ok(held);
        }
        self.blobs.check_room(blob.size)?;
        let hashes = self.hashes_of(tenant, blob).await;
        let receive = || {
            let readers = hashes.clone().map(|hashes| (Arc::clone(fetch), hashes));
            Receiving::begin_for(self.blobs.clone(), tenant.clone(), readers)
        };
        let mut bucket_failed = None;
        if let Some(bucket) = &self.bucket {
            match bucket.fetch(tenant, blob, receive).await {
                Ok(true) => return self.open(tenant, blob).await?.ok_or(BlobError::Unreachable),
                // The blob may be older than the bucket.
                Ok(false) => {}
                Err(error) => bucket_failed = Some(error),
            }
        }
        let others = self.cluster.as_ref().map(|cluster| placement::others(&cluster.members, &blob.digest));
        for node in others.unwrap_or_default() {
            match self.fetch_from(node, tenant, blob, receive).await {
                Ok(()) => return self.open(tenant, blob).await?.ok_or(BlobError::Unreachable),
                Err(error) => {
                    tracing::debug!(peer = %node, digest = %blob.digest, %error, "cannot fetch a file from a member");
                }
            }
        }
        *failed = Some(Instant::now());
        Err(bucket_failed.map_or(BlobError::Unreachable, BlobError::Bucket))
    }

    async fn fetch_from(
        &self,
        node: NodeId,
        tenant: &TenantId,
        blob: &Blob,
        receive: impl FnOnce() -> Receiving + Send,
    ) -> Result<(), LinkError> {
        let cluster = self.cluster.as_ref().ok_or(LinkError::Ended)?;
        let connection = cluster.links.link(node).await?;
        let wanted = WantedBlob { tenant: tenant.clone(), digest: blob.digest };
        let asking = async {
            let asked =
                timeout(PIECE_TIME_MAX, connection.link.read(Endpoint::Blob, encode_wanted_blob(&wanted))).await;
            let mut pieces = asked.map_err(|_| LinkError::Timeout(PIECE_TIME_MAX))??;
            receive_frames(&mut pieces, receive(), blob.size).await
        };
        let received = asking.await.inspect_err(|error| connection.on_error(error))?;
        received.finish_as(&blob.digest).await.map_err(|error| {
            tracing::warn!(peer = %node, digest = %blob.digest, %error, "cannot store a file that was fetched from a member");
            LinkError::Unexpected("a file that does not match its digest")
        })?;
        Ok(())
    }

    /// The piece hashes of a missing blob, from the local disk or from a member.
    async fn hashes_of(&self, tenant: &TenantId, blob: &Blob) -> Option<PieceHashes> {
        if let Some(hashes) = PieceHashes::of_one_piece(&blob.digest, blob.size) {
            return Some(hashes);
        }
        let kept = on_disk(&self.blobs, tenant, &blob.digest, Blobs::kept_hashes).await.ok().flatten();
        if let Some(hashes) = kept.and_then(|kept| PieceHashes::parse(&blob.digest, blob.size, &kept)) {
            return Some(hashes);
        }
        let cluster = self.cluster.as_ref()?;
        for node in placement::others(&cluster.members, &blob.digest) {
            match self.hashes_at(node, tenant, blob).await {
                Ok(hashes) => return Some(hashes),
                Err(error) => {
                    tracing::debug!(peer = %node, digest = %blob.digest, %error, "a member did not send the block hashes of a file");
                }
            }
        }
        None
    }

    async fn hashes_at(&self, node: NodeId, tenant: &TenantId, blob: &Blob) -> Result<PieceHashes, LinkError> {
        let cluster = self.cluster.as_ref().ok_or(LinkError::Ended)?;
        let connection = cluster.links.link(node).await?;
        let wanted = WantedBlob { tenant: tenant.clone(), digest: blob.digest };
        let asking = async {
            let mut frames = connection.link.read(Endpoint::Hashes, encode_wanted_blob(&wanted)).await?;
            let mut bytes = Vec::new();
            while let Some(frame) = frames.next().await? {
                bytes.extend(frame);
                if bytes.len() as u64 > blob.size {
                    break;
                }
            }
            Ok::<_, LinkError>(bytes)
        };
        let asked = timeout(PIECE_TIME_MAX, asking).await.unwrap_or(Err(LinkError::Timeout(PIECE_TIME_MAX)));
        let bytes = asked.inspect_err(|error| connection.on_error(error))?;
        let hashes = PieceHashes::parse(&blob.digest, blob.size, &bytes);
        hashes.ok_or(LinkError::Unexpected("block hashes that do not match the digest"))
    }
}

//! A node's work for the bucket: uploads new blobs, backfills older ones, and evicts blobs from the local cache.

use std::time::Duration;

use parking_lot::MutexGuard;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::blobs::Blobs;
use tokio::time::{Instant, sleep};

use super::blocking::{on_disk, without_deadline};
use super::bucket::{Bucket, BucketError};
use super::garbage_collection::collect_bucket;
use super::{BlobError, BlobStore, RecentUploads};
use crate::consensus::Consensus;

/// How often the free disk space is checked.
const TICK: Duration = Duration::from_secs(5);

/// The size of the cache is measured less often, unless the disk is short of space.
const TICKS_PER_EVICTION: u64 = 12;

const BACKFILL_BACKOFF: Duration = Duration::from_secs(60);

/// How long a retried request can reuse an earlier upload.
const UPLOAD_REUSED_FOR: Duration = Duration::from_secs(3_600);

impl BlobStore {
    /// Uploads a local blob with the GC watermark `since`, unless it is safely in the bucket already.
    pub(super) async fn upload(
        &self,
        bucket: &Bucket,
        tenant: &TenantId,
        blob: &Blob,
        since: Sequence,
    ) -> Result<(), BlobError> {
        if self.was_uploaded_recently(tenant, blob, since)? {
            return Ok(());
        }
        // A referenced blob is safe from garbage collection.
        if self.blobs.is_named(tenant, &blob.digest)? && bucket.has(tenant, blob).await? {
            return Ok(());
        }
        let pieces = self.open(tenant, blob).await?.ok_or(BlobError::Gone)?;
        let bucket = bucket.clone();
        let owner = tenant.clone();
        let blob = *blob;
        // In a task, because a cancelled request would leave an incomplete upload behind.
        self.transfers.spawn(async move { bucket.upload(&owner, &blob, since, pieces).await }).await??;
        self.uploads().insert((tenant.clone(), blob.digest), (since, Instant::now()));
        Ok(())
    }

    fn uploads(&self) -> MutexGuard<'_, RecentUploads> {
        self.uploads.lock()
    }

    /// Whether this node has recently uploaded the blob, and it was not dropped since. The ledger refuses a file if any blob was dropped
    /// during its upload, and the retry should not upload a large blob again.
    fn was_uploaded_recently(&self, tenant: &TenantId, blob: &Blob, now: Sequence) -> Result<bool, BlobError> {
        let since = {
            let mut uploads = self.uploads();
            uploads.retain(|_, (_, at)| at.elapsed() < UPLOAD_REUSED_FOR);
            uploads.get(&(tenant.clone(), blob.digest)).map(|(since, _)| *since)
        };
        let Some(since) = since else { return Ok(false) };
        Ok(!self.blobs.was_dropped(tenant, &blob.digest, since, now)?)
    }

    /// Runs backfill, eviction and the bucket's garbage collection until the node stops. The local cache keeps up to `held_bytes_max`.
    pub async fn maintain_bucket(self, consensus: Consensus, held_bytes_max: u64) {
        let Some(bucket) = self.bucket.clone() else { return };
        let backfilling = self.backfill(&bucket, &consensus);
        let evicting = async {
            for tick in 1..=u64::MAX {
                sleep(TICK).await;
                if !tick.is_multiple_of(TICKS_PER_EVICTION) && self.blobs.missing_room() == 0 {
                    continue;
                }
                if let Err(error) = self.evict(&bucket, &consensus, held_bytes_max).await {
                    tracing::warn!(%error, "cannot evict files that are in the bucket from this disk");
                }
            }
        };
        tokio::join!(backfilling, evicting, collect_bucket(&bucket, &consensus));
    }

    /// Uploads the blobs from before the bucket was configured.
    async fn backfill(&self, bucket: &Bucket, consensus: &Consensus) {
        loop {
            sleep(TICK).await;
            match self.upload_missing(bucket, consensus).await {
                Ok(0) => {
                    tracing::info!("the bucket has all files of packages that are on this node");
                    return;
                }
                Ok(files) => tracing::warn!(files, "cannot upload files to the bucket: will retry"),
                Err(error) => tracing::warn!(%error, "cannot upload files to the bucket: will retry"),
            }
            sleep(BACKFILL_BACKOFF).await;
        }
    }

    /// Returns the number of failed uploads.
    async fn upload_missing(&self, bucket: &Bucket, consensus: &Consensus) -> Result<u64, BlobError> {
        let ledger = consensus.ledger();
        let mut failed = 0;
        for (tenant, _) in ledger.stream_heads().map_err(BucketError::from)? {
            let in_bucket = bucket.digests(&tenant).await?;
            for blobs in ledger.blob_pages(&tenant) {
                for blob in blobs.map_err(BucketError::from)?.iter().filter(|blob| !in_bucket.contains(&blob.digest)) {
                    if !self.is_here(&tenant, blob).await? {
                        continue;
                    }
                    let since = ledger.stored(&tenant).map_err(BucketError::from)?.dropped_by;
                    // This first checks whether another member has uploaded it meanwhile.
                    if let Err(error) = self.upload(bucket, &tenant, blob, since).await {
                        tracing::warn!(%tenant, digest = %blob.digest, %error, "cannot upload a file to the bucket");
                        failed += 1;
                    }
                }
            }
        }
        Ok(failed)
    }

    /// Evicts the oldest blobs that are in the bucket, if the cache is too large or the disk is short of space.
    async fn evict(&self, bucket: &Bucket, consensus: &Consensus, bytes_max: u64) -> Result<(), BlobError> {
        let blobs = self.blobs.clone();
        let over = without_deadline(move || blobs.over(bytes_max)).await?;
        for (tenant, digest) in over {
            let known = consensus.ledger().blob(&tenant, &digest).map_err(BucketError::from)?;
            if let Some(blob) = known
                && bucket.has(&tenant, &blob).await?
            {
                on_disk(&self.blobs, &tenant, &digest, Blobs::evict).await?;
            }
        }
        Ok(())
    }
}

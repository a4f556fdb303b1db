//! An object store, such as S3, that all members share. It has each blob once, and the nodes' disks cache recent ones.
//!
//! Object names are never reused, so a delayed delete cannot hit a new upload of the same content. Each name includes the GC watermark of
//! its upload, and a drop deletes only the objects whose watermark is older.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::TryStreamExt as _;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutPayload, WriteMultipart};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{LedgerId, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::record::FormerLedger;
use thiserror::Error;
use tokio::sync::Semaphore;

use super::piece_reader::PieceReader;
use super::receiving::Receiving;

/// Larger blobs use a multipart upload. Its parts have this size, or more if there would be over [`PARTS_MAX`].
const PART_BYTES: u64 = 8 << 20;
const PARTS_MAX: u64 = 10_000;

/// The parts of one upload that are in flight.
const PARTS_AT_ONCE: usize = 2;

/// The memory budget of all uploads. Each takes enough for its buffered parts, and at least 1 MiB.
const MEMORY_MIB: u32 = 64;

/// The marker object with the event up to which a tenant's dropped blobs are deleted.
const REMOVED: &str = "removed-up-to";

/// The marker object with the id of the ledger that owns the folder.
const OWNER: &str = "ledger";

/// With more dropped blobs than this, the tenant's whole folder is listed instead of each blob's.
const SINGLE_LISTINGS_MAX: usize = 100;

#[derive(Debug, Error)]
pub enum BucketError {
    /// The object store is unreachable, or refused the request.
    #[error("a request to the bucket failed: {0}")]
    Storage(#[from] object_store::Error),
    /// The folder belongs to another ledger.
    #[error(
        "the bucket has the files of the ledger {0}, so nothing is deleted there: in the setting `bucket`, give each \
         cluster its own folder"
    )]
    OfAnother(String),
    /// The disk of this node fails.
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
    /// The copy of the ledger cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

/// A cluster's folder in an object store. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Bucket {
    storage: Arc<dyn ObjectStore>,
    folder: Path,
    memory: Arc<Semaphore>,
    /// A seed and a counter that make object names unique.
    names: Arc<(u64, AtomicU64)>,
}

/// An object, with its name parsed.
struct BlobObject {
    digest: Digest,
    /// The GC watermark of its upload.
    since: Sequence,
    object: ObjectMeta,
}

impl Bucket {
    /// Uses a folder of an object store. The seed must differ at each start of a node.
    pub fn new(storage: Arc<dyn ObjectStore>, folder: Path, seed: u64) -> Self {
        let memory = Arc::new(Semaphore::new(MEMORY_MIB as usize));
        let names = Arc::new((seed, AtomicU64::default()));
        Self { storage, folder, memory, names }
    }

    fn tenant_folder(&self, tenant: &TenantId) -> Path {
        // A tenant may be called `..`.
        self.folder.clone().join(format!("tenant-{tenant}"))
    }

    fn blob_folder(&self, tenant: &TenantId, digest: &Digest) -> Path {
        self.tenant_folder(tenant).join(digest.to_string().trim_start_matches("blake3:"))
    }

    fn new_name(&self, tenant: &TenantId, digest: &Digest, since: Sequence) -> Path {
        let (start, count) = &*self.names;
        let number = count.fetch_add(1, Ordering::Relaxed);
        self.blob_folder(tenant, digest).join(format!("{:020}-{start:016x}-{number}", since.number()))
    }

    /// Whether the blob has an object of the right size.
    pub(super) async fn has(&self, tenant: &TenantId, blob: &Blob) -> Result<bool, BucketError> {
        let stored = self.list(&self.blob_folder(tenant, &blob.digest)).await?;
        Ok(stored.iter().any(|stored| stored.object.size == blob.size))
    }

    /// Uploads a local replica. Fails with [`BucketError::Disk`] if that is damaged.
    pub(super) async fn upload(
        &self,
        tenant: &TenantId,
        blob: &Blob,
        since: Sequence,
        mut pieces: PieceReader,
    ) -> Result<(), BucketError> {
        let name = self.new_name(tenant, &blob.digest, since);
        let part_bytes = PART_BYTES.max(blob.size.div_ceil(PARTS_MAX));
        let memory = (blob.size.min(part_bytes * (PARTS_AT_ONCE as u64 + 1)) >> 20) + 1;
        let memory = u32::try_from(memory).unwrap_or(u32::MAX).min(MEMORY_MIB);
        let _memory = self.memory.acquire_many(memory).await.map_err(io::Error::other)?;
        if blob.size <= part_bytes {
            let mut payload = Vec::new();
            while let Some(piece) = pieces.next().await? {
                payload.push(piece);
            }
            self.storage.put(&name, PutPayload::from_iter(payload)).await?;
            return Ok(());
        }
        let part_bytes = usize::try_from(part_bytes).map_err(io::Error::other)?;
        let mut parts = WriteMultipart::new_with_chunk_size(self.storage.put_multipart(&name).await?, part_bytes);
        let sending = async {
            while let Some(piece) = pieces.next().await? {
                parts.wait_for_capacity(PARTS_AT_ONCE).await?;
                parts.put(piece);
            }
            Ok::<_, BucketError>(())
        };
        match sending.await {
            Ok(()) => drop(parts.finish().await?),
            Err(error) => {
                // Uploaded parts take space until the upload is aborted.
                let _ = parts.abort().await;
                return Err(error);
            }
        }
        Ok(())
    }

    /// Downloads a blob to the local disk. Returns whether the bucket had an intact object.
    pub(super) async fn fetch(
        &self,
        tenant: &TenantId,
        blob: &Blob,
        receive: impl Fn() -> Receiving,
    ) -> Result<bool, BucketError> {
        let mut stored = self.list(&self.blob_folder(tenant, &blob.digest)).await?;
        stored.retain(|stored| stored.object.size == blob.size);
        // Newest first: older objects may be deleted soon.
        stored.sort_by_key(|stored| Reverse(stored.since));
        for BlobObject { object, .. } in stored {
            let mut receiving = receive();
            match self.download(&object, &mut receiving).await {
                Ok(()) => {}
                Err(BucketError::Storage(error)) if self.is_missing(&error, &object.location).await? => continue,
                Err(error) => return Err(error),
            }
            match receiving.finish_as(&blob.digest).await {
                Ok(_) => return Ok(true),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    tracing::error!(%tenant, object = %object.location, "a file in the bucket is damaged");
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(false)
    }

    /// Downloads an object, and resumes after each interrupted request that made progress. `object_store` itself resumes only within its
    /// retry limits.
    async fn download(&self, object: &ObjectMeta, receiving: &mut Receiving) -> Result<(), BucketError> {
        let mut received = 0;
        loop {
            let begun_at = received;
            let range = (received > 0).then_some(GetRange::Offset(received));
            let options = GetOptions { range, ..GetOptions::default() };
            let mut pieces = self.storage.get_opts(&object.location, options).await?.into_stream();
            loop {
                match pieces.try_next().await {
                    Ok(Some(piece)) => {
                        received += piece.len() as u64;
                        receiving.write(piece).await?;
                    }
                    Ok(None) => return Ok(()),
                    Err(error) if received == begun_at => return Err(error.into()),
                    Err(error) => {
                        tracing::debug!(object = %object.location, received, %error, "a download from the bucket was interrupted, and resumes");
                        break;
                    }
                }
            }
        }
    }

    /// Whether an error means that the object does not exist. Some servers answer "permission denied" for a missing object if the
    /// credentials may list only their own folder.
    async fn is_missing(&self, error: &object_store::Error, name: &Path) -> Result<bool, BucketError> {
        match error {
            object_store::Error::NotFound { .. } => Ok(true),
            object_store::Error::PermissionDenied { .. } => {
                // If the object exists, it is the first one listed after its name without the last character.
                let text = name.as_ref();
                let before = text.char_indices().next_back().map_or("", |(last, _)| &text[..last]);
                let folder = text.rsplit_once('/').map(|(folder, _)| Path::from(folder));
                let mut next = self.storage.list_with_offset(folder.as_ref(), &Path::from(before));
                Ok(next.try_next().await?.is_none_or(|object| object.location != *name))
            }
            _ => Ok(false),
        }
    }

    async fn list(&self, folder: &Path) -> Result<Vec<BlobObject>, BucketError> {
        let stored = |object: ObjectMeta| {
            let mut names = object.location.parts().rev().take(2).map(|name| name.as_ref().to_owned());
            let since = names.next()?.split('-').next()?.parse().ok()?;
            let digest = names.next()?;
            let digest = format!("blake3:{digest}").parse().ok()?;
            Some(BlobObject { digest, since: Sequence::new(since), object })
        };
        let objects = self.storage.list(Some(folder)).try_filter_map(|object| async { Ok(stored(object)) });
        Ok(objects.try_collect().await?)
    }

    async fn read_marker(&self, name: &Path) -> Result<Option<String>, BucketError> {
        match self.storage.get(name).await {
            Ok(found) => Ok(Some(String::from_utf8_lossy(&found.bytes().await?).trim().to_owned())),
            Err(error) if self.is_missing(&error, name).await? => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Makes `ledger` the owner of the folder, which alone may delete objects. Fails with [`BucketError::OfAnother`] if the folder belongs
    /// to a ledger that is neither this one nor one from which it was recovered.
    pub(super) async fn claim(&self, ledger: LedgerId, former: &[FormerLedger]) -> Result<(), BucketError> {
        let name = self.folder.clone().join(OWNER);
        let ours = ledger.to_string();
        match self.read_marker(&name).await? {
            Some(owner) if owner == ours => return Ok(()),
            Some(owner) if former.iter().all(|former| owner != former.ledger.to_string()) => {
                return Err(BucketError::OfAnother(owner));
            }
            _ => {}
        }
        self.storage.put(&name, ours.into_bytes().into()).await?;
        Ok(())
    }

    /// Deletes the blobs that the locally applied events have dropped. One node does this for the cluster. `removed` caches each tenant's
    /// [`REMOVED`] marker.
    pub(super) async fn remove_dropped(
        &self,
        removed: &mut BTreeMap<TenantId, Sequence>,
        tenant: &TenantId,
        ledger: &Ledger,
    ) -> Result<(), BucketError> {
        let up_to = ledger.stored(tenant)?.dropped_by;
        if removed.get(tenant).copied().unwrap_or_default() >= up_to {
            return Ok(());
        }
        let name = self.tenant_folder(tenant).join(REMOVED);
        let reached = self.read_marker(&name).await?.and_then(|text| text.parse().ok()).unwrap_or_default();
        let reached = Sequence::new(reached);
        if up_to > reached {
            // If a blob was dropped several times, the last drop counts.
            let dropped: BTreeMap<Digest, Sequence> =
                ledger.dropped_bytes(tenant, reached, up_to)?.into_iter().collect();
            let stored = match dropped.len() {
                0..=SINGLE_LISTINGS_MAX => {
                    let mut stored = Vec::new();
                    for digest in dropped.keys() {
                        stored.extend(self.list(&self.blob_folder(tenant, digest)).await?);
                    }
                    stored
                }
                _ => self.list(&self.tenant_folder(tenant)).await?,
            };
            for BlobObject { digest, since, object } in stored {
                let is_dropped = dropped.get(&digest).is_some_and(|by| since < *by);
                if is_dropped && ledger.blob(tenant, &digest)?.is_none() {
                    self.remove(&object).await?;
                }
            }
            self.storage.put(&name, up_to.number().to_string().into_bytes().into()).await?;
        }
        removed.insert(tenant.clone(), up_to.max(reached));
        Ok(())
    }

    async fn remove(&self, object: &ObjectMeta) -> Result<(), BucketError> {
        match self.storage.delete(&object.location).await {
            Ok(()) => Ok(()),
            Err(error) if self.is_missing(&error, &object.location).await? => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Deletes the unreferenced and the duplicate objects that were uploaded before a time.
    pub(super) async fn remove_strays(
        &self,
        tenant: &TenantId,
        ledger: &Ledger,
        before: UnixNanos,
    ) -> Result<(), BucketError> {
        // Objects older than the tenant's first event belong to another ledger, which may come back and refer to them.
        let Some(first) = ledger.event(tenant, Sequence::default().next())? else { return Ok(()) };
        let seconds = |time: UnixNanos| i64::try_from(time.get() / 1_000_000_000).unwrap_or(i64::MAX);
        let times = seconds(first.origin.created_at)..seconds(before);
        let mut stored = self.list(&self.tenant_folder(tenant)).await?;
        stored.sort_by_key(|stored| (stored.digest, Reverse(stored.object.last_modified)));
        let mut last = None;
        for BlobObject { digest, object, .. } in stored {
            let is_duplicate = last.replace(digest) == Some(digest);
            let is_expired = times.contains(&object.last_modified.timestamp());
            if is_expired && (is_duplicate || ledger.blob(tenant, &digest)?.is_none()) {
                self.remove(&object).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn digests(&self, tenant: &TenantId) -> Result<BTreeSet<Digest>, BucketError> {
        Ok(self.list(&self.tenant_folder(tenant)).await?.into_iter().map(|stored| stored.digest).collect())
    }
}

#[cfg(test)]
mod tests;

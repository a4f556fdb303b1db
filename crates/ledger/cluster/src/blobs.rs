//! Replicated storage for blobs, the contents of packages' files.
//!
//! One node receives a blob. Before the ledger refers to it, it is on the disks of two nodes, if there are two, and further replicas are in
//! flight. Its *owners*, the members that must keep a replica, are computed from its digest and never stored: see `placement`. Other nodes
//! fetch it on demand and keep it as a cache. With a `bucket`, the blob is uploaded there instead, and all disks are caches.
//!
//! A write can race with the garbage collection of the same content. So each replica is acknowledged with a *GC watermark* (`kept_since`):
//! the event up to which its node had already deleted dropped blobs. The ledger refuses the file if a later event has dropped any.

pub(crate) mod blocking;
mod bucket;
mod bucket_tasks;
mod fetching;
mod garbage_collection;
mod handoff;
mod incoming_copy;
mod links;
mod partial_file;
mod peer_requests;
mod piece_reader;
mod placement;
pub mod reader;
mod receiving;
mod replica_repair;
mod scrub;
mod send_window;
mod sending;
mod transfer_tasks;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::{fmt, io};

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use plimsoll_cluster::ledger::Members;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_ledger_storage::blobs::pieces::{is_damage, is_unreadable};
use plimsoll_ledger_wire::http::v1::SMALL_FILE_BYTES_MAX;
use thiserror::Error;
use tokio::sync::{Mutex as AsyncMutex, Semaphore, oneshot};
use tokio::time::Instant;

use self::blocking::{DiskTurns, blocking};
use self::bucket::BucketError;
use self::links::BlobLinks;
use self::partial_file::Fetches;
use self::piece_reader::PieceReader;
use self::transfer_tasks::TransferTasks;
use crate::consensus::WeakConsensus;

pub use self::bucket::Bucket;
pub(crate) use self::peer_requests::{OwnFiles, copy, has, hashes, send, store};
pub use self::receiving::Receiving;

/// The most small blobs that are uploaded to the bucket at once. Requests limit the number of the others.
const SMALL_UPLOADS_MAX: usize = 64;

/// The most large blobs that [`BlobStore::has_intact`] verifies at once.
const CHECKS_MAX: usize = 4;

#[derive(Debug, Error)]
pub enum BlobError {
    /// The disk of this node fails, or is full.
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The blob was deleted before it was replicated.
    #[error("the file was deleted while it was sent: send it again")]
    Gone,
    /// There are other members, but none could store a replica.
    #[error("no other member could store a copy of the file")]
    NoCopy,
    /// No reachable member has an intact replica. If all are reachable, the blob is lost until a client pushes it again.
    #[error("no intact copy of the file can be reached: if that lasts, push the file again")]
    Unreachable,
}

/// A node's handle to the blobs of its cluster. Cheap to clone.
#[derive(Clone)]
pub struct BlobStore {
    blobs: Blobs,
    bucket: Option<Bucket>,
    cluster: Option<Arc<Replication>>,
    uploads: Arc<Mutex<RecentUploads>>,
    fetches: Arc<Fetches>,
    transfers: Arc<TransferTasks>,
    /// Enforces [`CHECKS_MAX`].
    checks: Arc<Semaphore>,
    /// Enforces [`SMALL_UPLOADS_MAX`].
    small_uploads: Arc<Semaphore>,
    small_files: Arc<DiskTurns>,
}

/// The parts that only a node in a cluster has.
struct Replication {
    /// The replication factor.
    copies: usize,
    members: Members,
    consensus: Arc<OnceLock<WeakConsensus>>,
    own: Arc<OwnFiles>,
    links: BlobLinks,
    /// Enforces [`sending::STREAMED_MAX`].
    streamed_replicas: Semaphore,
    /// Enforces [`sending::SMALL_BYTES_MAX`].
    small_replicas: Semaphore,
    /// Held by [`BlobStore::hand_over`].
    handing_over: AsyncMutex<()>,
    /// The number of blobs in the ledger at the latest pass of `replica_repair`.
    files: AtomicU64,
}

/// This node's uploads to the bucket, each with its GC watermark and its time.
type RecentUploads = BTreeMap<(TenantId, Digest), (Sequence, Instant)>;

impl fmt::Debug for BlobStore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("BlobStore").field("blobs", &self.blobs).finish_non_exhaustive()
    }
}

impl BlobStore {
    /// The store of a member, which keeps `copies` replicas of each blob in its cluster.
    pub(crate) fn replicated(
        members: Members,
        consensus: Arc<OnceLock<WeakConsensus>>,
        own: Arc<OwnFiles>,
        blobs: Blobs,
        copies: usize,
    ) -> Self {
        let links = BlobLinks::new(members.clone());
        let replication = Replication {
            copies,
            members,
            consensus,
            own,
            links,
            streamed_replicas: Semaphore::new(sending::STREAMED_MAX),
            small_replicas: Semaphore::new(sending::SMALL_BYTES_MAX),
            handing_over: AsyncMutex::default(),
            files: AtomicU64::new(0),
        };
        Self { cluster: Some(Arc::new(replication)), ..Self::alone(blobs) }
    }

    /// The store of a node without a cluster.
    pub fn alone(blobs: Blobs) -> Self {
        let uploads = Arc::default();
        let fetches = Arc::default();
        let transfers = Arc::default();
        let checks = Arc::new(Semaphore::new(CHECKS_MAX));
        let small_uploads = Arc::new(Semaphore::new(SMALL_UPLOADS_MAX));
        let small_files = Arc::default();
        Self { blobs, bucket: None, cluster: None, uploads, fetches, transfers, checks, small_uploads, small_files }
    }

    /// Aborts the transfers in flight, and starts no more.
    pub async fn stop(&self) {
        self.transfers.stop().await;
    }

    /// How many damaged files were found on this node's disk since its start.
    pub fn damaged(&self) -> u64 {
        self.blobs.damaged()
    }

    /// Stores all blobs in a bucket that the members share.
    #[must_use]
    pub fn with_bucket(self, bucket: Option<Bucket>) -> Self {
        Self { bucket, ..self }
    }

    /// Fails with [`io::ErrorKind::StorageFull`] unless the disk has room for `bytes` more.
    pub fn check_room(&self, bytes: u64) -> Result<(), BlobError> {
        Ok(self.blobs.check_room(bytes)?)
    }

    /// Starts writing a new blob to the local disk. Call [`BlobStore::replicate`] afterwards.
    pub fn receive(&self, tenant: &TenantId) -> Receiving {
        Receiving::begin(self.blobs.clone(), tenant.clone())
    }

    /// Writes a small blob to the local disk. Hundreds may wait for that at once. Call [`BlobStore::replicate`] afterwards.
    pub async fn store_small(&self, tenant: &TenantId, content: Bytes) -> Result<Blob, BlobError> {
        let blobs = self.blobs.clone();
        let tenant = tenant.clone();
        let _turn = self.small_files.turn().await?;
        let storing = blocking(move || {
            let mut file = blobs.begin(&tenant)?;
            file.write(&content)?;
            file.finish()
        });
        Ok(storing.await?)
    }

    /// Concatenates blobs into a new local one, and fetches those that are elsewhere. Call [`BlobStore::replicate_joined`] afterwards.
    pub async fn join(&self, tenant: &TenantId, parts: impl IntoIterator<Item = Blob>) -> Result<Blob, BlobError> {
        let mut joined = self.receive(tenant);
        for part in parts {
            let mut pieces = self.read(tenant, &part, 0, part.size).await?;
            while let Some(piece) = pieces.next().await? {
                joined.write(piece).await?;
            }
        }
        Ok(joined.finish().await?)
    }

    /// The GC watermark of the local replica, or [`BlobError::Gone`]. A file of a package needs [`BlobStore::replicate`] instead.
    pub async fn held_since(&self, tenant: &TenantId, blob: &Blob) -> Result<Sequence, BlobError> {
        let blobs = self.blobs.clone();
        let tenant = tenant.clone();
        let blob = *blob;
        let _turn = self.small_files.turn().await?;
        blocking(move || blobs.confirm(&tenant, &blob.digest, blob.size)).await?.ok_or(BlobError::Gone)
    }

    /// Replicates a local blob. Returns once it is in the bucket or on a second member, if there is one; further replicas continue in the
    /// background. The result is the lower GC watermark of the two replicas, for the command that adds the file.
    pub async fn replicate(&self, tenant: &TenantId, blob: &Blob) -> Result<Sequence, BlobError> {
        self.replicate_joined(tenant, blob, &[]).await
    }

    /// Like [`BlobStore::replicate`], for a blob that was joined from `parts`. A member gets only the parts that it lacks.
    pub async fn replicate_joined(
        &self,
        tenant: &TenantId,
        blob: &Blob,
        parts: &[Blob],
    ) -> Result<Sequence, BlobError> {
        let kept_since = self.held_since(tenant, blob).await?;
        if let Some(bucket) = &self.bucket {
            let _slot = if blob.size <= SMALL_FILE_BYTES_MAX { self.small_uploads.acquire().await.ok() } else { None };
            self.upload(bucket, tenant, blob, kept_since).await?;
            return Ok(kept_since);
        }
        let Some(cluster) = &self.cluster else { return Ok(kept_since) };
        let mut candidates = placement::others(&cluster.members, &blob.digest).into_iter();
        if placement::is_alone(&cluster.members) || planted::has(Bug::HeldOnce) {
            return Ok(kept_since);
        }
        let store = self.clone();
        let copy = sending::copy_of(tenant, blob, parts);
        let copies = cluster.copies;
        let (ack, acked) = oneshot::channel();
        let replicating = async move {
            let send = |node| store.send_replica(node, &copy);
            // The ledger would refuse a lagging watermark, so one is used only if no replica in flight has a better one.
            let mut ack = Some(ack);
            let mut latest = None;
            let mut sending: FuturesUnordered<_> = candidates.by_ref().take(copies - 1).map(send).collect();
            while let Some(stored) = sending.next().await {
                match stored {
                    // The request may have ended.
                    Some(kept) if kept >= kept_since => drop(ack.take().map(|ack| ack.send(kept))),
                    Some(kept) => latest = latest.max(Some(kept)),
                    None => sending.extend(candidates.next().map(send)),
                }
            }
            if let (Some(ack), Some(kept)) = (ack, latest) {
                let _ = ack.send(kept);
            }
        };
        drop(self.transfers.spawn(replicating));
        let kept_there_since = acked.await.map_err(|_| BlobError::NoCopy)?;
        Ok(kept_since.min(kept_there_since))
    }

    /// Opens the local replica. `None` if it is missing or damaged.
    async fn open(&self, tenant: &TenantId, blob: &Blob) -> io::Result<Option<PieceReader>> {
        piece_reader::open(&self.blobs, tenant, &blob.digest, Some(blob.size)).await
    }

    /// Whether there is a local replica of the right size.
    async fn is_here(&self, tenant: &TenantId, blob: &Blob) -> io::Result<bool> {
        let blobs = self.blobs.clone();
        let tenant = tenant.clone();
        let blob = *blob;
        blocking(move || blobs.is_here(&tenant, &blob)).await
    }

    /// Whether to replace a replica after a read error. An unreadable one stays if there can be no other: parts of it may be readable.
    fn should_replace(&self, error: &io::Error) -> bool {
        is_damage(error) || (is_unreadable(error) && (self.cluster.is_some() || self.bucket.is_some()))
    }
}

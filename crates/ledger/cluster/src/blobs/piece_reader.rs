//! Reads a local file piece by piece, and verifies each piece first: corrupted data never leaves this node.
//!
//! A piece is checked with its hash, and the hashes with the digest of the file: see [`plimsoll_ledger_storage::blobs::pieces`]. Where the hashes are
//! missing, the file is read whole first.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, stream};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_storage::blobs::pieces::{PIECE_BYTES, PieceHasher, PieceHashes, is_damage, is_unreadable};
use plimsoll_ledger_storage::blobs::{Blobs, HeldFile};
use plimsoll_ledger_wire::blobs::piece_head;
use tokio::task::yield_now;
use tokio::time::sleep;

use super::blocking::{blocking, is_one_thread, on_disk};
use super::partial_file::{BytesWritten, PartialFile};

/// The buffer size for hashing a whole file.
const READ_AT_ONCE: u64 = 4 * PIECE_BYTES;

/// Yields the verified pieces of a file.
#[derive(Debug)]
pub(super) struct PieceReader {
    file: Arc<File>,
    hashes: PieceHashes,
    at: u64,
    end: u64,
    /// Set while the file is being fetched.
    written: Option<BytesWritten>,
}

impl PieceReader {
    /// Reads a whole file.
    pub(super) fn new(file: Arc<File>, hashes: PieceHashes) -> Self {
        Self { file, at: 0, end: hashes.size(), hashes, written: None }
    }

    /// Reads a whole file while it is being fetched.
    pub(super) fn of_partial(partial: PartialFile) -> Self {
        Self { written: Some(partial.written), ..Self::new(partial.file, partial.hashes) }
    }

    /// Reads only the bytes from `at` up to `end`, exclusive.
    pub(super) fn within(self, (at, end): (u64, u64)) -> Self {
        Self { at, end, ..self }
    }

    pub(super) const fn file(&self) -> &Arc<File> {
        &self.file
    }

    pub(super) const fn is_partial(&self) -> bool {
        self.written.is_some()
    }

    pub(super) const fn remaining(&self) -> (u64, u64) {
        (self.at, self.end)
    }

    /// The next piece, cut to the range, or `None` at the end. Fails if the piece is unreadable or corrupted.
    pub(super) async fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.at == self.end {
            return Ok(None);
        }
        let at = self.at;
        let (from, to) = self.hashes.piece_at(at);
        if let Some(written) = &mut self.written {
            written.up_to(to).await?;
        }
        let piece = Bytes::from(self.read(at).await?);
        self.at = to.min(self.end);
        let offset = |at: u64| usize::try_from(at - from).expect("a piece is small");
        Ok(Some(piece.slice(offset(at)..offset(self.at))))
    }

    /// A piece that the system has in memory is read on this thread, which then sends it from the processor's cache.
    async fn read(&self, at: u64) -> io::Result<Vec<u8>> {
        if !is_one_thread() {
            // The piece before is sent meanwhile, and other requests get their turn.
            yield_now().await;
            if let Some(piece) = self.hashes.read_cached(&self.file, at) {
                return Ok(piece);
            }
        }
        let file = Arc::clone(&self.file);
        let hashes = self.hashes.clone();
        blocking(move || hashes.read(&file, at)).await
    }

    /// The remaining pieces. After a read error the stream ends early, and a damaged file is quarantined.
    pub(super) fn into_stream(
        self,
        blobs: Blobs,
        tenant: TenantId,
        digest: Digest,
    ) -> impl Stream<Item = Bytes> + Send + Unpin {
        let pieces = stream::unfold((self, blobs, tenant), move |(mut reader, blobs, tenant)| async move {
            let piece = reader.next().await;
            if piece.as_ref().is_err_and(|error| is_damage(error) || is_unreadable(error)) {
                quarantine(&blobs, &tenant, &digest, &reader.file).await;
            }
            Some((piece.ok()??, (reader, blobs, tenant)))
        });
        Box::pin(pieces)
    }
}

/// A piece as a frame for a peer: its header, and its bytes.
pub(super) fn framed(piece: Bytes) -> [Bytes; 2] {
    [Bytes::copy_from_slice(&piece_head(piece.len())), piece]
}

/// Renames an unreadable or corrupted file, so that its blob counts as missing.
pub(super) async fn quarantine(blobs: &Blobs, tenant: &TenantId, digest: &Digest, file: &Arc<File>) {
    let blobs = blobs.clone();
    let of = tenant.clone();
    let digest = *digest;
    let file = Arc::clone(file);
    if let Err(error) = blocking(move || blobs.quarantine(&of, &digest, &file)).await {
        tracing::error!(%tenant, %digest, %error, "cannot set a damaged file aside");
    }
}

/// Opens a local replica, and rebuilds its piece hashes if they are missing. `None` if it is missing, damaged, or not of `size`.
pub(super) async fn open(
    blobs: &Blobs,
    tenant: &TenantId,
    digest: &Digest,
    size: Option<u64>,
) -> io::Result<Option<PieceReader>> {
    let Some(held) = on_disk(blobs, tenant, digest, Blobs::held).await? else { return Ok(None) };
    if size.is_some_and(|size| size != held.size) {
        quarantine(blobs, tenant, digest, &held.file).await;
        return Ok(None);
    }
    let hashes = match held.hashes {
        None => check_whole(blobs, tenant, digest, &held, Duration::ZERO).await?,
        hashes => hashes,
    };
    Ok(hashes.map(|hashes| PieceReader::new(held.file, hashes)))
}

/// Verifies a whole file at a throttled rate, and stores its piece hashes. A corrupted file is quarantined.
pub(super) async fn check_whole(
    blobs: &Blobs,
    tenant: &TenantId,
    digest: &Digest,
    held: &HeldFile,
    pause_per_kib: Duration,
) -> io::Result<Option<PieceHashes>> {
    let mut hasher = PieceHasher::default();
    let mut at = 0;
    while at < held.size {
        let file = Arc::clone(&held.file);
        let length = (held.size - at).min(READ_AT_ONCE);
        hasher = blocking(move || {
            let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
            file.read_exact_at(&mut bytes, at)?;
            hasher.update(&bytes);
            Ok(hasher)
        })
        .await?;
        at += length;
        if !pause_per_kib.is_zero() {
            sleep(pause_per_kib * u32::try_from(length >> 10).unwrap_or(u32::MAX)).await;
        }
    }
    let (found, hashes) = hasher.finish();
    if found != *digest {
        quarantine(blobs, tenant, digest, &held.file).await;
        return Ok(None);
    }
    if held.hashes.is_none() {
        let blobs = blobs.clone();
        let of = tenant.clone();
        let kept = hashes.clone();
        if let Err(error) = blocking(move || blobs.keep_hashes(&of, &kept)).await {
            tracing::warn!(%tenant, %digest, %error, "cannot store the block hashes of a file: it will be read as a whole again");
        }
    }
    Ok(Some(hashes))
}

//! Writes an incoming blob to the local disk. A blocking thread hashes and writes the data.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use plimsoll_cluster::net::link::{FrameReader, LinkError};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::blobs::pieces::PieceHashes;
use plimsoll_ledger_storage::blobs::{Blobs, IncomingBlob};
use plimsoll_ledger_wire::blobs::OfferedBlob;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;

use super::blocking::{in_time, is_one_thread, on_disk};
use super::partial_file::Fetch;

/// A peer's time limit for each piece, and for the final sync.
pub(super) const PIECE_TIME_MAX: Duration = Duration::from_secs(30);

/// Pieces that wait to be written.
const PIECES_WAITING_MAX: usize = 4;

enum Piece {
    Bytes(Bytes),
    /// The end of the blob, with the expected digest if there is one.
    End(Option<Digest>),
    EndOfReplica(Digest),
}

/// A blob that is being written. Dropping it before it is finished leaves no file behind.
#[derive(Debug)]
pub struct Receiving {
    pieces: mpsc::Sender<Piece>,
    /// Yields `None` for a replica, or if the blob was abandoned.
    writing: JoinHandle<io::Result<Option<Blob>>>,
}

impl Receiving {
    pub(super) fn begin(blobs: Blobs, tenant: TenantId) -> Self {
        Self::begin_for(blobs, tenant, None)
    }

    /// Like `begin`, but lets the readers of a fetch follow the file.
    pub(super) fn begin_for(blobs: Blobs, tenant: TenantId, fetch: Option<(Arc<Fetch>, PieceHashes)>) -> Self {
        Self::spawn(move || blobs.begin(&tenant), fetch)
    }

    /// See [`Blobs::begin_replica`]. End it with [`Receiving::finish_replica`].
    pub(super) fn begin_replica(blobs: Blobs, tenant: TenantId) -> Self {
        Self::spawn(move || blobs.begin_replica(&tenant), None)
    }

    fn spawn(
        begin: impl FnOnce() -> io::Result<IncomingBlob> + Send + 'static,
        mut fetch: Option<(Arc<Fetch>, PieceHashes)>,
    ) -> Self {
        let (pieces, mut queue) = mpsc::channel(PIECES_WAITING_MAX);
        let write_all = async move {
            let mut incoming = begin()?;
            let mut written = None;
            while let Some(piece) = queue.recv().await {
                let finished = match piece {
                    Piece::Bytes(bytes) => {
                        incoming.write(&bytes)?;
                        // Only after the first bytes: this source may have none, and then the next one is tried.
                        if let Some((fetch, hashes)) = fetch.take() {
                            written = Some(fetch.publish(incoming.file()?, hashes));
                        }
                        if let Some(written) = &written {
                            written.send_replace(incoming.size());
                        }
                        continue;
                    }
                    Piece::End(None) => incoming.finish()?,
                    Piece::End(Some(digest)) => incoming.finish_as(&digest)?,
                    Piece::EndOfReplica(digest) => return incoming.finish_replica(&digest).map(|()| None),
                };
                return Ok(Some(finished));
            }
            Ok(None)
        };
        let runtime = Handle::current();
        let writing = match is_one_thread() {
            true => runtime.spawn(write_all),
            false => spawn_blocking(move || runtime.block_on(write_all)),
        };
        Self { pieces, writing }
    }

    pub async fn write(&mut self, bytes: Bytes) -> io::Result<()> {
        if self.send(Piece::Bytes(bytes)).await? {
            return Ok(());
        }
        let ended = (&mut self.writing).await.map_err(io::Error::other)?;
        Err(ended.err().unwrap_or_else(|| io::ErrorKind::BrokenPipe.into()))
    }

    /// Returns once the blob is durable.
    pub async fn finish(self) -> io::Result<Blob> {
        self.end(None).await
    }

    /// Like [`Receiving::finish`], but fails with [`io::ErrorKind::InvalidData`] unless the blob has this digest.
    pub async fn finish_as(self, digest: &Digest) -> io::Result<Blob> {
        self.end(Some(*digest)).await
    }

    /// Like [`Receiving::finish_as`], for a replica.
    pub(super) async fn finish_replica(self, digest: &Digest) -> io::Result<()> {
        self.end_with(Piece::EndOfReplica(*digest)).await.map(drop)
    }

    async fn end(self, digest: Option<Digest>) -> io::Result<Blob> {
        self.end_with(Piece::End(digest)).await?.ok_or_else(|| io::ErrorKind::BrokenPipe.into())
    }

    async fn end_with(self, last: Piece) -> io::Result<Option<Blob>> {
        // If the thread has ended, its error is returned below.
        self.send(last).await?;
        in_time(async { self.writing.await.map_err(io::Error::other)? }).await
    }

    /// Returns `false` if the thread has ended.
    async fn send(&self, piece: Piece) -> io::Result<bool> {
        in_time(async { Ok(self.pieces.send(piece).await.is_ok()) }).await
    }
}

/// Writes all frames of a peer. Fails if they have more than `size` bytes.
pub(super) async fn receive_frames(
    pieces: &mut FrameReader,
    mut receiving: Receiving,
    size: u64,
) -> Result<Receiving, LinkError> {
    let mut missing = size;
    while let Some(piece) = next_piece(pieces, missing).await? {
        missing -= piece.len() as u64;
        receiving.write(piece).await.map_err(|_| LinkError::Unexpected("a file that is too large for the disk"))?;
    }
    Ok(receiving)
}

/// The next piece from a peer, or `None` at the end. Fails if it has more bytes than are `missing`.
pub(super) async fn next_piece(pieces: &mut FrameReader, missing: u64) -> Result<Option<Bytes>, LinkError> {
    match timeout(PIECE_TIME_MAX, pieces.next()).await.map_err(|_| LinkError::Timeout(PIECE_TIME_MAX))?? {
        Some(piece) if piece.len() as u64 > missing => Err(LinkError::Unexpected("a file that is too long")),
        piece => Ok(piece.map(Bytes::from)),
    }
}

/// This node's GC watermark, if it has a durable replica of the blob.
pub(super) async fn confirm(blobs: &Blobs, offered: &OfferedBlob) -> io::Result<Option<Sequence>> {
    let size = offered.size;
    on_disk(blobs, &offered.tenant, &offered.digest, move |blobs, tenant, digest| blobs.confirm(tenant, digest, size))
        .await
}

//! Receives the request `copy`: stores a replica, and reports the progress to its sender.
//!
//! If the blob was joined from the parts of an upload, this node reads the parts that it has from its own disk, and asks only for the rest.

use std::io;

use bytes::Bytes;
use futures_util::StreamExt as _;
use plimsoll_cluster::net::link::{FrameReader, LinkError};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_ledger_wire::blobs::{BlobCopy, BlobPart, CopyProgress, encode_copy_progress};
use thiserror::Error;
use tokio::sync::mpsc::Sender;
use tokio::time::timeout;

use super::piece_reader::open;
use super::receiving::{PIECE_TIME_MAX, Receiving, confirm, next_piece};

#[derive(Debug, Error)]
enum CopyError {
    #[error(transparent)]
    Disk(#[from] io::Error),
    #[error(transparent)]
    Link(#[from] LinkError),
}

pub(super) struct IncomingCopy {
    pub(super) blobs: Blobs,
    pub(super) pieces: FrameReader,
    pub(super) progress: Sender<Bytes>,
}

impl IncomingCopy {
    pub(super) async fn run(mut self, copy: BlobCopy) {
        let outcome = match self.store(&copy).await {
            Ok(since) => CopyProgress::Kept { since: since.number() },
            Err(error) => {
                tracing::warn!(digest = %copy.blob.digest, %error, "cannot store a file that a member sent");
                CopyProgress::Failed
            }
        };
        // The sender may have gone away.
        drop(self.report(outcome).await);
    }

    async fn store(&mut self, BlobCopy { blob, parts }: &BlobCopy) -> Result<Sequence, CopyError> {
        if let Some(kept_since) = confirm(&self.blobs, blob).await? {
            return Ok(kept_since);
        }
        let mut file = Receiving::begin_replica(self.blobs.clone(), blob.tenant.clone());
        if parts.is_empty() {
            self.receive(blob.size, &mut file).await?;
        }
        let mut offset = 0;
        for part in parts {
            let from = offset + self.copy_local(&blob.tenant, part, &mut file).await?;
            let to = offset + part.size;
            if from < to {
                self.report(CopyProgress::Wanted { from, to }).await?;
                self.receive(to - from, &mut file).await?;
            }
            offset = to;
        }
        file.finish_replica(&blob.digest).await?;
        Ok(confirm(&self.blobs, blob).await?.ok_or_else(|| io::Error::other("the file was deleted meanwhile"))?)
    }

    /// Appends the local replica of a part, as far as it is there and intact. Returns the number of bytes.
    async fn copy_local(&mut self, tenant: &TenantId, part: &BlobPart, file: &mut Receiving) -> Result<u64, CopyError> {
        let Ok(Some(reader)) = open(&self.blobs, tenant, &part.digest, Some(part.size)).await else { return Ok(0) };
        let mut pieces = reader.into_stream(self.blobs.clone(), tenant.clone(), part.digest);
        let mut copied = 0;
        while let Some(piece) = pieces.next().await {
            copied += piece.len() as u64;
            file.write(piece).await?;
            self.report(CopyProgress::Joining).await?;
        }
        Ok(copied)
    }

    /// Appends the next bytes from the sender.
    async fn receive(&mut self, mut missing: u64, file: &mut Receiving) -> Result<(), CopyError> {
        while missing > 0 {
            let piece = next_piece(&mut self.pieces, missing).await?.ok_or(LinkError::Ended)?;
            missing -= piece.len() as u64;
            self.report(CopyProgress::Received).await?;
            file.write(piece).await?;
        }
        Ok(())
    }

    async fn report(&mut self, progress: CopyProgress) -> Result<(), LinkError> {
        let sent = timeout(PIECE_TIME_MAX, self.progress.send(encode_copy_progress(progress).into())).await;
        sent.map_err(|_| LinkError::Timeout(PIECE_TIME_MAX))?.map_err(|_| LinkError::Ended)
    }
}

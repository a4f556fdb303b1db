//! Reads a blob for a client, with read repair: a damaged replica is replaced, and the read resumes at the same offset.

use std::io;

use bytes::Bytes;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::packages::Blob;

use super::piece_reader::{PieceReader, quarantine};
use super::{BlobError, BlobStore};

/// The most repairs in one read. A disk that corrupts every write would otherwise cause an endless loop.
const REPAIRS_MAX: usize = 3;

/// Streams a verified range of a blob.
#[derive(Debug)]
pub struct BlobReader {
    store: BlobStore,
    tenant: TenantId,
    blob: Blob,
    pieces: PieceReader,
    /// The first piece is read ahead, so that a failure is known before the response starts.
    first: Option<Bytes>,
    repairs: usize,
}

impl BlobReader {
    /// The next piece, or `None` at the end. Fails if no intact replica can be read.
    pub async fn next(&mut self) -> Result<Option<Bytes>, BlobError> {
        match self.first.take() {
            None => self.read().await,
            first => Ok(first),
        }
    }

    async fn read(&mut self) -> Result<Option<Bytes>, BlobError> {
        loop {
            let error = match self.pieces.next().await {
                Ok(piece) => return Ok(piece),
                Err(error) => error,
            };
            self.repairs += 1;
            if self.repairs > REPAIRS_MAX || !self.store.should_replace(&error) {
                return Err(error.into());
            }
            let store = &self.store;
            let tenant = &self.tenant;
            let blob = &self.blob;
            if self.pieces.is_partial() && error.kind() == io::ErrorKind::InvalidData {
                // Reopening now would read the same bad source. The fetch tries the next one only after this one has arrived.
                store.fetch(tenant, blob).await?;
            }
            quarantine(&store.blobs, tenant, &blob.digest, self.pieces.file()).await;
            self.pieces = store.pieces(tenant, blob).await?.within(self.pieces.remaining());
            tracing::info!(%tenant, digest = %blob.digest, "an unreadable file was replaced with the copy of another node");
        }
    }
}

impl BlobStore {
    /// Reads the bytes `from..to` of a blob. A missing blob is fetched, and stays on this node.
    pub async fn read(&self, tenant: &TenantId, blob: &Blob, from: u64, to: u64) -> Result<BlobReader, BlobError> {
        let pieces = self.pieces(tenant, blob).await?.within((from, to));
        let store = self.clone();
        let tenant = tenant.clone();
        let mut reader = BlobReader { store, tenant, blob: *blob, pieces, first: None, repairs: 0 };
        reader.first = reader.read().await?;
        Ok(reader)
    }
}

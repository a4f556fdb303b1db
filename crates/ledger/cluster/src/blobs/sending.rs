//! Sends a replica to one member.
//!
//! Small blobs are sent from memory, hundreds at once. Others are streamed with the request `copy`, whose other side is `incoming_copy`.
//! Both share the member's [`SendWindow`].

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::pending;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::StatusCode;
use parking_lot::Mutex;
use plimsoll_cluster::net::endpoint::Endpoint;
use plimsoll_cluster::net::link::{FrameReader, Link, LinkError, streamed};
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_wire::blobs::{
    BlobCopy, BlobPart, CopyProgress, OfferedBlob, PARTS_MAX, decode_copy_progress, decode_kept_since,
    encode_blob_copy, encode_offered_blob,
};
use plimsoll_ledger_wire::http::v1::SMALL_FILE_BYTES_MAX;
use tokio::sync::mpsc::{self, Sender};
use tokio::time::timeout;

use super::piece_reader::{self, framed};
use super::receiving::PIECE_TIME_MAX;
use super::send_window::{InFlight, SendWindow};
use super::{BlobStore, Replication};

/// The most streamed replicas in flight from this node. Each holds an open file here, and a thread at its receiver.
pub(super) const STREAMED_MAX: usize = 32;

/// The most bytes of small replicas in flight from this node. A link of 1.2 Mbit/s carries them within the time limit of a piece.
pub(super) const SMALL_BYTES_MAX: usize = 4 << 20;

/// Each counts as at least this much. That makes 512 at most: half of the requests that a peer serves at once.
const SMALL_WEIGHT_MIN: u32 = 8 << 10;

const UNREADABLE: LinkError = LinkError::Unexpected("the file is no longer stored there");
const TIMEOUT: LinkError = LinkError::Timeout(PIECE_TIME_MAX);

/// The pieces of a copy that are not acknowledged yet, oldest first.
type Unacknowledged<'a> = Mutex<VecDeque<InFlight<'a>>>;

/// Describes a blob for its receiver. `parts` are the blobs from which it was joined, if any.
pub(super) fn copy_of(tenant: &TenantId, blob: &Blob, parts: &[Blob]) -> BlobCopy {
    let parts = if parts.len() <= PARTS_MAX { parts } else { &[] };
    BlobCopy {
        blob: OfferedBlob { tenant: tenant.clone(), digest: blob.digest, size: blob.size },
        parts: parts.iter().map(|part| BlobPart { digest: part.digest, size: part.size }).collect(),
    }
}

impl BlobStore {
    /// Returns the member's GC watermark once the blob is on its disk.
    pub(super) async fn send_replica(&self, node: NodeId, copy: &BlobCopy) -> Option<Sequence> {
        let warn = |error: &LinkError| {
            tracing::warn!(peer = %node, digest = %copy.blob.digest, %error, "a member did not store its copy of a file");
        };
        self.try_send_replica(self.cluster.as_ref()?, node, copy).await.inspect_err(warn).ok()
    }

    async fn try_send_replica(
        &self,
        cluster: &Replication,
        node: NodeId,
        copy: &BlobCopy,
    ) -> Result<Sequence, LinkError> {
        // A member that cannot be reached must not take a slot from the others.
        cluster.links.link(node).await?;
        let is_small = copy.parts.is_empty() && copy.blob.size <= SMALL_FILE_BYTES_MAX;
        let slot = if is_small {
            let bytes = u32::try_from(copy.blob.size).expect("the blob is small");
            cluster.small_replicas.acquire_many(bytes.max(SMALL_WEIGHT_MIN)).await
        } else {
            cluster.streamed_replicas.acquire().await
        };
        let _slot = slot.map_err(|_| LinkError::Ended)?;
        // The connection may have been replaced during that wait.
        let connection = cluster.links.link(node).await?;
        let window = cluster.links.window(node);
        let sent = if is_small {
            let in_flight = timeout(PIECE_TIME_MAX, window.reserve(copy.blob.size)).await.map_err(|_| TIMEOUT)?;
            let pieces = self.read_small(&copy.blob).await?;
            keep(&connection.link, &copy.blob, stream::iter(pieces)).await.inspect(|_| in_flight.acknowledge())
        } else {
            self.stream_copy(&connection.link, &window, copy).await
        };
        sent.inspect_err(|error| connection.on_error(error))
    }

    async fn read_small(&self, blob: &OfferedBlob) -> Result<Vec<Bytes>, LinkError> {
        let _turn = self.small_files.turn().await.map_err(|_| TIMEOUT)?;
        Ok(self.read_range(blob, (0, blob.size)).await?.collect().await)
    }

    /// The pieces end early if the file is damaged.
    async fn read_range(
        &self,
        OfferedBlob { tenant, digest, size }: &OfferedBlob,
        range: (u64, u64),
    ) -> Result<impl Stream<Item = Bytes> + Send + Unpin + use<>, LinkError> {
        let held = piece_reader::open(&self.blobs, tenant, digest, Some(*size)).await.ok().flatten();
        Ok(held.ok_or(UNREADABLE)?.within(range).into_stream(self.blobs.clone(), tenant.clone(), *digest))
    }

    async fn stream_copy(&self, link: &Link, window: &SendWindow, copy: &BlobCopy) -> Result<Sequence, LinkError> {
        let (sender, body) = streamed();
        let (want, wanted) = mpsc::channel(1);
        let unacknowledged = Unacknowledged::default();
        let following = async {
            let progress = timeout(PIECE_TIME_MAX, link.send(Endpoint::Copy, body)).await.map_err(|_| TIMEOUT)??;
            follow_progress(FrameReader::new(progress), copy.blob.size, &want, &unacknowledged).await
        };
        tokio::select! {
            biased;
            kept = following => kept,
            Err(error) = self.send_ranges(copy, wanted, sender, window, &unacknowledged) => Err(error),
        }
    }

    /// Sends a blob without parts whole, and otherwise the ranges that the member asks for.
    async fn send_ranges<'a>(
        &self,
        copy: &BlobCopy,
        mut wanted: mpsc::Receiver<(u64, u64)>,
        sender: Sender<Bytes>,
        window: &'a SendWindow,
        unacknowledged: &Unacknowledged<'a>,
    ) -> Result<Infallible, LinkError> {
        send_frame(&sender, encode_blob_copy(copy).into()).await;
        let mut next = if copy.parts.is_empty() { Some((0, copy.blob.size)) } else { wanted.recv().await };
        while let Some((mut at, end)) = next {
            let mut pieces = self.read_range(&copy.blob, (at, end)).await?;
            while at < end {
                let piece = pieces.next().await.ok_or(UNREADABLE)?;
                at += piece.len() as u64;
                let in_flight = window.reserve(piece.len() as u64).await;
                unacknowledged.lock().push_back(in_flight);
                for bytes in framed(piece) {
                    send_frame(&sender, bytes).await;
                }
            }
            next = wanted.recv().await;
        }
        Err(LinkError::Ended)
    }
}

/// Never returns if the member has closed the request. Its response then has the outcome: it may have had the blob already.
async fn send_frame(sender: &Sender<Bytes>, bytes: Bytes) {
    if sender.send(bytes).await.is_err() {
        pending::<()>().await;
    }
}

async fn follow_progress(
    mut frames: FrameReader,
    size: u64,
    want: &Sender<(u64, u64)>,
    unacknowledged: &Unacknowledged<'_>,
) -> Result<Sequence, LinkError> {
    loop {
        let frame = timeout(PIECE_TIME_MAX, frames.next()).await.map_err(|_| TIMEOUT)??;
        match decode_copy_progress(&frame.ok_or(LinkError::Ended)?)? {
            CopyProgress::Received => {
                let oldest = unacknowledged.lock().pop_front();
                oldest.ok_or(LinkError::Unexpected("an acknowledgement of a piece that was not sent"))?.acknowledge();
            }
            CopyProgress::Wanted { from, to } => {
                if from >= to || to > size || want.try_send((from, to)).is_err() {
                    return Err(LinkError::Unexpected("a request for a wrong range of a file"));
                }
            }
            CopyProgress::Joining => {}
            CopyProgress::Kept { since } => return Ok(Sequence::new(since)),
            CopyProgress::Failed => return Err(LinkError::Status(StatusCode::INSUFFICIENT_STORAGE)),
        }
    }
}

/// Sends a small blob with the request `keep`, which is answered only at its end.
async fn keep(
    link: &Link,
    blob: &OfferedBlob,
    pieces: impl Stream<Item = Bytes> + Send + Unpin,
) -> Result<Sequence, LinkError> {
    let frames = pieces.flat_map(|piece| stream::iter(framed(piece)));
    let answer = link.upload(Endpoint::Keep, encode_offered_blob(blob), PIECE_TIME_MAX, frames).await?;
    Ok(decode_kept_since(&answer)?)
}

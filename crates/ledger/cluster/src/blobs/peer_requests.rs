//! Handles the blob requests of other nodes.

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;

use futures_util::{StreamExt as _, stream};
use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_cluster::ledger::Members;
use plimsoll_cluster::net::link::{Body, FrameReader, LinkError, streamed, whole};
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_ledger_wire::blobs::{
    OfferedBlob, WantedBlob, decode_blob_copy, decode_offered_blob, decode_wanted_blob, encode_kept_since, piece_head,
};
use plimsoll_ledger_wire::http::v1::SMALL_FILE_BYTES_MAX;
use plimsoll_wire::peer::FrameError;

use super::blocking::{DiskTurns, blocking, on_disk};
use super::incoming_copy::IncomingCopy;
use super::piece_reader::{framed, open};
use super::receiving::{Receiving, confirm, next_piece, receive_frames};

/// The bytes of hashes in one frame.
const HASHES_AT_ONCE: usize = 64 << 10;

/// The response to a well-formed request.
type Reply = Result<Body, StatusCode>;

/// This node's files, as its peers see them.
#[derive(Default)]
pub(crate) struct OwnFiles {
    /// Set when the node starts to store files of packages.
    pub(crate) blobs: OnceLock<Blobs>,
    /// How many of the files that this node owns it lacked at its latest look. Only `replica_repair` changes it.
    pub(crate) missing: AtomicU64,
    /// For the small replicas that members send.
    small_files: DiskTurns,
}

/// Streams the local replica to a peer.
pub(crate) async fn send(members: &Members, files: &OwnFiles, question: &[u8]) -> Result<Reply, FrameError> {
    let WantedBlob { tenant, digest } = decode_wanted_blob(question)?;
    let Some(blobs) = files.blobs.get().cloned() else { return Ok(Err(StatusCode::NOT_FOUND)) };
    match on_disk(&blobs, &tenant, &digest, Blobs::held).await {
        Ok(Some(_)) => {}
        Ok(None) => return Ok(Err(StatusCode::NOT_FOUND)),
        Err(error) => return Ok(disk_failed(digest, &error, "cannot read a file of a package")),
    }
    let (sender, body) = streamed();
    let mut cut = members.watch_cut();
    tokio::spawn(async move {
        let sending = async {
            // If the piece hashes have to be rebuilt first, that continues after the peer has given up, and helps the next request.
            let Ok(Some(pieces)) = open(&blobs, &tenant, &digest, None).await else { return };
            let mut frames = pieces.into_stream(blobs, tenant, digest).flat_map(|piece| stream::iter(framed(piece)));
            while let Some(frame) = frames.next().await {
                if sender.send(frame).await.is_err() {
                    break;
                }
            }
        };
        tokio::select! {
            biased;
            _cut = cut.wait_for(|is_cut| *is_cut) => {}
            () = sending => {}
        }
    });
    Ok(Ok(body))
}

/// Sends the piece hashes of a blob, which stay on disk after its eviction to the bucket. The peer verifies them.
pub(crate) async fn hashes(files: &OwnFiles, question: &[u8]) -> Result<Reply, FrameError> {
    let WantedBlob { tenant, digest } = decode_wanted_blob(question)?;
    let Some(blobs) = files.blobs.get().cloned() else { return Ok(Err(StatusCode::NOT_FOUND)) };
    let hashes = match on_disk(&blobs, &tenant, &digest, Blobs::kept_hashes).await {
        Ok(Some(hashes)) => hashes,
        Ok(None) => return Ok(Err(StatusCode::NOT_FOUND)),
        Err(error) => return Ok(disk_failed(digest, &error, "cannot read the block hashes of a file")),
    };
    let framed = |bytes: &[u8]| [&piece_head(bytes.len()), bytes].concat();
    Ok(Ok(whole(hashes.chunks(HASHES_AT_ONCE).flat_map(framed).collect())))
}

/// Stores a replica that a peer streams, and answers with its progress.
pub(crate) async fn copy(files: &OwnFiles, body: Incoming) -> Result<Reply, FrameError> {
    let Some(blobs) = files.blobs.get().cloned() else { return Ok(Err(StatusCode::SERVICE_UNAVAILABLE)) };
    let mut pieces = FrameReader::new(body);
    let copy = decode_blob_copy(&first_frame(&mut pieces).await?)?;
    let (progress, body) = streamed();
    // The task ends with the connection, because it reports after each piece.
    tokio::spawn(IncomingCopy { blobs, pieces, progress }.run(copy));
    Ok(Ok(body))
}

/// Stores a replica that a peer sends, and answers once it is durable.
pub(crate) async fn store(files: &OwnFiles, body: Incoming) -> Result<Reply, FrameError> {
    let Some(blobs) = files.blobs.get() else { return Ok(Err(StatusCode::SERVICE_UNAVAILABLE)) };
    let mut pieces = FrameReader::new(body);
    let offered = decode_offered_blob(&first_frame(&mut pieces).await?)?;
    let stored = if offered.size <= SMALL_FILE_BYTES_MAX {
        store_small(blobs, &files.small_files, &offered, pieces).await
    } else {
        store_large(blobs, &offered, pieces).await
    };
    Ok(match stored {
        Ok(Some(kept_since)) => Ok(whole(encode_kept_since(kept_since))),
        Ok(None) => Err(StatusCode::SERVICE_UNAVAILABLE),
        Err(error) => {
            tracing::warn!(digest = %offered.digest, %error, "cannot store a file that a member sent");
            Err(StatusCode::INSUFFICIENT_STORAGE)
        }
    })
}

async fn first_frame(frames: &mut FrameReader) -> Result<Vec<u8>, FrameError> {
    match frames.next().await {
        Ok(Some(first)) => Ok(first),
        Err(LinkError::Frame(error)) => Err(error),
        Ok(None) | Err(_) => Err(FrameError::CutShort),
    }
}

/// Reads the whole blob before it takes a turn at the disk, so that a silent peer holds up no other.
async fn store_small(
    blobs: &Blobs,
    turns: &DiskTurns,
    offered: &OfferedBlob,
    mut pieces: FrameReader,
) -> io::Result<Option<Sequence>> {
    let size = offered.size;
    let mut content = Vec::new();
    while let Some(piece) = next_piece(&mut pieces, size - content.len() as u64).await.map_err(io::Error::other)? {
        content.extend_from_slice(&piece);
    }
    let _turn = turns.turn().await?;
    on_disk(blobs, &offered.tenant, &offered.digest, move |blobs, tenant, digest| {
        if let Some(kept_since) = blobs.confirm(tenant, digest, size)? {
            return Ok(Some(kept_since));
        }
        let mut file = blobs.begin_replica(tenant)?;
        file.write(&content)?;
        file.finish_replica(digest)?;
        blobs.confirm(tenant, digest, size)
    })
    .await
}

/// Only members that do not know `copy` send a large blob in this way.
async fn store_large(blobs: &Blobs, offered: &OfferedBlob, mut pieces: FrameReader) -> io::Result<Option<Sequence>> {
    if let Some(kept_since) = confirm(blobs, offered).await? {
        return Ok(Some(kept_since));
    }
    let file = Receiving::begin_replica(blobs.clone(), offered.tenant.clone());
    let file = receive_frames(&mut pieces, file, offered.size).await.map_err(io::Error::other)?;
    file.finish_replica(&offered.digest).await?;
    confirm(blobs, offered).await
}

/// Answers whether a replica is here, and if so pins it against eviction for a while.
pub(crate) async fn has(members: &Members, files: &OwnFiles, question: &[u8]) -> Result<Reply, FrameError> {
    let OfferedBlob { tenant, digest, size } = decode_offered_blob(question)?;
    let Some(blobs) = files.blobs.get().cloned() else { return Ok(Err(StatusCode::SERVICE_UNAVAILABLE)) };
    let is_here = blocking(move || blobs.promise(&tenant, &digest, size)).await;
    // Checked last, so that a handover which begins later finds the replica.
    let keeps_files = members.keeps_files();
    Ok(match is_here {
        Ok(true) if keeps_files => Ok(whole(Vec::new())),
        Ok(true) => Err(StatusCode::GONE),
        Ok(false) if keeps_files => Err(StatusCode::NOT_FOUND),
        Ok(false) => Err(StatusCode::SERVICE_UNAVAILABLE),
        Err(error) => disk_failed(digest, &error, "cannot check whether a file is stored here"),
    })
}

fn disk_failed(digest: Digest, error: &io::Error, message: &str) -> Reply {
    tracing::error!(%digest, %error, "{message}");
    Err(StatusCode::SERVICE_UNAVAILABLE)
}

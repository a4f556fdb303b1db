//! Handles the blob requests of other nodes.

use std::sync::Arc;

use futures_util::StreamExt as _;
use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_domain::ledger::Digest;
use plimsoll_store::blobs::Blobs;
use plimsoll_wire::peer::FrameError;
use plimsoll_wire::peer::blobs::{
    OfferedBlob, WantedBlob, decode_offered_blob, decode_wanted_blob, encode_kept_since, piece_head,
};

use super::blocking::{blocking, on_disk};
use super::piece_reader::open;
use super::receiving::{Receiving, receive_frames};
use crate::context::Context;
use crate::net::link::{Body, FrameReader, LinkError, streamed, whole};

/// The bytes of hashes in one frame.
const HASHES_AT_ONCE: usize = 64 << 10;

/// The response to a well-formed request.
type Reply = Result<Body, StatusCode>;

/// Streams the local replica to a peer.
pub(crate) async fn send(context: &Context, question: &[u8]) -> Result<Reply, FrameError> {
    let WantedBlob { tenant, digest } = decode_wanted_blob(question)?;
    let Some(blobs) = context.blobs.get().cloned() else { return Ok(Err(StatusCode::NOT_FOUND)) };
    match on_disk(&blobs, &tenant, &digest, Blobs::held).await {
        Ok(Some(_)) => {}
        Ok(None) => return Ok(Err(StatusCode::NOT_FOUND)),
        Err(error) => return Ok(disk_failed(digest, &error, "cannot read a file of a package")),
    }
    let (mut sender, body) = streamed();
    let mut cut = context.cut.subscribe();
    tokio::spawn(async move {
        let sending = async {
            // If the piece hashes have to be rebuilt first, that continues after the peer has given up, and helps the next request.
            let Ok(Some(pieces)) = open(&blobs, &tenant, &digest, None).await else { return };
            let mut frames = pieces.frames(blobs, tenant, digest);
            while let Some(frame) = frames.next().await {
                if sender.send_data(frame).await.is_err() {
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
pub(crate) async fn hashes(context: &Context, question: &[u8]) -> Result<Reply, FrameError> {
    let WantedBlob { tenant, digest } = decode_wanted_blob(question)?;
    let Some(blobs) = context.blobs.get().cloned() else { return Ok(Err(StatusCode::NOT_FOUND)) };
    let hashes = match on_disk(&blobs, &tenant, &digest, Blobs::kept_hashes).await {
        Ok(Some(hashes)) => hashes,
        Ok(None) => return Ok(Err(StatusCode::NOT_FOUND)),
        Err(error) => return Ok(disk_failed(digest, &error, "cannot read the block hashes of a file")),
    };
    let framed = |bytes: &[u8]| [&piece_head(bytes.len()), bytes].concat();
    Ok(Ok(whole(hashes.chunks(HASHES_AT_ONCE).flat_map(framed).collect())))
}

/// Stores a replica that a peer sends, and answers once it is durable.
pub(crate) async fn store(context: Arc<Context>, body: Incoming) -> Result<Reply, FrameError> {
    let Some(blobs) = context.blobs.get().cloned() else { return Ok(Err(StatusCode::SERVICE_UNAVAILABLE)) };
    let mut pieces = FrameReader::new(body);
    let first = match pieces.next().await {
        Ok(Some(first)) => first,
        Ok(None) => return Ok(Err(StatusCode::BAD_REQUEST)),
        Err(LinkError::Frame(error)) => return Err(error),
        // The first frame timed out, perhaps because of a slow disk. The peer retries.
        Err(_) => return Ok(Err(StatusCode::REQUEST_TIMEOUT)),
    };
    let offered = decode_offered_blob(&first)?;
    if let Some(answer) = acknowledge(&blobs, &offered).await {
        return Ok(answer);
    }
    let receiving = Receiving::begin(blobs.clone(), offered.tenant.clone());
    let Ok(receiving) = receive_frames(&mut pieces, receiving, offered.size).await else {
        return Ok(Err(StatusCode::INSUFFICIENT_STORAGE));
    };
    match receiving.finish_as(&offered.digest).await {
        Ok(_) => Ok(acknowledge(&blobs, &offered).await.unwrap_or(Err(StatusCode::SERVICE_UNAVAILABLE))),
        Err(error) => {
            tracing::warn!(digest = %offered.digest, %error, "cannot store a file that a member sent");
            Ok(Err(StatusCode::INSUFFICIENT_STORAGE))
        }
    }
}

/// Answers whether a replica is here, and if so pins it against eviction for a while.
pub(crate) async fn has(context: &Context, question: &[u8]) -> Result<Reply, FrameError> {
    let OfferedBlob { tenant, digest, size } = decode_offered_blob(question)?;
    let Some(blobs) = context.blobs.get().cloned() else { return Ok(Err(StatusCode::SERVICE_UNAVAILABLE)) };
    Ok(match blocking(move || blobs.promise(&tenant, &digest, size)).await {
        Ok(true) => Ok(whole(Vec::new())),
        Ok(false) => Err(StatusCode::NOT_FOUND),
        Err(error) => disk_failed(digest, &error, "cannot check whether a file is stored here"),
    })
}

/// The acknowledgement of a replica, with this node's GC watermark. `None` if the blob is not here.
async fn acknowledge(blobs: &Blobs, offered: &OfferedBlob) -> Option<Reply> {
    let blobs = blobs.clone();
    let OfferedBlob { tenant, digest, size } = offered.clone();
    match blocking(move || blobs.confirm(&tenant, &digest, size)).await {
        Ok(kept_since) => kept_since.map(|kept_since| Ok(whole(encode_kept_since(kept_since)))),
        Err(error) => Some(disk_failed(digest, &error, "cannot check whether a file is stored here")),
    }
}

fn disk_failed(digest: Digest, error: &std::io::Error, message: &str) -> Reply {
    tracing::error!(%digest, %error, "{message}");
    Err(StatusCode::SERVICE_UNAVAILABLE)
}

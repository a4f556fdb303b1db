//! The frames that transfer blobs between nodes.
//!
//! - `blob`: [`WantedBlob`]; the bytes come back, in pieces.
//! - `hashes`: [`WantedBlob`]; the BLAKE3 hashes of its pieces of 256 KiB come back, 32 bytes each, in frames of bytes alone. Nodes of protocol 6
//!   do not know it.
//! - `has`: [`OfferedBlob`]; whether they are there.
//! - `keep`: [`OfferedBlob`], and then the bytes, in pieces. It is answered once they are on the disk there, by the event up to which that
//!   node had removed dropped bytes before.
//! - `copy`: [`BlobCopy`], and then pieces. The answer is a stream of [`CopyProgress`].
//!
//! A piece is a frame of bytes alone.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Sequence;
use plimsoll_wire::compact;
use plimsoll_wire::peer::{FRAME_BYTES_MAX, FrameError, decode, encode};
use serde::{Deserialize, Serialize};

/// From this version of the protocol on nodes speak of blobs.
const SCHEMA: u8 = 6;

/// Bytes that a node asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WantedBlob {
    #[serde(with = "compact")]
    pub tenant: TenantId,
    #[serde(with = "compact")]
    pub digest: Digest,
}

/// Bytes that a node is to keep.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferedBlob {
    #[serde(with = "compact")]
    pub tenant: TenantId,
    #[serde(with = "compact")]
    pub digest: Digest,
    /// In bytes.
    pub size: u64,
}

/// The schema of the frames of `copy`.
const COPY_SCHEMA: u8 = 20;

/// The most parts of a [`BlobCopy`], which has to fit into a frame. With parts of the usual size, that is a file of a terabyte.
pub const PARTS_MAX: usize = 65_536;

/// A blob that a node is to keep. Without `parts`, all its bytes follow. Otherwise only those follow that the node asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobCopy {
    pub blob: OfferedBlob,
    /// The blobs from which it was joined, in order.
    pub parts: Vec<BlobPart>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobPart {
    #[serde(with = "compact")]
    pub digest: Digest,
    /// In bytes.
    pub size: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyProgress {
    /// One more piece has arrived.
    Received,
    /// The node has read one more piece from its own replica of a part.
    Joining,
    /// The node lacks the bytes `from..to`.
    Wanted { from: u64, to: u64 },
    /// The blob is on the disk. `since` is the same event as in the answer to `keep`.
    Kept { since: u64 },
    /// The log of the node has the cause.
    Failed,
}

pub fn encode_blob_copy(copy: &BlobCopy) -> Vec<u8> {
    encode(COPY_SCHEMA, copy)
}

pub fn decode_blob_copy(frame: &[u8]) -> Result<BlobCopy, FrameError> {
    let copy: BlobCopy = decode(COPY_SCHEMA, frame)?;
    let sum = copy.parts.iter().try_fold(0_u64, |sum, part| sum.checked_add(part.size));
    if !copy.parts.is_empty() && sum != Some(copy.blob.size) {
        return Err(FrameError::Field { field: "parts", rule: "must add up to the size of the blob".to_owned() });
    }
    Ok(copy)
}

pub fn encode_copy_progress(progress: CopyProgress) -> Vec<u8> {
    encode(COPY_SCHEMA, &progress)
}

pub fn decode_copy_progress(frame: &[u8]) -> Result<CopyProgress, FrameError> {
    decode(COPY_SCHEMA, frame)
}

pub fn encode_wanted_blob(wanted: &WantedBlob) -> Vec<u8> {
    encode(SCHEMA, wanted)
}

pub fn decode_wanted_blob(frame: &[u8]) -> Result<WantedBlob, FrameError> {
    decode(SCHEMA, frame)
}

pub fn encode_offered_blob(offered: &OfferedBlob) -> Vec<u8> {
    encode(SCHEMA, offered)
}

pub fn decode_offered_blob(frame: &[u8]) -> Result<OfferedBlob, FrameError> {
    decode(SCHEMA, frame)
}

/// Writes the answer of a node that stores a blob.
pub fn encode_kept_since(kept_since: Sequence) -> Vec<u8> {
    encode(SCHEMA, &kept_since.number())
}

/// Reads the answer of a node that stores a blob.
pub fn decode_kept_since(frame: &[u8]) -> Result<Sequence, FrameError> {
    decode(SCHEMA, frame).map(Sequence::new)
}

/// The header of a piece: its bytes follow.
///
/// # Panics
/// If the piece is too long for a frame.
pub fn piece_head(bytes: usize) -> [u8; 4] {
    assert!(bytes <= FRAME_BYTES_MAX, "a piece of {bytes} bytes");
    u32::try_from(bytes).expect("a frame is far below 4 GiB").to_be_bytes()
}

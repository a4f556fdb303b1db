//! Uploads: bytes that come in parts, at any node, and become a file once all are there.
//!
//! Each part is a replicated blob, and the ledger records its offset. A part that does not start at the end of the upload is refused. So
//! the parts have one order, regardless of which nodes receive them, and an acknowledged offset is never lost.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::digester::Digester;
use plimsoll_domain::timestamp::UnixNanos;

use super::file::Blob;
use super::names::{FileId, UploadId};
use crate::numbers::Sequence;

/// An upload, as it is after an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    pub id: UploadId,
    /// How many bytes there will be, where the client has said so.
    pub length: Option<u64>,
    /// The number of bytes received.
    pub offset: u64,
    /// How many of its parts are kept.
    pub parts: u64,
    /// The expiry time, unless a part arrives first.
    pub expires_at: UnixNanos,
    /// When it has ended: then its parts are of no more use.
    pub ended_at: Option<UnixNanos>,
    /// The file that it has become.
    pub file: Option<FileId>,
    /// The latest event that changed it.
    pub changed_by: Sequence,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UploadCommand {
    Begin {
        /// A new, unused id.
        id: UploadId,
        /// How many bytes there will be, if that is known.
        length: Option<u64>,
        /// The expiry time, unless a part arrives first.
        expires_at: UnixNanos,
    },
    /// Adds the next bytes, which are on disks.
    AddPart {
        upload: UploadId,
        /// The offset of the part.
        offset: u64,
        blob: Blob,
        expires_at: UnixNanos,
        /// As that of a file: see [`super::Command::AddFile`].
        kept_since: Sequence,
    },
    End {
        upload: UploadId,
        /// The resulting file, or `None` if the upload is aborted.
        file: Option<FileId>,
        /// Until this time, a retry still finds the upload.
        expires_at: UnixNanos,
    },
    DropParts {
        upload: UploadId,
        /// The offsets of the parts; at most [`super::DROPPED_AT_ONCE`].
        parts: Vec<u64>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UploadEvent {
    Begun {
        id: UploadId,
        /// How many bytes there will be, if that is known.
        length: Option<u64>,
        /// The expiry time, unless a part arrives first.
        expires_at: UnixNanos,
    },
    /// It has more bytes.
    Continued {
        upload: UploadId,
        /// The offset of the part.
        offset: u64,
        blob: Blob,
        expires_at: UnixNanos,
    },
    Ended {
        upload: UploadId,
        /// The resulting file, or `None` if the upload was aborted.
        file: Option<FileId>,
        /// Until this time, a retry still finds the upload.
        expires_at: UnixNanos,
    },
    /// Parts were dropped. The upload itself is removed if it has none left and has expired.
    PartsDropped {
        upload: UploadId,
        /// The offsets of the parts.
        parts: Vec<u64>,
        /// The blobs that have lost their last reference.
        bytes: Vec<Digest>,
    },
}

impl Upload {
    /// Whether the upload accepts more parts.
    pub fn is_open(&self, now: UnixNanos) -> bool {
        self.ended_at.is_none() && self.expires_at > now
    }

    /// Its time in the index of due uploads: see [`Self::is_due`].
    pub fn due_at(&self) -> UnixNanos {
        self.ended_at.filter(|_| self.parts > 0).unwrap_or(self.expires_at)
    }

    /// Whether cleanup is due: of the parts once the upload has ended, and of the upload once it has expired. Until then a retry finds it.
    pub fn is_due(&self, now: UnixNanos) -> bool {
        // The time of its end may be ahead of all clocks.
        (self.ended_at.is_some() && self.parts > 0) || self.expires_at <= now
    }
}

impl UploadCommand {
    /// The number of parts that the command drops.
    pub(super) const fn dropped(&self) -> usize {
        match self {
            Self::DropParts { parts, .. } => parts.len(),
            _ => 0,
        }
    }

    pub(super) fn add_to(&self, digester: &mut Digester) {
        match self {
            Self::Begin { id: _, length, expires_at: _ } => {
                digester.text("begin upload");
                digester.number(length.map_or(0, |length| length.saturating_add(1)));
            }
            Self::AddPart { upload, offset, blob, expires_at: _, kept_since: _ } => {
                digester.text("add part");
                digester.number(upload.number());
                digester.number(*offset);
                digester.text(&blob.digest.to_string());
            }
            Self::End { upload, file, expires_at: _ } => {
                digester.text("end upload");
                digester.number(upload.number());
                digester.text(&file.map(|file| file.to_string()).unwrap_or_default());
            }
            Self::DropParts { upload, parts } => {
                digester.text("drop parts");
                digester.number(upload.number());
                parts.iter().for_each(|offset| digester.number(*offset));
            }
        }
    }
}

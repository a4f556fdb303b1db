//! The files of packages, and the bytes that they name.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::hash_newtype;
use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use super::names::{FileId, MediaType, PackageId};
use super::relative_path::{ComparedPath, RelativePath};
use crate::numbers::Sequence;

hash_newtype! {
    /// A SHA-256 hash. Its text is 64 hex digits.
    Sha256, "", NotASha256
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be 64 lower-case hex digits")]
pub struct NotASha256;

/// Bytes that are kept outside the ledger. Their BLAKE3 hash names them within their tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Blob {
    pub digest: Digest,
    /// Their other hash.
    pub sha256: Sha256,
    /// In bytes.
    pub size: u64,
}

/// A file of a package. It never changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct File {
    pub package: PackageId,
    /// The path within the package.
    pub path: RelativePath,
    /// The path in the form in which paths are compared.
    pub compared_path: ComparedPath,
    pub media_type: MediaType,
    pub is_executable: bool,
    pub blob: Blob,
    /// The event that added the file.
    pub ingested_by: Sequence,
    pub ingested_at: UnixNanos,
}

impl File {
    pub const fn id(&self) -> FileId {
        FileId { package: self.package, event: self.ingested_by }
    }
}

//! Packages: sets of files with a manifest. The rules are in `plimsoll_ledger_domain::packages`, and `plimsoll_ledger_cluster::blobs` has the
//! bytes.

pub mod bucket;
pub mod errors;
mod expiry;
mod file_quota;
pub(crate) mod manifest;
mod options;
pub(crate) mod package_index;
pub mod routes;
pub mod settings;
pub mod state;
mod upload_joins;
mod upload_leases;

pub use options::{PackageOptions, RetentionClasses};
use plimsoll_ledger_cluster::blobs::BlobError;
use plimsoll_ledger_cluster::blobs::reader::BlobReader;

/// The remaining bytes of a reader. The caller knows that they fit into memory.
pub async fn read_to_end(mut reader: BlobReader) -> Result<Vec<u8>, BlobError> {
    let mut bytes = Vec::new();
    while let Some(piece) = reader.next().await? {
        bytes.extend_from_slice(&piece);
    }
    Ok(bytes)
}

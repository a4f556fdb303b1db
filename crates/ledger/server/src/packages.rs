//! Packages: sets of files with a manifest. The rules are in `plimsoll_domain::ledger::packages`, and `plimsoll_cluster::blobs` has the
//! bytes.

pub(crate) mod bucket;
pub(crate) mod errors;
mod expiry;
mod file_quota;
pub(crate) mod manifest;
mod options;
pub(crate) mod package_index;
pub(crate) mod routes;
pub(crate) mod settings;
pub(crate) mod state;
mod upload_joins;
mod upload_leases;

pub use options::{PackageOptions, RetentionClasses};
use plimsoll_cluster::blobs::BlobError;
use plimsoll_cluster::blobs::reader::BlobReader;

/// The remaining bytes of a reader. The caller knows that they fit into memory.
pub(crate) async fn read_to_end(mut reader: BlobReader) -> Result<Vec<u8>, BlobError> {
    let mut bytes = Vec::new();
    while let Some(piece) = reader.next().await? {
        bytes.extend_from_slice(&piece);
    }
    Ok(bytes)
}

//! The problem documents for errors of the storage of files.

use std::io;
use std::time::Duration;

use plimsoll_ledger_cluster::blobs::BlobError;
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;

pub fn blob_error(error: BlobError) -> ApiError {
    let detail = error.to_string();
    match error {
        BlobError::Disk(error) if error.kind() == io::ErrorKind::StorageFull => {
            ApiError::new(Kind::DiskFull, error.to_string())
        }
        BlobError::Disk(error) => {
            tracing::error!(%error, "cannot read or write a file of a package");
            ApiError::new(Kind::StorageFailed, detail).retry_after(Duration::from_secs(30))
        }
        BlobError::Gone => ApiError::new(Kind::BytesNotHere, detail),
        BlobError::NoCopy => ApiError::new(Kind::NoMajority, detail).retry_after(Duration::from_secs(1)),
        BlobError::Bucket(error) => {
            tracing::error!(%error, "cannot read or write a file in the bucket");
            // The storage's error may have details that only the operator should see.
            ApiError::new(Kind::StorageFailed, "the bucket cannot be used now").retry_after(Duration::from_secs(5))
        }
        BlobError::Unreachable => ApiError::new(Kind::StorageFailed, detail).retry_after(Duration::from_secs(5)),
    }
}

//! Steps that all uploads share: check the quota, store the bytes, and commit them to the ledger.

use std::io;
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_ledger_cluster::blobs::Receiving;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::packages::{Blob, Command};
use plimsoll_ledger_domain::{CommandId, Refusal, Sequence};
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;
use tokio::time::sleep;

use crate::ledger::errors::{refusal_error, submit_error};
use crate::ledger::requests::{Writing, ledger_of};
use crate::packages::errors::blob_error;
use crate::packages::file_quota::Reservation;
use crate::packages::state::Packages;

/// How long a client may send nothing of its bytes.
pub(super) const PIECE_TIME_MAX: Duration = Duration::from_secs(30);

/// The attempts, and the pause between them, to commit bytes while others are garbage collected.
const KEEPING_TRIES: usize = 10;
const KEEPING_PAUSE: Duration = Duration::from_millis(200);

pub(super) fn slow_body() -> ApiError {
    let detail = format!("nothing of the body has arrived for {} seconds", PIECE_TIME_MAX.as_secs());
    ApiError::new(Kind::SlowBody, detail)
}

/// Submits a command that refers to bytes stored as of `kept_since`. If bytes were dropped after that event, checks that these still exist,
/// and retries.
pub(super) async fn commit_blob(
    packages: &Packages,
    writing: &Writing,
    (id, blob, mut kept_since): (CommandId, &Blob, Sequence),
    command: impl Fn(Sequence) -> Command,
) -> Result<Sequence, ApiError> {
    for _ in 0..KEEPING_TRIES {
        match writing.submit_as(id.clone(), command(kept_since)).await {
            Err(SubmitError::Refused(Refusal::BytesDropped)) => {}
            outcome => return outcome.map_err(submit_error),
        }
        // A node that keeps them has not heard of it yet.
        sleep(KEEPING_PAUSE).await;
        kept_since = packages.blob_store()?.replicate(&writing.tenant, blob).await.map_err(blob_error)?;
    }
    Err(refusal_error(Refusal::BytesDropped))
}

/// Refuses bytes for which the tenant has no room.
pub(super) fn check_quota(packages: &Packages, reserved: &Reservation) -> Result<(), ApiError> {
    let bytes_max = packages.options.tenant_bytes_max;
    if bytes_max == 0 || reserved.fits(ledger_of(&packages.app)?.ledger(), bytes_max)? {
        return Ok(());
    }
    let detail = format!("the tenant may store {bytes_max} bytes of files, and this one exceeds the quota");
    Err(ApiError::new(Kind::QuotaExceeded, detail))
}

/// Stores bytes that have come whole, which have to have a digest if one is given.
pub(super) async fn store(
    reserved: Reservation,
    receiving: Receiving,
    digest: Option<&Digest>,
) -> io::Result<(Blob, Reservation)> {
    reserved.mark_stored();
    let stored = match digest {
        Some(digest) => receiving.finish_as(digest).await,
        None => receiving.finish().await,
    };
    match stored {
        Ok(blob) => {
            reserved.set_digest(blob.digest);
            Ok((blob, reserved))
        }
        Err(error) => {
            reserved.end();
            Err(error)
        }
    }
}

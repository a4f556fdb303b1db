//! Keeps disk I/O off the threads of the async runtime.

use std::io;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::Digest;
use plimsoll_store::blobs::Blobs;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::spawn_blocking;

/// Whether the runtime is single-threaded, as in a simulation. I/O then runs inline, because another thread would not be deterministic.
pub(super) fn is_one_thread() -> bool {
    Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if is_one_thread() {
        return work();
    }
    spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Runs a method of [`Blobs`] for one blob on a blocking thread.
pub(super) async fn on_disk<T: Send + 'static>(
    blobs: &Blobs,
    tenant: &TenantId,
    digest: &Digest,
    work: impl FnOnce(&Blobs, &TenantId, &Digest) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let (blobs, tenant, digest) = (blobs.clone(), tenant.clone(), *digest);
    blocking(move || work(&blobs, &tenant, &digest)).await
}

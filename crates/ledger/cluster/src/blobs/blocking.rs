//! Keeps disk I/O off the threads of the async runtime, and limits the wait for a disk that hangs.

use std::io;
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_storage::blobs::Blobs;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// A disk hangs if it takes longer for one step with one file. A large file is read and synced in many steps.
pub(super) const STEP_TIME_MAX: Duration = Duration::from_secs(30);

/// Lets a few of many small files use the disk at a time. Each takes a thread and a file descriptor meanwhile.
pub(crate) struct DiskTurns(Semaphore);

impl Default for DiskTurns {
    fn default() -> Self {
        Self(Semaphore::new(Self::AT_ONCE))
    }
}

impl DiskTurns {
    const AT_ONCE: usize = 32;

    pub(super) async fn turn(&self) -> io::Result<SemaphorePermit<'_>> {
        in_time(async { self.0.acquire().await.map_err(io::Error::other) }).await
    }
}

/// Whether the runtime is single-threaded, as in a simulation. I/O then runs inline, because another thread would not be deterministic.
pub(super) fn is_one_thread() -> bool {
    Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread
}

pub(super) fn disk_hangs() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "it does not respond")
}

/// Waits for one step of the disk. After a timeout the step may still take effect.
pub(super) async fn in_time<T>(step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(STEP_TIME_MAX, step).await.unwrap_or_else(|_| Err(disk_hangs()))
}

/// Runs one step with one file on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    in_time(without_deadline(work)).await
}

/// The same for background work on many files, which takes as long as it takes.
pub(super) async fn without_deadline<T: Send + 'static>(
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
    let blobs = blobs.clone();
    let tenant = tenant.clone();
    let digest = *digest;
    blocking(move || work(&blobs, &tenant, &digest)).await
}

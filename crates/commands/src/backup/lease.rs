//! Keeps two backups to one bucket apart. A folder or a file has a lock of the system instead.
//!
//! Not every server has conditional writes. So a run writes a lease of its own, and goes on only if a listing shows no other. It renews
//! the lease as a heartbeat, so that of a killed run expires. Only the bucket's clock is read.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use tokio::time::{Instant, sleep};

use super::storage::Storage;

const LEASES: &str = "leases";

const HEARTBEAT: Duration = Duration::from_secs(5);

/// The lease's time to live, in seconds.
const EXPIRY_S: u8 = 30;

/// The right to change the backups in a bucket.
pub(super) struct Lease<'a> {
    storage: &'a Storage,
    name: String,
}

impl<'a> Lease<'a> {
    /// Waits for as long as the lease of a killed run would last. `None` if another run still has the bucket then.
    pub(super) async fn take(storage: &'a Storage) -> Result<Option<Self>> {
        let random = || RandomState::new().hash_one(0);
        let lease = Self { storage, name: format!("{:016x}", random()) };
        let until = Instant::now() + Duration::from_secs(EXPIRY_S.into()) + HEARTBEAT;
        loop {
            let begun = Instant::now();
            if lease.is_alone().await? {
                return Ok(Some(lease));
            }
            lease.release().await;
            if Instant::now() > until {
                return Ok(None);
            }
            // Two runs that have seen each other must not meet again, also if the bucket is so slow that each look takes seconds.
            let step = Duration::from_millis(50).max(begun.elapsed() / 2);
            sleep(step * u32::try_from(4 + random() % 20)?).await;
        }
    }

    /// Renews the lease until the future is dropped. [`Lease::confirm`] notices if that has failed for too long.
    pub(super) async fn keep(&self) {
        loop {
            sleep(HEARTBEAT).await;
            let _ = self.renew().await;
        }
    }

    /// To be called before anything is deleted. A run that waits for its turn has a lease for a moment, which does not count.
    pub(super) async fn confirm(&self) -> Result<()> {
        let until = Instant::now() + HEARTBEAT;
        while !self.is_alone().await? {
            ensure!(Instant::now() < until, "another backup has begun meanwhile");
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }

    /// If that fails, the lease expires.
    pub(super) async fn release(&self) {
        let _ = self.storage.delete(&format!("{LEASES}/{}", self.name)).await;
    }

    async fn renew(&self) -> Result<()> {
        self.storage.put(&format!("{LEASES}/{}", self.name), Bytes::from_static(b"a backup is running\n")).await
    }

    /// Renews the lease, removes those that have expired, and returns whether no other is left.
    async fn is_alone(&self) -> Result<bool> {
        self.renew().await?;
        let leases = self.storage.list(LEASES).await?;
        let own = leases.iter().find(|lease| lease.name == self.name);
        let now = own.context("the bucket does not list an object that was just written")?.written_at;
        for other in leases.iter().filter(|lease| lease.name != self.name) {
            if now - other.written_at <= i64::from(EXPIRY_S) {
                return Ok(false);
            }
            // An expired lease is in no one's way, even if it cannot be deleted.
            let _ = self.storage.delete(&format!("{LEASES}/{}", other.name)).await;
        }
        Ok(true)
    }
}

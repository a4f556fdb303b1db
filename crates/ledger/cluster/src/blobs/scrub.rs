//! The scrub: verifies each local replica once a month to find silent corruption, and repairs it from another replica. The same pass
//! deletes strays, the blobs that no file refers to.

use std::io;
use std::time::Duration;

use plimsoll_domain::clock_history::{ClockHistory, REMEMBERED_FOR};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::Blob;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_ledger_storage::blobs::holding::Due;
use thiserror::Error;
use tokio::time::{Instant, sleep, timeout_at};

use super::BlobStore;
use super::blocking::{blocking, on_disk, without_deadline};
use super::garbage_collection::{hours_before, strays_before};
use super::piece_reader::{check_whole, quarantine};
use crate::consensus::Consensus;

const SCRUB_AFTER_DAYS: u64 = 30;

/// The grace period of a stray, whose file was refused or whose client went away. An upload refers to its blob within an hour after that is
/// complete.
const DISK_GRACE_HOURS: u64 = 2;

const FIRST_PASS_AFTER: Duration = Duration::from_secs(10);
const PASS_INTERVAL: Duration = Duration::from_secs(3_600);

/// The page size for listing the blobs that are due.
const FILES_AT_ONCE: usize = 1_000;

/// Files up to this length are checked without a permit, so they do not wait for large ones.
const SMALL_BYTES: u64 = 1 << 20;

/// Throttles the scrub to about 16 MiB per second.
const PAUSE_PER_KIB: Duration = Duration::from_micros(60);

#[derive(Debug, Error)]
enum ScrubError {
    #[error(transparent)]
    Disk(#[from] io::Error),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl BlobStore {
    /// Runs the scrub until the node stops.
    pub async fn scrub(self, consensus: Consensus) {
        // The requests from before the start have ended, so their files are old enough.
        let began = Instant::now();
        let started = consensus.now();
        let mut history = ClockHistory::default();
        let mut pause = FIRST_PASS_AFTER;
        loop {
            sleep(pause).await;
            pause = PASS_INTERVAL;
            history.record(began.elapsed(), consensus.now());
            if let Err(error) = self.scrub_due(&consensus, history.past_for(REMEMBERED_FOR).unwrap_or(started)).await {
                tracing::warn!(%error, "cannot check the files of packages for damage");
            }
        }
    }

    async fn scrub_due(&self, consensus: &Consensus, surely_old: UnixNanos) -> Result<(), ScrubError> {
        if self.cluster.as_ref().is_some_and(|cluster| cluster.members.fence().is_some()) {
            // The clock of a fenced node may be wrong, and make every blob look old.
            return Ok(());
        }
        let is_current = consensus.catch_up_with_latest().await.is_ok();
        let mut previous = Vec::new();
        loop {
            let blobs = self.blobs.clone();
            let now = consensus.now();
            // A lagging replica of the ledger does not know all references.
            let strays_before = match is_current {
                true => strays_before(consensus.ledger(), DISK_GRACE_HOURS, now)?.min(surely_old),
                false => UnixNanos::new(0),
            };
            let wanted = Due { checked_before: hours_before(SCRUB_AFTER_DAYS * 24, now), strays_before };
            let due = without_deadline(move || blobs.due(wanted, FILES_AT_ONCE)).await?;
            for (tenant, digest) in &due {
                match consensus.ledger().blob(tenant, digest)? {
                    Some(blob) => drop(self.verify_and_repair(tenant, &blob, PAUSE_PER_KIB).await),
                    // The ledger may have been recovered meanwhile, and then this node is fetching its events again.
                    None if consensus.catch_up_with_latest().await.is_err() => return Ok(()),
                    None => {
                        let blobs = self.blobs.clone();
                        let of = tenant.clone();
                        let digest = *digest;
                        let is_gone = blocking(move || blobs.remove_stray(&of, &digest, wanted.strays_before)).await?;
                        tracing::debug!(%tenant, %digest, is_gone, "found a stored file that no package refers to");
                    }
                }
            }
            // Blobs that remain due are listed again, so stop when there is no progress.
            if due.len() < FILES_AT_ONCE || due == previous {
                return Ok(());
            }
            previous = due;
        }
    }

    /// Whether a client can skip uploading a blob. This verifies the local replica, and settles for checking its size at `until`.
    pub async fn has_intact(&self, tenant: &TenantId, blob: &Blob, until: Instant) -> bool {
        let checking = async {
            let _permit = if blob.size > SMALL_BYTES { Some(self.checks.acquire().await) } else { None };
            match self.is_here(tenant, blob).await {
                Ok(true) => self.verify_and_repair(tenant, blob, Duration::ZERO).await,
                // Other replicas may be damaged too, which only fetching reveals.
                _ if self.bucket.is_none() && self.is_owner(blob) => self.fetch(tenant, blob).await.is_ok(),
                _ => self.has(tenant, blob).await,
            }
        };
        match timeout_at(until, checking).await {
            Ok(is_intact) => is_intact,
            Err(_) => self.has(tenant, blob).await,
        }
    }

    /// Returns whether the local replica is intact, after replacing it if necessary.
    async fn verify_and_repair(&self, tenant: &TenantId, blob: &Blob, pause_per_kib: Duration) -> bool {
        let digest = blob.digest;
        match self.verify_local(tenant, &digest, pause_per_kib).await {
            Ok(true) => return true,
            Ok(false) => {}
            Err(error) => {
                tracing::error!(%tenant, %digest, %error, "cannot read a file of a package");
                return false;
            }
        }
        let fetched = self.fetch(tenant, blob).await;
        match &fetched {
            Ok(_) => tracing::info!(%tenant, %digest, "a damaged file was replaced with the copy of another node"),
            Err(error) => tracing::error!(%tenant, %digest, %error, "cannot replace a damaged file now"),
        }
        fetched.is_ok()
    }

    /// Whether the local replica is intact. A damaged one is quarantined.
    async fn verify_local(&self, tenant: &TenantId, digest: &Digest, pause_per_kib: Duration) -> io::Result<bool> {
        let Some(held) = on_disk(&self.blobs, tenant, digest, Blobs::held).await? else { return Ok(false) };
        match check_whole(&self.blobs, tenant, digest, &held, pause_per_kib).await {
            Ok(None) => Ok(false),
            Ok(Some(_)) => {
                let blobs = self.blobs.clone();
                let of = tenant.clone();
                let digest = *digest;
                blocking(move || blobs.note_right(&of, &digest, &held.file)).await.map(|()| true)
            }
            Err(error) if self.should_replace(&error) => {
                quarantine(&self.blobs, tenant, digest, &held.file).await;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::blobs::CHECKS_MAX;

    #[tokio::test(start_paused = true)]
    async fn a_small_file_is_checked_while_large_ones_are() {
        let folder = tempfile::tempdir().unwrap();
        let store = BlobStore::alone(Blobs::open(folder.path()).unwrap());
        let tenant = TenantId::parse("acme").unwrap();
        let mut receiving = store.receive(&tenant);
        receiving.write("right".into()).await.unwrap();
        let blob = receiving.finish().await.unwrap();
        let digits = blob.digest.to_string().replace("blake3:", "");
        fs::write(folder.path().join("tenant-acme").join(&digits[..2]).join(digits), "wrong").unwrap();
        let _large = store.checks.acquire_many(u32::try_from(CHECKS_MAX).unwrap()).await.unwrap();
        assert!(!store.has_intact(&tenant, &blob, Instant::now() + Duration::from_secs(20)).await);
    }
}

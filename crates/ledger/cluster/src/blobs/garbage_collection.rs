//! Garbage collection of blobs, on the local disk and in the bucket.
//!
//! A blob is *dropped* by the event that removes its last reference, and is deleted within seconds. A *stray* is a blob that was stored
//! but never referenced, and is deleted after a grace period. `scrub` finds the strays on the local disk.

use std::collections::BTreeMap;
use std::time::Duration;

use plimsoll_domain::clock_history::{ClockHistory, REMEMBERED_FOR};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use tokio::time::{Instant, sleep};

use super::BlobStore;
use super::blocking::without_deadline;
use super::bucket::{Bucket, BucketError};
use crate::consensus::Consensus;

const TICK: Duration = Duration::from_secs(5);
const STRAY_SWEEP_INTERVAL: Duration = Duration::from_secs(86_400);
const BUCKET_BACKOFF: Duration = Duration::from_secs(60);

/// The grace period of strays in the bucket. It has to exceed the hour in which a new file may reuse an earlier upload.
const BUCKET_GRACE_HOURS: u64 = 24;

/// The grace period of all strays in a recovered ledger: the former ledger may come back and refer to them.
const RECOVERY_GRACE_HOURS: u64 = 7 * 24;

impl BlobStore {
    /// Deletes dropped blobs from the local disk, until the node stops.
    pub async fn remove_dropped(self, ledger: Ledger) {
        loop {
            sleep(TICK).await;
            let tenants = ledger
                .stream_heads()
                .inspect_err(|error| tracing::warn!(%error, "cannot read which files were deleted"));
            for (tenant, _) in tenants.unwrap_or_default() {
                let blobs = self.blobs.clone();
                let of = tenant.clone();
                if let Err(error) = without_deadline(move || blobs.remove_dropped(&of)).await {
                    tracing::warn!(%tenant, %error, "cannot remove deleted files from the disk");
                }
            }
        }
    }
}

/// Deletes dropped blobs and strays from the bucket, while this node leads the ledger.
pub(super) async fn collect_bucket(bucket: &Bucket, consensus: &Consensus) {
    let mut strays_removed: Option<Instant> = None;
    let mut claimed_for = None;
    let began = Instant::now();
    let mut history = ClockHistory::default();
    let mut removed = BTreeMap::new();
    loop {
        sleep(TICK).await;
        history.record(began.elapsed(), consensus.now());
        let Ok(status) = consensus.status() else { continue };
        if status.leader != Some(consensus.node()) {
            continue;
        }
        let Some(id) = status.id else { continue };
        let ledger = consensus.ledger();
        // A lagging replica of the ledger does not know all references, so it catches up before a sweep.
        let surely_old = history.past_for(REMEMBERED_FOR);
        let are_strays_due = surely_old.is_some()
            && strays_removed.is_none_or(|at| at.elapsed() >= STRAY_SWEEP_INTERVAL)
            && consensus.catch_up_with_latest().await.is_ok();
        let removing = async {
            if claimed_for != Some(id) {
                bucket.claim(id, &ledger.former()?).await?;
                claimed_for = Some(id);
            }
            let strays_before = if are_strays_due && let Some(surely_old) = surely_old {
                Some(strays_before(ledger, BUCKET_GRACE_HOURS, consensus.now())?.min(surely_old))
            } else {
                None
            };
            for (tenant, _) in ledger.stream_heads()? {
                bucket.remove_dropped(&mut removed, &tenant, ledger).await?;
                if let Some(before) = strays_before {
                    bucket.remove_strays(&tenant, ledger, before).await?;
                }
            }
            Ok::<_, BucketError>(())
        };
        match removing.await {
            Ok(()) if are_strays_due => strays_removed = Some(Instant::now()),
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot delete unused files from the bucket");
                sleep(BUCKET_BACKOFF).await;
            }
        }
    }
}

/// The cutoff for a grace period of `hours`: strays that were stored before it may be deleted.
pub(super) fn strays_before(ledger: &Ledger, hours: u64, now: UnixNanos) -> Result<UnixNanos, LedgerError> {
    let is_first = ledger.former()?.is_empty();
    Ok(hours_before(if is_first { hours } else { RECOVERY_GRACE_HOURS }, now))
}

pub(super) const fn hours_before(hours: u64, time: UnixNanos) -> UnixNanos {
    UnixNanos::new(time.get().saturating_sub(hours * 3_600_000_000_000))
}

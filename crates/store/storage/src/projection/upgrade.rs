//! The upgrade of a store to the [current format](crate::format::CURRENT), while it runs.
//!
//! Until no member runs the previous release, a store keeps the previous format: it records no acceptances, so all members give the same
//! versions, and the node can go back. The writer raises the format before the first write after that, or when a peer sends a fact that
//! needs it. An empty store waits for a write, because it may yet join members of the previous release. No stored row changes.
//!
//! A store that had format 8 or an earlier one also has its heads upgraded, once. The writer corrects the ages of repeated statuses, and
//! counts what quotas leave out.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v7::{self, StoredUpgrade};

use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::layout;
use crate::projection::projections::Projections;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a step that has failed, as on a full disk.
const RETRY: Duration = Duration::from_secs(30);

/// The part of the log to which the upgrade has moved the winners of the artifacts whose ages it has corrected. They have their old stamps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorrectedAges {
    pub sequences: RangeInclusive<u64>,
    /// When the last of them was corrected.
    pub at: UnixNanos,
}

impl Projections {
    /// Whether the store has the current format.
    pub fn is_upgraded(&self) -> bool {
        self.shared.is_upgraded.load(Ordering::SeqCst)
    }

    /// Lets the store upgrade itself whenever `is_allowed` says that no member runs the previous release. Only the first call counts.
    pub fn allow_upgrade_if(&self, is_allowed: impl Fn() -> bool + Send + Sync + 'static) {
        let _ = self.shared.upgrade_gate.set(Box::new(is_allowed));
    }

    pub fn corrected_ages(&self) -> Result<Option<CorrectedAges>, ReadError> {
        let corrected = self.stored_upgrade()?.corrected;
        Ok(corrected.map(|(first, last, at)| CorrectedAges { sequences: first..=last, at: UnixNanos::new(at) }))
    }

    /// Upgrades the store if that is due, or continues an interrupted upgrade. Returns whether it is complete. Cancel-safe.
    ///
    /// # Errors
    /// See [`WriteError`]. The next call continues.
    pub async fn upgrade(&self) -> Result<bool, WriteError> {
        while self.is_upgrade_due()? {
            self.write_durably(Work::Upgrade).await?;
        }
        Ok(self.is_upgraded())
    }

    fn is_upgrade_due(&self) -> Result<bool, ReadError> {
        let may_raise = !self.is_upgraded() && self.shared.may_upgrade() && self.fingerprint()?.count > 0;
        Ok(may_raise || self.stored_upgrade()?.next_head.is_some())
    }

    /// Calls [`Projections::upgrade`] until the upgrade is complete.
    pub async fn upgrade_when_due(self) {
        loop {
            match self.upgrade().await {
                Ok(true) => return,
                Ok(false) => tokio::time::sleep(POLL_INTERVAL).await,
                Err(error) => {
                    tracing::warn!(%error, "cannot upgrade the data directory now: will retry");
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }

    fn stored_upgrade(&self) -> Result<StoredUpgrade, ReadError> {
        layout::read_meta(&*self.engine, layout::UPGRADE, v7::decode_upgrade)
    }
}

//! The upgrade of a store to the [current format](crate::format::CURRENT), while it runs.
//!
//! Until no member runs the previous release, a store keeps the previous format: it stores and derives only what that release does, so all
//! members give the same versions, and the node can go back. The writer raises the format before the first write after that, or
//! when a peer sends a fact that needs it. An empty store waits for a write, because it may yet join members of the previous release.
//!
//! The writer then goes through all heads once. It corrects the ages of repeated statuses, and counts what quotas leave out.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v7::{self, StoredUpgrade};

use crate::engine::Table;
use crate::error::{ReadError, WriteError};
use crate::format::Format;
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
        while !self.is_upgraded() || self.stored_upgrade()?.next_head.is_some() {
            if !self.is_upgraded() && (!self.shared.may_upgrade() || self.fingerprint()?.count == 0) {
                return Ok(false);
            }
            self.write_durably(Work::Upgrade).await?;
        }
        Ok(true)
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

    /// A store that was opened in an earlier format has all its heads ahead until the row is there. After a failed sync, it is missing for a while.
    fn stored_upgrade(&self) -> Result<StoredUpgrade, ReadError> {
        match self.engine.get(Table::Meta, layout::UPGRADE)? {
            Some(row) => Ok(v7::decode_upgrade(&row)?),
            None => Ok(StoredUpgrade { next_head: (self.format != Format::CURRENT).then(Vec::new), corrected: None }),
        }
    }
}

//! Purges retired artifacts: their deletions stay, and the transitions that those have hidden for long enough are removed or reduced.
//!
//! The rule is [`Projection::purge_of`](plimsoll_domain::projection::Projection::purge_of). Each store purges by itself, and ignores purged
//! transitions that a peer sends back. If a deletion arrives after the purge that was due for it, the writer purges its artifact.

use std::sync::atomic::Ordering;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v2;

use crate::engine::{Direction, KeyRange, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::commit::staging::{Staging, retired_with_history};
use crate::projection::layout;
use crate::projection::pages::YIELD_ROWS;
use crate::projection::projections::Projections;

/// Artifacts that are handed to the writer at a time.
const ARTIFACTS_MAX: usize = 1_024;

impl Projections {
    /// Artifacts that were retired by this moment are purged, or being purged; 0 where none are since the store was opened.
    pub fn purged_until(&self) -> UnixNanos {
        self.shared.purged_until()
    }

    /// How many transitions were purged since the store was opened.
    pub fn purged_transitions(&self) -> u64 {
        self.shared.purged_transitions.load(Ordering::Relaxed)
    }

    /// Whether, since the last call, a deletion has arrived that the latest purge would have covered. That purge has to be repeated.
    pub fn take_late_tombstone(&self) -> bool {
        self.shared.has_late_tombstone.swap(false, Ordering::SeqCst)
    }

    /// Purges the artifacts that were retired by a moment. Returns once that is done and on the disk. Writes go on meanwhile.
    ///
    /// # Errors
    /// See [`WriteError`]. The next purge does the rest.
    pub async fn purge(&self, until: UnixNanos) -> Result<(), WriteError> {
        self.shared.purged_until.store(until.get(), Ordering::SeqCst);
        let mut from = Vec::new();
        loop {
            let artifacts = self.purgeable(&from, until).await?;
            let (Some(first), Some(last)) = (artifacts.first(), artifacts.last()) else { return Ok(()) };
            let first = first.clone();
            let last = last.clone();
            let progress = || self.shared.purge_progress.load(Ordering::Relaxed);
            let before = progress();
            self.write_durably(Work::Purge(until, artifacts)).await?;
            // The writer may not have come to the end of the first. Those that it cannot purge are passed over.
            from = if progress() > before { first } else { [last.as_slice(), &[0]].concat() };
        }
    }

    /// The keys of the next heads with transitions to purge.
    async fn purgeable(&self, from: &[u8], until: UnixNanos) -> Result<Vec<Vec<u8>>, ReadError> {
        let mut found = Vec::new();
        for (at, row) in
            self.engine.scan(Table::Head, KeyRange::from_key(from.to_vec()), Direction::Forward).enumerate()
        {
            let (key, head) = row?;
            let head = v2::decode_head(&head)?;
            if retired_with_history(&head).is_some_and(|retired| retired <= until)
                && self.has_purgeable(&key, &head, until)
            {
                found.push(key);
            }
            if found.len() == ARTIFACTS_MAX {
                break;
            }
            if at % YIELD_ROWS == 0 {
                tokio::task::yield_now().await;
            }
        }
        Ok(found)
    }

    fn has_purgeable(&self, key: &[u8], head: &v2::StoredHead, until: UnixNanos) -> bool {
        let Some((tenant, artifact)) = layout::names_of_head(key) else { return false };
        let staging = Staging::over(&self.engine);
        // A read may fail because the artifact has changed since its head was read: the writer checks again.
        staging.purgeable_facts((&tenant, &artifact, head), until).next().is_some()
    }
}

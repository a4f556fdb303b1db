//! Decides whether the history behind a deletion can be known. `undelete`, `undo`, hidden histories and reads of the past all ask here.

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, Place, PurgeCheck, purge_until};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::history_walk::{Between, Walk};
use crate::projection::projections::Projections;

impl Projections {
    /// The artifacts that were deleted by this time may be purged, here or at another member.
    pub(super) fn purge_cutoff(&self) -> UnixNanos {
        purge_until((self.wall_clock)(), self.retention).max(self.purged_until())
    }

    /// Whether a purge at any member may have removed transitions that a deletion hides.
    pub(super) async fn may_be_purged(
        &self,
        of: (&TenantId, &ArtifactId, &StoredHead),
        deletion: Timestamp,
    ) -> Result<bool, ReadError> {
        let place = Some(Place::from(deletion));
        // Only an artifact with a status or an undone transition can be deleted. So without those its transitions are gone, even if the
        // retention is longer by now.
        let is_evidence = |fact: &Fact| {
            let is_marked = fact.transition().is_some() && fact.amendments.undo_mark().is_some();
            fact.is_remainder || fact.posted_status().is_some() || is_marked
        };
        let before = (Between { after: None, before: place }, Direction::Backward);
        if Walk::new(self, of, before, is_evidence).next().await?.is_none_or(|fact| fact.is_remainder) {
            return Ok(true);
        }
        let mut check = PurgeCheck::new(&of.2.projection, deletion, self.purge_cutoff(), self.retention);
        let mut later = Walk::new(self, of, (Between { after: place, before: None }, Direction::Forward), |_| true);
        while check.needs_more()
            && let Some(fact) = later.next().await?
        {
            check.offer(&fact);
        }
        Ok(check.may_be_purged())
    }

    /// The latest of some deletions, which are sorted, whose transitions may be purged. Those of the earlier ones may be too.
    pub(super) async fn latest_purged(
        &self,
        of: (&TenantId, &ArtifactId, &StoredHead),
        mut deletions: &[Timestamp],
    ) -> Result<Option<Timestamp>, ReadError> {
        // Each check of an old deletion can read much of the history. Usually nothing is purged, and the earliest one shows that.
        if let [earliest, _, ..] = deletions
            && !self.may_be_purged(of, *earliest).await?
        {
            return Ok(None);
        }
        let mut latest = None;
        while let Some(middle) = deletions.get(deletions.len() / 2).copied() {
            let (earlier, later) = deletions.split_at(deletions.len() / 2);
            (deletions, latest) =
                if self.may_be_purged(of, middle).await? { (&later[1..], Some(middle)) } else { (earlier, latest) };
        }
        Ok(latest)
    }
}

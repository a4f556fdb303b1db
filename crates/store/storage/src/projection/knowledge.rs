//! Decides whether the history behind a deletion can be known. `undelete`, `undo`, hidden histories and reads of the past all ask here.

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, PurgeCheck};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::history_walk::{Between, Walk};
use crate::projection::projections::Projections;
use crate::projection::repair_notes::CheckedDeletions;

type History<'a> = (&'a TenantId, &'a ArtifactId, &'a StoredHead);

impl Projections {
    /// The artifacts that were deleted by this time may be purged, here or at another member.
    pub(super) fn purge_cutoff(&self) -> UnixNanos {
        self.shared.purge_cutoff((self.wall_clock)(), self.retention)
    }

    /// Whether a purge at any member may have removed transitions that a deletion hides.
    pub(super) async fn may_be_purged(&self, of: History<'_>, deletion: Timestamp) -> Result<bool, ReadError> {
        Ok(self.lacks_transitions_before(of, deletion).await? || self.due_deletion(of, deletion).await?.is_some())
    }

    /// Checks some deletions, which are sorted. It reads no part of the history twice, even if `checked` has come from an earlier call.
    pub(super) async fn check_deletions(
        &self,
        of: History<'_>,
        deletions: &[Timestamp],
        mut checked: CheckedDeletions,
    ) -> Result<CheckedDeletions, ReadError> {
        let cutoff = self.purge_cutoff();
        if checked.cutoff != cutoff {
            checked = CheckedDeletions { cutoff, kept_from: None, ..checked };
        }
        for &deletion in deletions {
            if checked.is_purged(deletion) || checked.kept_from.is_some_and(|kept| kept <= deletion) {
                continue;
            }
            let purged = if self.lacks_transitions_before(of, deletion).await? {
                Some(self.last_deletion_without_transitions(of, deletion).await?)
            } else {
                self.due_deletion(of, deletion).await?
            };
            match purged {
                Some(_) => checked.purged_up_to = purged,
                None => checked.kept_from = Some(deletion),
            }
        }
        Ok(checked)
    }

    /// Only an artifact with a status or an undone transition can be deleted. So without those its transitions are gone, even if the
    /// retention is longer by now.
    async fn lacks_transitions_before(&self, of: History<'_>, deletion: Timestamp) -> Result<bool, ReadError> {
        let before = (Between { after: None, before: Some(deletion.into()) }, Direction::Backward);
        let mut walk = Walk::new(self, of, before, |fact| fact.is_remainder || allows_deletion(fact));
        Ok(walk.next().await?.is_none_or(|fact| fact.is_remainder))
    }

    /// The last deletion, from one that lacks its transitions on, that lacks them too.
    async fn last_deletion_without_transitions(
        &self,
        of: History<'_>,
        mut last: Timestamp,
    ) -> Result<Timestamp, ReadError> {
        let later = (Between { after: Some(last.into()), before: None }, Direction::Forward);
        let mut walk = Walk::new(self, of, later, |fact| fact.transition().is_none() || allows_deletion(fact));
        while let Some(deletion) = walk.next().await?.filter(|fact| fact.transition().is_none()) {
            last = deletion.first;
        }
        Ok(last)
    }

    /// As [`PurgeCheck::due_deletion`].
    async fn due_deletion(&self, of: History<'_>, deletion: Timestamp) -> Result<Option<Timestamp>, ReadError> {
        let mut check = PurgeCheck::new(&of.2.projection, deletion, self.purge_cutoff(), self.retention);
        let later = (Between { after: Some(deletion.into()), before: None }, Direction::Forward);
        let mut walk = Walk::new(self, of, later, |_| true);
        while check.needs_more()
            && let Some(fact) = walk.next().await?
        {
            check.offer(&fact);
        }
        Ok(check.due_deletion())
    }
}

/// Whether it is a whole transition that has let its artifact be deleted.
fn allows_deletion(fact: &Fact) -> bool {
    let is_marked = fact.transition().is_some() && fact.amendments.undo_mark().is_some();
    !fact.is_remainder && (fact.posted_status().is_some() || is_marked)
}

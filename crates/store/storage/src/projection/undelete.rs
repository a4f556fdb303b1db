//! Brings a deleted artifact back by undoing the deletions that hide it.

use plimsoll_domain::id::{ArtifactId, Author, TenantId};
use plimsoll_domain::projection::{Fact, FactKey, Projection, Repair, Selection};
use plimsoll_domain::timestamp::UnixNanos;

use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::{Accepted, RepairOrder, Target, Work};
use crate::projection::history::{Hiding, Life, Retirement, Undone};
use crate::projection::projections::{Projections, WhenFull, retry_if_moved};

#[derive(Debug, Clone)]
pub struct Undelete {
    pub artifact: ArtifactId,
    pub author: Author,
    /// If present, nothing changes unless all deletions that hide the artifact are from this time or later.
    pub since: Option<UnixNanos>,
    /// If present, nothing changes unless this author has made them all.
    pub deleted_by: Option<Author>,
    pub is_dry_run: bool,
}

#[derive(Debug)]
pub enum Undeleted {
    Restored {
        retirement: Retirement,
        /// The state afterwards.
        projection: Box<Projection>,
        /// The last write, and its key. `None` in a dry run.
        stored: Option<(Accepted, FactKey)>,
    },
    /// It has a status. If a later post has brought it back, this is its deletion.
    NotDeleted(Option<Retirement>),
    /// It has never had a status here.
    Unknown,
    /// It would have no status even without its deletions.
    StatusesUndone,
    /// Its transitions may be purged, or an earlier release has kept only the time of a deletion that hides them.
    Purged(Retirement),
    /// This deletion hides it, and does not match `since` or `deleted_by`.
    NotSelected(Retirement),
}

impl Projections {
    /// Undoes all deletions after an artifact's latest status. Returns once that is durable.
    ///
    /// # Errors
    /// See [`WriteError`]. The artifact may then still be deleted, and the same request continues.
    pub async fn undelete(&self, tenant: &TenantId, request: Undelete) -> Result<Undeleted, WriteError> {
        let (mut outcome, deletions) = retry_if_moved(|| self.plan_undelete(tenant, &request)).await?;
        let (Undeleted::Restored { stored, .. }, Some(latest), false) =
            (&mut outcome, deletions.first(), request.is_dry_run)
        else {
            return Ok(outcome);
        };
        let started_at = UnixNanos::new(u64::MAX);
        let order = RepairOrder { repair: Repair::Undo, author: request.author, started_at, is_current: true };
        // With the oldest first, only the last one changes the projection.
        let targets = deletions.iter().rev().map(Target::of).collect();
        for accepted in self.write(Work::Repair(tenant.clone(), order, targets), WhenFull::Refuse).await? {
            *stored = Some((accepted?, FactKey::of(tenant, latest)));
        }
        Ok(outcome)
    }

    /// The outcome, and the deletions to undo for it, the latest first.
    async fn plan_undelete(&self, tenant: &TenantId, request: &Undelete) -> Result<(Undeleted, Vec<Fact>), ReadError> {
        let artifact = &request.artifact;
        let (retirement, head) = self.retirement_now(tenant, artifact).await?;
        let refused = |outcome| Ok((outcome, Vec::new()));
        let retirement = match retirement {
            _ if head.projection.is_visible() => return refused(Undeleted::NotDeleted(retirement)),
            None if head.projection.has_undo_marks => return refused(Undeleted::StatusesUndone),
            None => return refused(Undeleted::Unknown),
            Some(purged) if purged.is_purged => return refused(Undeleted::Purged(purged)),
            Some(retirement) => retirement,
        };
        let of = (tenant, artifact, &head);
        let Hiding { deletions, status_at } = self.hiding(of, retirement.tombstone.first).await?;
        let Some(oldest) = deletions.last().map(|oldest| oldest.first) else {
            return refused(Undeleted::Purged(retirement));
        };
        if status_at.is_none() {
            return refused(Undeleted::StatusesUndone);
        }
        if self.may_be_purged(of, oldest).await? {
            return refused(Undeleted::Purged(retirement));
        }
        let selection = Selection { since: request.since, author: request.deleted_by.clone(), ..Selection::default() };
        if let Some(other) = deletions.iter().find(|deletion| !selection.matches(deletion)) {
            return refused(Undeleted::NotSelected(Retirement { tombstone: other.clone(), ..retirement }));
        }
        let undone = |fact: Fact| match fact.transition() {
            None if fact.first >= oldest => Repair::Undo.try_on(&fact, &request.author),
            _ => fact,
        };
        let life = Life::present(self, (tenant, artifact), head, Undone::Included);
        let (projection, _) = life.fold(None, None, undone, |_| false).await?;
        if !projection.is_visible() {
            return refused(Undeleted::Purged(retirement));
        }
        Ok((Undeleted::Restored { retirement, projection: Box::new(projection), stored: None }, deletions))
    }
}

//! Finds what a repair has to leave as it is, so that the operator learns of it.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::id::{ArtifactId, TenantId, TransitionId, UNDELETE_PREFIX};
use plimsoll_domain::projection::{Place, Selection, Signature};
use plimsoll_domain::timestamp::UnixNanos;

use crate::error::ReadError;
use crate::projection::history::{Life, Undone};
use crate::projection::projections::{Projections, retry_if_moved};
use crate::projection::write_log::Logged;

/// How many of an artifact's latest transitions are searched for a repeated or copied status. Each step may search them again.
const SEARCHED_MAX: usize = 2_000;

/// An effect of the selected writes that an undo cannot take back, or that a redo does not bring back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remainder {
    /// The transitions that a deletion has hidden are gone.
    Purged,
    /// This transition is not selected, and repeats a status that a selected one has brought.
    RepeatedStatus(TransitionId),
    /// A selected repeat has resolved a ref of this transition.
    ResolvedRef(TransitionId),
    /// A selected repeat has given this transition an earlier time.
    EarlierTime(TransitionId),
    /// The deletion before a selected one applies again.
    EarlierDeletion,
    /// This transition of `undelete` may have copied the values of selected ones that are hidden.
    Undeleted(TransitionId),
    /// A selected deletion is not redone, because its artifact would be purged at once.
    OldDeletion,
}

impl Projections {
    /// The artifacts whose selected deletions cannot be undone any more.
    pub(super) async fn purged_deletions(
        &self,
        tenant: &TenantId,
        purge_cutoff: UnixNanos,
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut purged = Vec::new();
        for Logged { fact, .. } in selected {
            if fact.transition().is_none()
                && !fact.is_undone()
                && retry_if_moved(|| self.may_be_purged(tenant, fact, purge_cutoff)).await?
            {
                purged.push((fact.artifact().clone(), Remainder::Purged));
            }
        }
        Ok(purged)
    }

    pub(super) async fn repeated_statuses(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut places = BTreeMap::<&ArtifactId, BTreeSet<Place>>::new();
        for Logged { fact, is_hidden, .. } in selected {
            if !is_hidden && fact.transition().is_some_and(|transition| transition.status.is_some()) {
                places.entry(fact.artifact()).or_default().insert(fact.place());
            }
        }
        let mut remainders = Vec::new();
        for (artifact, places) in places {
            let search = || async { self.repeat_of(tenant, artifact, selection, &places) };
            let repeat = retry_if_moved(search).await?;
            remainders.extend(repeat.map(|id| (artifact.clone(), Remainder::RepeatedStatus(id))));
            tokio::task::coop::consume_budget().await;
        }
        Ok(remainders)
    }

    /// The transition that gives the status after the undo, if it only repeats a status that began at one of these places.
    fn repeat_of(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        selection: &Selection,
        places: &BTreeSet<Place>,
    ) -> Result<Option<TransitionId>, ReadError> {
        let oldest = places.first().copied();
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        if head.projection.winner.as_ref().map(|winner| winner.place) <= oldest {
            return Ok(None);
        }
        let life = Life::present(self, (tenant, artifact), head, Undone::Included);
        let mut remaining = None;
        let mut began_at = None;
        for entry in life.transitions(None).take(SEARCHED_MAX) {
            let (_, fact) = entry?;
            let is_selected = selection.matches(&fact);
            let transition = if is_selected { fact.transition() } else { fact.live_transition() };
            let Some((id, status)) = transition.and_then(|of| Some((&of.id, of.status.as_ref()?))) else { continue };
            match &remaining {
                None if is_selected => {}
                None => remaining = Some((id.clone(), status.clone())),
                Some((_, kept)) if kept == status => began_at = Some(fact.place()),
                Some(_) => break,
            }
            if Some(fact.place()) < oldest {
                break;
            }
        }
        Ok(remaining.filter(|_| began_at.is_some_and(|place| places.contains(&place))).map(|(id, _)| id))
    }

    /// The undone deletions that are due for their purge. A redo would destroy the history of a living artifact, with no time to take it back.
    pub(super) fn old_deletions(&self, purge_cutoff: UnixNanos, selected: &[Logged]) -> Vec<(ArtifactId, Remainder)> {
        let cutoff = purge_cutoff.max(self.purged_until());
        let deletions = selected.iter().map(|write| &write.fact).filter(|fact| fact.transition().is_none());
        let old = deletions.filter(|fact| fact.is_undone() && fact.first.time <= cutoff);
        old.map(|fact| (fact.artifact().clone(), Remainder::OldDeletion)).collect()
    }

    /// What stays of an undo because an artifact was deleted before, or was undeleted since.
    pub(super) async fn remainders_of_deletions(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut remainders = Vec::new();
        let mut with_hidden = BTreeSet::new();
        for Logged { fact, is_hidden, .. } in selected.iter().filter(|write| !write.fact.is_undone()) {
            if *is_hidden {
                with_hidden.insert(fact.artifact());
            } else if fact.provenance.as_ref().is_some_and(|provenance| provenance.previous_tombstone.is_some()) {
                remainders.push((fact.artifact().clone(), Remainder::EarlierDeletion));
            }
        }
        for artifact in with_hidden {
            let copy = retry_if_moved(|| async { self.copy_by_undelete(tenant, artifact, selection) }).await?;
            remainders.extend(copy.map(|id| (artifact.clone(), Remainder::Undeleted(id))));
            tokio::task::coop::consume_budget().await;
        }
        Ok(remainders)
    }

    fn copy_by_undelete(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        selection: &Selection,
    ) -> Result<Option<TransitionId>, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        let life = Life::present(self, (tenant, artifact), head, Undone::LeftOut);
        for entry in life.transitions(None).take(SEARCHED_MAX) {
            let (_, fact) = entry?;
            let id = fact.transition().map(|transition| &transition.id);
            if id.is_some_and(|id| id.as_str().starts_with(UNDELETE_PREFIX)) && !selection.matches(&fact) {
                return Ok(id.cloned());
            }
        }
        Ok(None)
    }
}

/// What selected repeats have done to a transition that is not selected.
pub(super) fn remainders_of_repeats(write: &Logged, selection: &Selection) -> Vec<(ArtifactId, Remainder)> {
    let Some(transition) = write.fact.live_transition().filter(|_| !write.is_hidden) else { return Vec::new() };
    let is_selected = |repeat: &Option<Signature>| {
        repeat.as_ref().is_some_and(|repeat| selection.matches_acceptance(Some(&repeat.author), repeat.stamp))
    };
    let mut remainders = Vec::new();
    if is_selected(&write.repeats.backdated) {
        remainders.push((transition.artifact.clone(), Remainder::EarlierTime(transition.id.clone())));
    }
    if is_selected(&write.repeats.resolved) {
        remainders.push((transition.artifact.clone(), Remainder::ResolvedRef(transition.id.clone())));
    }
    remainders
}

//! Finds what a repair has to leave as it is, so that the operator learns of it.
//!
//! Each selected write looks only as far as its neighbours in the history, and leaves longer searches to the one write that they depend
//! on. Otherwise every step would read the same histories again.

use std::collections::BTreeMap;

use plimsoll_domain::command_ids::is_repeat_of_set;
use plimsoll_domain::id::{ArtifactId, Status, TenantId, TransitionId, UNDELETE_PREFIX};
use plimsoll_domain::projection::{Effect, Fact, Place, Repair, Selection, Signature, TextPlace};
use plimsoll_domain::timestamp::Timestamp;

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::commit::request::RepairOrder;
use crate::projection::history::{Life, Undone};
use crate::projection::history_walk::{Between, Walk};
use crate::projection::projections::{Projections, retry_if_moved};
use crate::projection::repair_notes::CheckedDeletions;
use crate::projection::write_log::Logged;

/// How many of an artifact's transitions after its deletion are searched for a copy of the hidden ones.
const SEARCHED_MAX: usize = 2_000;

/// Bounds the notes of one repair to about ten megabytes.
const CHECKED_ARTIFACTS_MAX: usize = 50_000;

/// An effect of the selected writes that an undo cannot take back, or that a redo does not bring back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remainder {
    /// The transitions that a deletion has hidden are gone.
    Purged,
    /// A purge has taken the content of undone transitions, so they cannot be redone.
    PurgedWhileUndone,
    /// A deletion that came after their undo hides redone transitions.
    DeletedWhileUndone,
    /// This transition is not selected, and repeats a status that a selected one has brought.
    RepeatedStatus(TransitionId),
    /// This transition has a copy of a selected status, which `set` needed for a link before the store was upgraded.
    CopiedStatus(TransitionId),
    /// `track` has made this transition from a selected one of the document's former name.
    CopiedByTrack { copy: TransitionId, former_name: ArtifactId },
    /// A selected repeat has resolved a ref of this transition.
    ResolvedRef(TransitionId),
    /// A selected repeat has given this transition an earlier time.
    EarlierTime(TransitionId),
    /// The deletion before a selected tombstone applies again. An earlier release has kept only its time, so it cannot be undone.
    EarlierDeletion,
    /// This transition of `undelete` may have copied the values of selected ones that are hidden.
    Undeleted(TransitionId),
    /// A selected deletion is not redone, because its artifact would be purged at once.
    OldDeletion,
    /// The text of an erasure stays in this place of a write.
    Text(TextPlace, Option<TransitionId>, PurgeNeeds),
}

/// What has to happen before a purge takes the content of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PurgeNeeds {
    Deletion,
    /// The write was accepted after the deletion that hides it.
    Undo,
    OnlyTime,
}

impl Projections {
    /// Finds out which of the selected deletions cannot be undone any more, and adds that to `checked`.
    pub(super) async fn check_for_purges<'a>(
        &self,
        tenant: &TenantId,
        selected: impl Iterator<Item = &'a Fact>,
        checked: &mut BTreeMap<ArtifactId, CheckedDeletions>,
    ) -> Result<(), ReadError> {
        let mut deletions = BTreeMap::<&ArtifactId, Vec<Timestamp>>::new();
        for fact in selected.filter(|fact| fact.transition().is_none() && !fact.is_undone()) {
            deletions.entry(fact.artifact()).or_default().push(fact.first);
        }
        if checked.len() > CHECKED_ARTIFACTS_MAX {
            checked.clear();
        }
        for (artifact, mut stamps) in deletions {
            stamps.sort_unstable();
            let known = checked.get(artifact).copied().unwrap_or_default();
            let search = || async {
                let head = self.head(tenant, artifact)?.unwrap_or_default();
                self.check_deletions((tenant, artifact, &head), &stamps, known).await
            };
            checked.insert(artifact.clone(), retry_if_moved(search).await?);
        }
        Ok(())
    }

    /// Why a repair leaves a selected deletion as it is, if it does. `checked` is from [`Self::check_for_purges`].
    pub(super) fn left_deletion(
        &self,
        repair: &Repair,
        fact: &Fact,
        checked: &BTreeMap<ArtifactId, CheckedDeletions>,
    ) -> Option<Remainder> {
        let is_purged = || checked.get(fact.artifact()).is_some_and(|checked| checked.is_purged(fact.first));
        match repair {
            _ if fact.transition().is_some() => None,
            Repair::Undo if !fact.is_undone() && is_purged() => Some(Remainder::Purged),
            // A redo would destroy the history of a living artifact, with no time to take it back.
            Repair::Redo if fact.is_undone() && fact.first.time <= self.purge_cutoff() => Some(Remainder::OldDeletion),
            _ => None,
        }
    }

    /// The artifacts in which a redo brings back transitions that stay hidden, although they were not hidden before their undo.
    pub(super) async fn deleted_while_undone(
        &self,
        tenant: &TenantId,
        job: (&RepairOrder, &Selection),
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut last_hidden = BTreeMap::<&ArtifactId, &Fact>::new();
        for Logged { fact, .. } in selected.iter().filter(|write| write.is_hidden && write.fact.is_undone()) {
            let last = last_hidden.entry(fact.artifact()).or_insert(fact);
            *last = std::cmp::max_by_key(*last, fact, |fact| fact.place());
        }
        let mut remainders = Vec::new();
        for (artifact, fact) in last_hidden {
            if retry_if_moved(|| self.was_deleted_while_undone(tenant, job, fact)).await? {
                remainders.push((artifact.clone(), Remainder::DeletedWhileUndone));
            }
        }
        Ok(remainders)
    }

    /// Only the last write that the redo changes before a deletion finds that deletion.
    async fn was_deleted_while_undone(
        &self,
        tenant: &TenantId,
        (order, selection): (&RepairOrder, &Selection),
        undone: &Fact,
    ) -> Result<bool, ReadError> {
        let head = self.head(tenant, undone.artifact())?.unwrap_or_default();
        let later = (Between { after: Some(undone.place()), before: None }, Direction::Forward);
        let mut walk = Walk::new(self, (tenant, undone.artifact(), &head), later, |fact| !fact.is_remainder);
        while let Some(fact) = walk.next().await? {
            if selection.matches(&fact) && order.repair.effect_on(&fact, order.started_at) != Effect::Unchanged {
                break;
            }
            if fact.deleted_at().is_some() {
                return Ok(undone.amendments.undo_mark().is_some_and(|undo| undo.signature.stamp < fact.last));
            }
        }
        Ok(false)
    }

    pub(super) async fn repeated_statuses(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut remainders = Vec::new();
        for Logged { fact, .. } in selected.iter().filter(|write| !write.is_hidden) {
            let repeat = retry_if_moved(|| self.repeat_of(tenant, selection, fact)).await?;
            remainders.extend(repeat.map(|remainder| (fact.artifact().clone(), remainder)));
            tokio::task::coop::consume_budget().await;
        }
        Ok(remainders)
    }

    /// The transition that gives the status after the undo, if it only repeats or copies a status that began with this selected one.
    async fn repeat_of(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        selected: &Fact,
    ) -> Result<Option<Remainder>, ReadError> {
        let Some(status) = selected.transition().and_then(|transition| transition.status.as_ref()) else {
            return Ok(None);
        };
        let place = selected.place();
        let head = self.head(tenant, selected.artifact())?.unwrap_or_default();
        let Some(winner) = head.projection.winner.as_ref().map(|winner| winner.place) else { return Ok(None) };
        let life = Life::present(self, (tenant, selected.artifact()), head, Undone::Included);
        let previous = next_status(&mut life.walk(Direction::Backward, Some(place)), selection).await?;
        let mut walk = life.walk(Direction::Forward, Some(place));
        if let Some(previous) = previous.filter(|previous| previous.status == *status) {
            // A copy was accepted after its original, and is dated just before it.
            let is_copy = is_repeat_of_set(previous.id.as_str()) && previous.place.stamp() > selected.first;
            let stays = is_copy && !previous.is_selected && are_all_selected(&mut walk, selection).await?;
            return Ok(stays.then_some(Remainder::CopiedStatus(previous.id)));
        }
        if winner <= place {
            return Ok(None);
        }
        let mut repeat = None;
        let mut has_changed = false;
        while let Some(later) = next_status(&mut walk, selection).await? {
            has_changed |= later.status != *status;
            if has_changed && (repeat.is_none() || !later.is_selected) {
                return Ok(None);
            }
            if !later.is_selected {
                repeat = Some(later.id);
            }
            if later.place >= winner {
                break;
            }
        }
        Ok(repeat.map(Remainder::RepeatedStatus))
    }

    /// What stays of an undo because an artifact was deleted before, or was undeleted since.
    pub(super) async fn remainders_of_deletions(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut remainders = Vec::new();
        let mut last_hidden = BTreeMap::<&ArtifactId, Place>::new();
        for Logged { fact, is_hidden, .. } in selected {
            let follows_a_deletion = fact.provenance.as_ref().is_some_and(|of| of.previous_tombstone.is_some());
            if *is_hidden {
                let last = last_hidden.entry(fact.artifact()).or_insert_with(|| fact.place());
                *last = fact.place().max(*last);
            } else if follows_a_deletion && !fact.is_undone() {
                remainders.push((fact.artifact().clone(), Remainder::EarlierDeletion));
            }
        }
        for (artifact, place) in last_hidden {
            let copy = retry_if_moved(|| self.copy_by_undelete((tenant, artifact), selection, place)).await?;
            remainders.extend(copy.map(|id| (artifact.clone(), Remainder::Undeleted(id))));
            tokio::task::coop::consume_budget().await;
        }
        Ok(remainders)
    }

    /// A transition of `undelete` that stays. Only the last of the selected transitions that are hidden finds it, so it is named once.
    async fn copy_by_undelete(
        &self,
        (tenant, artifact): (&TenantId, &ArtifactId),
        selection: &Selection,
        hidden: Place,
    ) -> Result<Option<TransitionId>, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        if !head.projection.is_visible() {
            return Ok(None);
        }
        let later = (Between { after: Some(hidden), before: None }, Direction::Forward);
        let mut walk = Walk::new(self, (tenant, artifact, &head), later, |fact| fact.transition().is_some());
        let mut searched = 0;
        while searched < SEARCHED_MAX
            && let Some(fact) = walk.next().await?
        {
            if head.projection.hides(fact.place()) {
                if selection.matches(&fact) {
                    break;
                }
                continue;
            }
            searched += 1;
            let id = fact.live_transition().map(|transition| &transition.id);
            if id.is_some_and(|id| id.as_str().starts_with(UNDELETE_PREFIX)) && !selection.matches(&fact) {
                return Ok(id.cloned());
            }
        }
        Ok(None)
    }
}

/// A transition with a status that is selected, or that stays after the undo.
struct PostedStatus {
    id: TransitionId,
    place: Place,
    status: Status,
    is_selected: bool,
}

async fn next_status(walk: &mut Walk<'_>, selection: &Selection) -> Result<Option<PostedStatus>, ReadError> {
    while let Some(fact) = walk.next().await? {
        let is_selected = selection.matches(&fact);
        let transition = if is_selected { fact.transition() } else { fact.live_transition() };
        if let Some((id, status)) = transition.and_then(|of| Some((of.id.clone(), of.status.clone()?))) {
            return Ok(Some(PostedStatus { id, place: fact.place(), status, is_selected }));
        }
    }
    Ok(None)
}

async fn are_all_selected(statuses: &mut Walk<'_>, selection: &Selection) -> Result<bool, ReadError> {
    while let Some(next) = next_status(statuses, selection).await? {
        if !next.is_selected {
            return Ok(false);
        }
    }
    Ok(true)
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

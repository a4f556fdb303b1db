//! Undoes, redoes or erases the writes that a selection matches, one page of the log at a time.
//!
//! The selection is read outside the writer, so posts go on meanwhile. Each fact is amended by itself, and amending it twice changes
//! nothing. So a repair can stop anywhere, and be repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{
    Effect, Erasure, Fact, Field, ProducedRef, Projection, Purge, RefState, Repair, Repeats, Selection,
};
use plimsoll_domain::timestamp::UnixNanos;

use crate::engine::Direction;
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::{RepairOrder, Target, Work};
use crate::projection::history::{Life, Undone};
use crate::projection::history_walk::{Between, Walk};
use crate::projection::projections::{Projections, WhenFull, retry_if_moved};
use crate::projection::remainders::{PurgeNeeds, Remainder, remainders_of_repeats};
use crate::projection::repair_notes::{RepairKey, RepairNotes};
use crate::projection::write_log::{LogOrder, Logged};

/// The most writes of one step.
const STEP_WRITES_MAX: usize = 1_000;

const EXAMPLES_MAX: usize = 5;

#[derive(Debug, Clone)]
pub struct RepairJob {
    pub order: RepairOrder,
    pub selection: Selection,
    pub mode: RepairMode,
}

impl RepairJob {
    /// Whether the repair may change or report a selected write. The erasure of a text selects the whole log, and concerns little of it.
    fn may_concern(&self, fact: &Fact, repeats: &Repeats) -> bool {
        let Repair::Erase(erasure) = &self.order.repair else { return true };
        // A content that has lost has texts of its own.
        fact.has_several_stamps()
            || self.order.repair.effect_on(fact, self.order.started_at) != Effect::None
            || !erasure.places_left_in(fact, repeats).is_empty()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairMode {
    Apply,
    Count,
    CountWithExamples,
}

#[derive(Debug, Default)]
pub struct RepairStep {
    pub changed: u64,
    pub unchanged: u64,
    /// Whether the step has met a selected write, even one to which the repair does not apply.
    pub has_selected: bool,
    pub examples: Vec<(ArtifactId, Example)>,
    pub remainders: Vec<(ArtifactId, Remainder)>,
    /// The artifacts of this step that an undo has left without a status. Their transitions are purged only if they are deleted.
    pub left_without_status: Vec<ArtifactId>,
    /// The sequence after which the next step begins.
    pub next: Option<u64>,
}

/// What a whole repair does to one artifact.
#[derive(Debug)]
pub enum Example {
    Merged { before: Box<ExampleState>, after: Box<ExampleState> },
    Erased(BTreeSet<Field>),
}

#[derive(Debug)]
pub struct ExampleState {
    pub projection: Projection,
    pub refs: Vec<ProducedRef>,
}

impl Projections {
    /// Takes the step of a repair that begins after a sequence. Returns once its changes are durable.
    ///
    /// # Errors
    /// See [`WriteError`]. Some facts of the step may be changed.
    pub async fn repair(&self, tenant: &TenantId, job: &RepairJob, after: u64) -> Result<RepairStep, WriteError> {
        let key =
            RepairKey { tenant: tenant.clone(), started_at: job.order.started_at, selection: job.selection.clone() };
        let mut notes = self.running_repairs.take(&key);
        let step = if self.find_copies(tenant, (&job.order.repair, &job.selection), &mut notes.copies).await? {
            self.take_step(tenant, job, after, &mut notes).await?
        } else {
            RepairStep { next: Some(after), ..RepairStep::default() }
        };
        if step.next.is_some() {
            self.running_repairs.keep(key, notes);
        }
        Ok(step)
    }

    async fn take_step(
        &self,
        tenant: &TenantId,
        job: &RepairJob,
        after: u64,
        notes: &mut RepairNotes,
    ) -> Result<RepairStep, WriteError> {
        let searched = Selection { includes_remainders: true, ..job.selection.clone() };
        let has_selected = AtomicBool::new(false);
        let is_wanted = |fact: &Fact, repeats: &Repeats| {
            has_selected.fetch_or(job.selection.matches(fact), Ordering::Relaxed);
            job.may_concern(fact, repeats)
        };
        let from = (LogOrder::OldestFirst, Some(after));
        let page = self.wanted_writes(tenant, (&searched, &is_wanted), from, STEP_WRITES_MAX).await?;
        let mut step = RepairStep { next: (!page.is_last).then_some(page.reached), ..RepairStep::default() };
        let effect_on = |write: &Logged| job.order.repair.effect_on(&write.fact, job.order.started_at);
        let (mut selected, repeated): (Vec<Logged>, Vec<Logged>) =
            page.writes.into_iter().partition(|write| job.selection.matches(&write.fact));
        step.has_selected = has_selected.into_inner();
        // What a purge has left cannot be repaired, but its names may have the text of an erasure.
        if let Repair::Erase(erasure) = &job.order.repair {
            step.remainders = self.text_left_in(tenant, erasure, &selected).await?;
        }
        selected.retain(|write| effect_on(write) != Effect::None);
        let purged = Vec::from_iter(selected.extract_if(.., |write| write.fact.is_remainder));
        let (lost, finished): (Vec<_>, Vec<_>) = purged.iter().partition(|write| effect_on(write) == Effect::Changes);
        step.remainders.extend(self.leave_out_deletions(tenant, &job.order.repair, &mut selected, notes).await?);
        match job.order.repair {
            Repair::Undo => {
                step.remainders.extend(repeated.iter().flat_map(|write| remainders_of_repeats(write, &job.selection)));
                step.remainders.extend(self.repeated_statuses(tenant, &job.selection, &selected).await?);
                step.remainders.extend(self.remainders_of_deletions(tenant, &job.selection, &selected).await?);
            }
            Repair::Redo => {
                let artifacts = BTreeSet::from_iter(lost.iter().map(|write| write.fact.artifact().clone()));
                step.remainders.extend(artifacts.into_iter().map(|artifact| (artifact, Remainder::PurgedWhileUndone)));
                step.remainders
                    .extend(self.deleted_while_undone(tenant, (&job.order, &job.selection), &selected).await?);
            }
            Repair::Erase(_) => {}
        }
        for ((artifact, copy), former_name) in
            self.copies_of(tenant, &job.order.repair, &selected, &mut notes.copies).await?
        {
            step.remainders.push((artifact, Remainder::CopiedByTrack { copy, former_name }));
        }
        let changing = Vec::from_iter(selected.iter().filter(|write| effect_on(write) == Effect::Changes));
        step.changed = changing.len() as u64;
        step.unchanged = (selected.len() - changing.len() + finished.len()) as u64;
        match job.mode {
            RepairMode::Apply => {
                let stamped = selected.iter().filter(|write| job.order.stamps(effect_on(write)));
                let targets = stamped.map(|write| Target::of(&write.fact)).collect();
                let replaced = self.amend(tenant, &job.order, targets).await?;
                step.changed = step.changed.saturating_sub(replaced);
                if replaced > 0 {
                    step.next = Some(page.reached);
                }
            }
            RepairMode::Count => {}
            RepairMode::CountWithExamples => step.examples = self.examples(tenant, job, &changing).await?,
        }
        // A dry run knows this only if nothing is left to do.
        if job.order.repair == Repair::Undo && (job.mode == RepairMode::Apply || changing.is_empty()) {
            step.left_without_status = self.without_status(tenant, &selected).await?;
        }
        Ok(step)
    }

    /// Where the text of an erasure stays: each place of an artifact once, with the first write that has it there.
    async fn text_left_in(
        &self,
        tenant: &TenantId,
        erasure: &Erasure,
        selected: &[Logged],
    ) -> Result<Vec<(ArtifactId, Remainder)>, ReadError> {
        let mut left = BTreeMap::new();
        for write @ Logged { fact, repeats, .. } in selected.iter().filter(|_| erasure.containing.is_some()) {
            let mut places = erasure.places_left_in(fact, repeats);
            if let Some(lost) = self.losing_content_of(tenant, fact)? {
                places.extend(erasure.places_left_in(&lost, repeats));
            }
            for place in places {
                let needs = self.purge_needs(tenant, write)?;
                left.entry((fact.artifact(), place, needs)).or_insert_with(|| erasure.name_of(fact).cloned());
            }
            tokio::task::coop::consume_budget().await;
        }
        let named = |((artifact, place, needs), id)| (ArtifactId::clone(artifact), Remainder::Text(place, id, needs));
        Ok(left.into_iter().map(named).collect())
    }

    fn purge_needs(&self, tenant: &TenantId, write: &Logged) -> Result<PurgeNeeds, ReadError> {
        let projection = self.head(tenant, write.fact.artifact())?.unwrap_or_default().projection;
        Ok(match projection.purge_of(&write.fact, UnixNanos::new(u64::MAX)) {
            Purge::Remove | Purge::Reduce => PurgeNeeds::OnlyTime,
            Purge::Keep if write.is_hidden && projection.winner.is_none() => PurgeNeeds::Undo,
            Purge::Keep => PurgeNeeds::Deletion,
        })
    }

    /// Takes the deletions that a repair has to leave as they are out of the selected writes. Returns why, once for each artifact.
    async fn leave_out_deletions(
        &self,
        tenant: &TenantId,
        repair: &Repair,
        selected: &mut Vec<Logged>,
        notes: &mut RepairNotes,
    ) -> Result<BTreeMap<ArtifactId, Remainder>, ReadError> {
        if *repair == Repair::Undo {
            self.check_for_purges(tenant, selected.iter().map(Logged::fact), &mut notes.deletions).await?;
        }
        let mut left = BTreeMap::new();
        selected.retain(|Logged { fact, .. }| {
            let Some(remainder) = self.left_deletion(repair, fact, &notes.deletions) else { return true };
            left.insert(fact.artifact().clone(), remainder);
            false
        });
        Ok(left)
    }

    /// The artifacts that have no status now, and undone transitions among these writes that no deletion hides.
    async fn without_status(&self, tenant: &TenantId, undone: &[Logged]) -> Result<Vec<ArtifactId>, ReadError> {
        let mut latest = BTreeMap::new();
        for fact in undone.iter().map(Logged::fact).filter(|fact| fact.transition().is_some()) {
            let place = latest.entry(fact.artifact()).or_insert_with(|| fact.place());
            *place = fact.place().max(*place);
        }
        let mut artifacts = Vec::new();
        for (artifact, place) in latest {
            let projection = self.head(tenant, artifact)?.unwrap_or_default().projection;
            if !projection.is_visible() && !projection.hides(place) {
                artifacts.push(artifact.clone());
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(artifacts)
    }

    /// Returns how many of the targets were replaced or purged since they were read.
    async fn amend(&self, tenant: &TenantId, order: &RepairOrder, targets: Vec<Target>) -> Result<u64, WriteError> {
        if targets.is_empty() {
            return Ok(0);
        }
        let mut replaced = 0;
        for outcome in self.write(Work::Repair(tenant.clone(), order.clone(), targets), WhenFull::Wait).await? {
            match outcome {
                Ok(_) => {}
                Err(WriteError::NotProjected) => replaced += 1,
                Err(error) => return Err(error),
            }
        }
        Ok(replaced)
    }

    async fn examples(
        &self,
        tenant: &TenantId,
        job: &RepairJob,
        changing: &[&Logged],
    ) -> Result<Vec<(ArtifactId, Example)>, ReadError> {
        let artifacts = BTreeSet::from_iter(changing.iter().map(|write| write.fact.artifact()));
        let mut examples = Vec::new();
        for artifact in artifacts.into_iter().take(EXAMPLES_MAX) {
            let example = if let Repair::Erase(erasure) = &job.order.repair {
                let facts = changing.iter().map(|write| &write.fact).filter(|fact| fact.artifact() == artifact);
                Example::Erased(facts.flat_map(|fact| erasure.fields_of(fact)).collect())
            } else {
                retry_if_moved(|| self.try_out(tenant, job, artifact)).await?
            };
            examples.push((artifact.clone(), example));
        }
        Ok(examples)
    }

    /// Folds an artifact as it would be after the repair.
    async fn try_out(&self, tenant: &TenantId, job: &RepairJob, artifact: &ArtifactId) -> Result<Example, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        let mut deletions = Vec::new();
        if head.projection.tombstone.is_some() {
            let all = (Between::default(), Direction::Backward);
            let mut walk = Walk::new(self, (tenant, artifact, &head), all, |fact| fact.transition().is_none());
            while let Some(fact) = walk.next().await? {
                deletions.push(fact);
            }
        }
        let mut checked = BTreeMap::new();
        self.check_for_purges(tenant, deletions.iter(), &mut checked).await?;
        let RepairOrder { repair, author, .. } = &job.order;
        let is_repaired =
            |fact: &Fact| job.selection.matches(fact) && self.left_deletion(repair, fact, &checked).is_none();
        let repaired = |fact: Fact| if is_repaired(&fact) { repair.try_on(&fact, author) } else { fact };
        let refs = self.projection(tenant, artifact).await?.map(|whole| whole.refs).unwrap_or_default();
        let before = Box::new(ExampleState { projection: head.projection.clone(), refs });
        let life = Life::present(self, (tenant, artifact), head, Undone::Included);
        let (projection, rows) = life.fold(None, None, repaired, |_| false).await?;
        let refs = rows.changed().map(|(key, state)| {
            let resolution = match state {
                RefState::Pending => None,
                RefState::Resolved { resolution, .. } => Some(resolution.clone()),
            };
            ProducedRef { key: key.clone(), resolution }
        });
        Ok(Example::Merged { before, after: Box::new(ExampleState { projection, refs: refs.collect() }) })
    }
}

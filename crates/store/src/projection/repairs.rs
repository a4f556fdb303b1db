//! Undoes, redoes or erases the writes that a selection matches, one page of the log at a time.
//!
//! The selection is read outside the writer, so posts go on meanwhile. Each fact is amended by itself, and amending it twice changes
//! nothing. So a repair can stop anywhere, and be repeated.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::id::{ArtifactId, NodeId, TenantId, TransitionId};
use plimsoll_domain::projection::{Effect, Fact, Field, Place, Projection, Repair, Selection, Signature};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

use crate::error::{ReadError, WriteError};
use crate::projection::commit::repair_order::{RepairOrder, Target};
use crate::projection::commit::request::Work;
use crate::projection::history::{Life, Undone};
use crate::projection::projections::{Projections, WhenFull, retry_if_moved};
use crate::projection::write_log::{LogOrder, Logged};

/// The most writes of one step.
const STEP_WRITES_MAX: usize = 1_000;

const EXAMPLES_MAX: usize = 5;

/// How many of an artifact's latest transitions are searched for a repeated status. Each step may search them again.
const SEARCHED_MAX: usize = 2_000;

#[derive(Debug, Clone)]
pub struct RepairJob {
    pub order: RepairOrder,
    pub selection: Selection,
    /// The artifacts that were deleted by this time may be purged.
    pub purge_cutoff: UnixNanos,
    pub mode: RepairMode,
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
    pub examples: Vec<(ArtifactId, Example)>,
    pub remainders: Vec<(ArtifactId, Remainder)>,
    /// The sequence after which the next step begins.
    pub next: Option<u64>,
}

/// What a whole repair does to one artifact.
#[derive(Debug)]
pub enum Example {
    Merged { before: Box<Projection>, after: Box<Projection> },
    Erased(BTreeSet<Field>),
}

/// An effect of the selected writes that an undo cannot take back.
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
}

impl Projections {
    /// Takes the step of a repair that begins after a sequence. Returns once its changes are durable.
    ///
    /// # Errors
    /// See [`WriteError`]. Some facts of the step may be changed.
    pub async fn repair(&self, tenant: &TenantId, job: &RepairJob, after: u64) -> Result<RepairStep, WriteError> {
        let page = self.writes(tenant, &job.selection, (LogOrder::OldestFirst, Some(after)), STEP_WRITES_MAX).await?;
        let mut step = RepairStep { next: (!page.is_last).then_some(page.reached), ..RepairStep::default() };
        let effect_on = |write: &Logged| job.order.repair.effect_on(&write.fact, job.order.started_at);
        let (mut selected, repeated): (Vec<Logged>, Vec<Logged>) =
            page.writes.into_iter().partition(|write| job.selection.matches(&write.fact));
        selected.retain(|write| effect_on(write) != Effect::None);
        if job.order.repair == Repair::Undo {
            step.remainders.extend(repeated.iter().flat_map(|write| remainders_of_repeats(write, &job.selection)));
            step.remainders.extend(self.repeated_statuses(tenant, &job.selection, &selected).await?);
            for artifact in self.purged_deletions(tenant, job, &selected).await? {
                selected.retain(|write| write.fact.transition().is_some() || *write.fact.artifact() != artifact);
                step.remainders.push((artifact, Remainder::Purged));
            }
        }
        let changing = Vec::from_iter(selected.iter().filter(|write| effect_on(write) == Effect::Changes));
        step.changed = changing.len() as u64;
        step.unchanged = (selected.len() - changing.len()) as u64;
        match job.mode {
            RepairMode::Apply => {
                selected.retain(|write| job.order.stamps(effect_on(write)));
                let replaced = self.amend(tenant, &job.order, &selected).await?;
                step.changed = step.changed.saturating_sub(replaced);
                if replaced > 0 {
                    step.next = Some(page.reached);
                }
            }
            RepairMode::Count => {}
            RepairMode::CountWithExamples => step.examples = self.examples(tenant, job, &changing).await?,
        }
        Ok(step)
    }

    /// Returns how many of the writes were replaced or purged since they were read.
    async fn amend(&self, tenant: &TenantId, order: &RepairOrder, writes: &[Logged]) -> Result<u64, WriteError> {
        if writes.is_empty() {
            return Ok(0);
        }
        let targets = writes.iter().map(|write| Target::of(&write.fact)).collect();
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

    /// The artifacts whose selected deletions cannot be undone any more.
    async fn purged_deletions(
        &self,
        tenant: &TenantId,
        job: &RepairJob,
        selected: &[Logged],
    ) -> Result<Vec<ArtifactId>, ReadError> {
        let mut purged = Vec::new();
        for Logged { fact, .. } in selected {
            if fact.transition().is_none()
                && !fact.is_undone()
                && retry_if_moved(|| self.may_be_purged(tenant, fact, job.purge_cutoff)).await?
            {
                purged.push(fact.artifact().clone());
            }
        }
        Ok(purged)
    }

    async fn repeated_statuses(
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
        let stamp = Timestamp { time: UnixNanos::new(u64::MAX), node: NodeId::new(0) };
        let repaired = |fact: Fact| match job.selection.matches(&fact) {
            true => job.order.repair.apply(&fact, Signature { stamp, author: job.order.author.clone() }),
            false => fact,
        };
        let (tombstone, head) = self.tombstone_and_head(tenant, artifact)?;
        let deletion = match tombstone {
            Some(fact) if !fact.is_undone() && self.may_be_purged(tenant, &fact, job.purge_cutoff).await? => {
                fact.deleted_at()
            }
            tombstone => tombstone.and_then(|fact| repaired(fact).deleted_at()),
        };
        let before = Box::new(head.projection.clone());
        let life = Life::present(self, (tenant, artifact), head, Undone::Included);
        let (after, _) = life.fold(deletion, None, repaired).await?;
        Ok(Example::Merged { before, after: Box::new(after) })
    }
}

/// What selected repeats have done to a transition that is not selected.
fn remainders_of_repeats(write: &Logged, selection: &Selection) -> Vec<(ArtifactId, Remainder)> {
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

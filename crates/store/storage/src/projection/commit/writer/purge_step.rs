//! The part of a purge that one group does. [`crate::projection::purging`] finds the artifacts.

use std::sync::atomic::Ordering;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, Purge};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v2::StoredHead;

use super::{Writer, token_of};
use crate::engine::Table;
use crate::error::{ReadError, WriteError};
use crate::projection::layout;

/// The most transitions in one step: clients' writes wait meanwhile.
const TRANSITIONS_MAX: usize = 1_024;

pub(super) struct PurgeStep<'w> {
    writer: &'w mut Writer,
    /// The artifacts that were deleted by this time are due.
    until: UnixNanos,
    transitions_left: usize,
}

impl<'w> PurgeStep<'w> {
    pub(super) const fn new(writer: &'w mut Writer, until: UnixNanos) -> Self {
        Self { writer, until, transitions_left: TRANSITIONS_MAX }
    }

    /// Purges artifacts, given by the keys of their heads, up to the limit of a step. Skips those that cannot be read.
    pub(super) fn run(mut self, artifacts: &[Vec<u8>]) -> Result<(), WriteError> {
        // It takes room before it gives any.
        self.writer.group.check_room()?;
        for (tenant, artifact) in artifacts.iter().filter_map(|key| layout::names_of_head(key)) {
            if let Err(error) = self.purge_artifact(&tenant, &artifact) {
                tracing::error!(%tenant, artifact = artifact.as_str(), %error, "cannot purge a deleted artifact");
            }
            if self.transitions_left == 0 {
                break;
            }
        }
        Ok(())
    }

    /// The artifact's deletion hides the purged facts, so it reads as before wherever this stops.
    fn purge_artifact(&mut self, tenant: &TenantId, artifact: &ArtifactId) -> Result<(), ReadError> {
        let mut head = self.writer.head(tenant, artifact)?;
        let facts = self.writer.group.staging.purgeable_facts((tenant, artifact, &head), self.until);
        let facts: Vec<Fact> = facts.take(self.transitions_left).collect::<Result<_, _>>()?;
        let purged = facts.iter().try_for_each(|fact| self.purge_fact(tenant, &mut head, fact));
        let group = &mut self.writer.group;
        let is_bare =
            purged.is_ok() && group.staging.facts_of(tenant, artifact, &head.history, None).take(2).count() == 1;
        if is_bare {
            head.history.apart = None;
            head.purged_up_to = None;
        } else if let Some(last) = facts.last().filter(|_| purged.is_ok()) {
            // Neither the next step nor the next purge reads the remainders again.
            head.purged_up_to = if self.transitions_left == 0 { Some(last.place()) } else { head.projection.floor() };
        }
        let head_key = layout::head(tenant, artifact);
        if !facts.is_empty() {
            let had_lost = !head.projection.decisions.lost.is_empty();
            head.projection.decisions.forget_purged();
            group.staging.put_conflict(&head_key, had_lost, &head.projection);
        }
        // Before anything else can fail: the head must not name a removed fact.
        group.change(&head_key, token_of(&head.projection, artifact), head);
        if is_bare {
            for (key, _) in group.staging.scan(Table::Meta, &layout::reuses(tenant, artifact))? {
                group.staging.remove(Table::Meta, key);
            }
        }
        purged
    }

    fn purge_fact(&mut self, tenant: &TenantId, head: &mut StoredHead, fact: &Fact) -> Result<(), ReadError> {
        self.transitions_left -= 1;
        let writer = &mut *self.writer;
        if !fact.is_remainder {
            let remainder = (head.projection.purge_of(fact, self.until) == Purge::Reduce).then(|| fact.reduced());
            writer.replace(tenant, head, fact, remainder.as_ref())?;
            writer.group.staging.remove_local_rows(tenant, fact);
            writer.need_compaction();
            writer.shared.purged_transitions.fetch_add(1, Ordering::Relaxed);
        }
        writer.shared.purge_progress.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}

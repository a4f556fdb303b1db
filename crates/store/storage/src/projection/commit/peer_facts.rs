//! Merges the facts of peers.
//!
//! They are committed in the same groups as posts. Another node has accepted them, so only the clock or a full disk can refuse one: a fact from too
//! far ahead is refused with the rest of its page, and its origin offers it again. The watermark of a peer's feed is committed with its
//! facts, so a restart resumes there.

use plimsoll_domain::coverage::{self, Mark};
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{Fact, IdScope, RefRows};
use plimsoll_wire::record::v1::{self, StoredFact, StoredWatermark};
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::Table;
use crate::error::{ReadError, WriteError};
use crate::projection::commit::budget::{Budget, weight_of};
use crate::projection::commit::group::Group;
use crate::projection::commit::lookup::Known;
use crate::projection::commit::request::{Accepted, Delivery, Outcome};
use crate::projection::commit::staging::LocatedFact;
use crate::projection::layout;

impl Group<'_> {
    /// Merges the facts of a delivery, and leaves in it those that the budget has no room for. If one cannot be merged, its error is the
    /// last outcome, and the rest is dropped.
    pub(super) fn receive(&mut self, delivery: &mut Delivery, outcomes: &mut Vec<Outcome>, budget: &mut Budget) {
        let mut undecided = std::mem::take(&mut delivery.facts).into_iter();
        let mut reached = delivery.after;
        let mut is_refused = false;
        while !budget.is_spent()
            && !is_refused
            && let Some((sequence, StoredFact { tenant, fact })) = undecided.next()
        {
            let outcome = self.receive_fact(&tenant, &fact);
            budget.spend(weight_of(fact.transition()));
            is_refused = outcome.is_err();
            outcomes.push(outcome);
            if !is_refused {
                reached = sequence;
            }
        }
        if is_refused {
            coverage::hit(Mark::DeliveryCutShort);
        } else {
            delivery.facts = undecided.collect();
        }
        if delivery.facts.is_empty() && (!is_refused || planted::has(Bug::WatermarkBeforeFacts)) {
            reached = delivery.up_to;
        }
        let watermark = StoredWatermark { incarnation: delivery.incarnation, sequence: reached };
        if let Err(failure) = self.note_watermark(delivery.peer, delivery.after, watermark) {
            outcomes.push(Err(failure.into()));
            delivery.facts.clear();
        }
        delivery.after = reached;
    }

    /// Merges facts that were missing here, each for itself: they come from no feed, and those that cannot be merged now
    /// are missed again. It leaves those that the budget has no room for.
    pub(super) fn absorb(&mut self, facts: &mut Vec<StoredFact>, outcomes: &mut Vec<Outcome>, budget: &mut Budget) {
        let mut undecided = std::mem::take(facts).into_iter();
        while !budget.is_spent()
            && let Some(StoredFact { tenant, fact }) = undecided.next()
        {
            outcomes.push(self.receive_fact(&tenant, &fact));
            budget.spend(weight_of(fact.transition()));
        }
        *facts = undecided.collect();
    }

    /// Advances the watermark of a peer's feed, unless the page begins after a gap: an earlier page was cut short, and its rest is
    /// offered again. A new incarnation starts at 0.
    fn note_watermark(&mut self, peer: NodeId, after: u64, reached: StoredWatermark) -> Result<(), ReadError> {
        let key = layout::watermark(peer);
        let stored = self.staging.get(Table::Meta, &key)?.map(|value| v1::decode_watermark(&value)).transpose()?;
        let before = match stored {
            Some(stored) if stored.incarnation == reached.incarnation => stored.sequence,
            _ => 0,
        };
        if after <= before && reached.sequence > before {
            self.staging.put(Table::Meta, key, v1::encode_watermark(reached));
        }
        Ok(())
    }

    fn receive_fact(&mut self, tenant: &TenantId, fact: &Fact) -> Result<Accepted, WriteError> {
        self.observe(fact.last)?;
        let Known { in_artifact: known, elsewhere } = self.staging.known_fact(tenant, fact)?;
        // Most are too young, and cost no look at their artifact.
        if known.is_none() && fact.last.time <= self.state.shared.purged_until() {
            let projection = self.head(tenant, fact.artifact())?.projection;
            if projection.purges(fact, self.state.shared.purged_until()) {
                coverage::hit(Mark::PurgedFactArrived);
                return Ok(Accepted::unchanged(&projection, fact));
            }
        }
        if known.as_ref().is_none_or(|known| known.fact != *fact) {
            self.check_room()?;
        }
        match elsewhere.filter(|_| known.is_none() && fact.id_scope == IdScope::Tenant) {
            None => self.merge(tenant, fact, known),
            Some(holder) => self.keep_both(tenant, fact, holder),
        }
    }

    /// Two nodes have accepted one transition id for two artifacts. The greater artifact gives up its claim to the id: see [`IdScope`].
    fn keep_both(&mut self, tenant: &TenantId, fact: &Fact, holder: LocatedFact) -> Result<Accepted, WriteError> {
        coverage::hit(Mark::IdKeptTwice);
        let artifacts = [holder.fact.artifact().as_str(), fact.artifact().as_str()];
        tracing::info!(%tenant, ?artifacts, "two nodes accepted one transition id for two artifacts: both are kept");
        let within_artifact = |fact: &Fact| Fact { id_scope: IdScope::Artifact, ..fact.clone() };
        if fact.artifact() > holder.fact.artifact() {
            return self.merge(tenant, &within_artifact(fact), None);
        }
        self.merge(tenant, &within_artifact(&holder.fact), Some(holder))?;
        self.merge(tenant, fact, None)
    }

    fn merge(&mut self, tenant: &TenantId, fact: &Fact, known: Option<LocatedFact>) -> Result<Accepted, WriteError> {
        let (head, rows) = self.state_for(tenant, fact, known.as_ref())?;
        self.admit(tenant, fact, known, head, rows)
    }

    /// The head and the refs that a fact is merged into.
    pub(super) fn state_for(
        &mut self,
        tenant: &TenantId,
        fact: &Fact,
        known: Option<&LocatedFact>,
    ) -> Result<(StoredHead, RefRows), ReadError> {
        let head = self.head(tenant, fact.artifact())?;
        let replaced = known.and_then(|known| known.fact.transition());
        let rows = self.rows(tenant, &head, fact.transition().into_iter().chain(replaced))?;
        Ok((head, rows))
    }
}

//! Finds the writes of a tenant that a selection matches, in the order of the log.
//!
//! No index serves this, so a post writes no row for it. The marks of the log tell where the writes since some time begin, and the history
//! of an artifact tells where its writes are.

use std::ops::ControlFlow;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, Projection, Repeats, Selection, Signature};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v2::{FactLocation, StoredHead};
use plimsoll_wire::record::{v1, v2, v6};

use crate::engine::{Direction, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::commit::staging::Staging;
use crate::projection::history_walk::Between;
use crate::projection::lost::Loss;
use crate::projection::pages::{PAGE_ROWS_MAX, YIELD_ROWS};
use crate::projection::projections::{Projections, retry_if_moved};
use crate::projection::{layout, packed_facts};

/// The most facts that one page looks at. Most are passed over by their first bytes, so this takes some tens of milliseconds.
const FACTS_MAX: u64 = 50_000;

/// A page ends with the write that reaches this size.
const BYTES_MAX: usize = 2 << 20;

type IsWanted<'a> = &'a (dyn Fn(&Fact, &Repeats) -> bool + Sync);

const ALL: IsWanted<'_> = &|_, _| true;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogOrder {
    OldestFirst,
    NewestFirst,
}

/// A write that the selection matches, or that a matching repeat or repair has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Logged {
    pub sequence: u64,
    pub fact: Fact,
    /// Whether it is a transition that a deletion hides.
    pub is_hidden: bool,
    /// See [`Projection::supersedes`].
    pub is_superseded: bool,
    /// Whether it is a lost decision, or was one until it was settled.
    pub is_lost: bool,
    pub repeats: Repeats,
}

impl Logged {
    pub(super) const fn fact(&self) -> &Fact {
        &self.fact
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogPage {
    pub writes: Vec<Logged>,
    /// The last sequence that was looked at.
    pub reached: u64,
    pub is_last: bool,
    /// As [`Changes::moved_up_to`](crate::projection::Changes::moved_up_to).
    pub moved_up_to: u64,
}

impl Projections {
    /// A page of the durable writes, from the one beyond the sequence `reached` on.
    pub async fn writes(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        (order, reached): (LogOrder, Option<u64>),
        limit: usize,
    ) -> Result<LogPage, ReadError> {
        self.wanted_writes(tenant, (selection, ALL), (order, reached), limit).await
    }

    /// Like [`Projections::writes`], with a further filter. A write that it leaves out costs no read of its artifact.
    pub(super) async fn wanted_writes(
        &self,
        tenant: &TenantId,
        (selection, is_wanted): (&Selection, IsWanted<'_>),
        (order, reached): (LogOrder, Option<u64>),
        limit: usize,
    ) -> Result<LogPage, ReadError> {
        let collector = || Collector { is_wanted, ..Collector::new(self, tenant, selection, limit) };
        if let Some(artifact) = &selection.artifact
            && let Some(page) = retry_if_moved(|| collector().of_artifact(artifact, order, reached)).await?
        {
            return Ok(page);
        }
        match order {
            LogOrder::OldestFirst => collector().forward(reached.unwrap_or(0)).await,
            LogOrder::NewestFirst => collector().backward(reached).await,
        }
    }

    /// A page of the durable writes after a sequence. It always reads the log itself, so that a follower's position can pass other facts.
    pub async fn writes_after(
        &self,
        tenant: &TenantId,
        selection: &Selection,
        after: u64,
        limit: usize,
    ) -> Result<LogPage, ReadError> {
        Collector::new(self, tenant, selection, limit).forward(after).await
    }

    /// A sequence up to which all facts were stamped before a time.
    fn sequence_before(&self, time: Option<UnixNanos>) -> Result<u64, ReadError> {
        match time.and_then(|time| time.get().checked_sub(1)) {
            Some(nanos) => self.marked_sequence(UnixNanos::new(nanos)),
            None => Ok(0),
        }
    }

    /// The repeats that have changed a transition. Of those before the upgrade of the store, this node knows only the ones that it received.
    pub(super) fn repeats_of(&self, tenant: &TenantId, fact: &Fact) -> Result<Repeats, ReadError> {
        let Some(transition) = fact.transition().filter(|_| fact.has_several_stamps()) else {
            return Ok(fact.noted_repeats());
        };
        let key = layout::repeats(tenant, &transition.artifact, &transition.id);
        Ok(layout::read_meta(&*self.engine, &key, v6::decode_repeats)?.join(fact.noted_repeats()))
    }
}

/// A page in the making.
struct Collector<'a> {
    projections: &'a Projections,
    tenant: &'a TenantId,
    selection: &'a Selection,
    is_wanted: IsWanted<'a>,
    limit: usize,
    writes: Vec<Logged>,
    /// The indexes of the writes for which only the history can tell whether they were lost.
    maybe_lost: Vec<usize>,
    bytes: usize,
    /// The greatest sequence that the page depends on.
    newest: u64,
}

impl<'a> Collector<'a> {
    const fn new(projections: &'a Projections, tenant: &'a TenantId, selection: &'a Selection, limit: usize) -> Self {
        Self {
            projections,
            tenant,
            selection,
            is_wanted: ALL,
            limit,
            writes: Vec::new(),
            maybe_lost: Vec::new(),
            bytes: 0,
            newest: 0,
        }
    }

    async fn forward(mut self, after: u64) -> Result<LogPage, ReadError> {
        let projections = self.projections;
        let after = after.max(projections.sequence_before(self.selection.since)?);
        let mut reached = after;
        let mut moved_up_to = 0;
        loop {
            let start = projections.begin_read();
            let scan = projections.follow(reached, u64::MAX, |sequence, record| {
                self.offer_record(sequence, record)?;
                reached = sequence;
                Ok(if self.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            })?;
            reached = scan.ended_at.unwrap_or(reached);
            if !scan.whole {
                projections.synced_since(start).await?;
                moved_up_to = projections.shared.durable();
            }
            let is_last = scan.ended_at.is_some() && reached >= moved_up_to;
            if is_last || self.is_full() || reached - after >= FACTS_MAX {
                return Ok(LogPage { moved_up_to, ..self.finish(reached, is_last).await? });
            }
            tokio::task::yield_now().await;
        }
    }

    async fn backward(mut self, before: Option<u64>) -> Result<LogPage, ReadError> {
        let projections = self.projections;
        let before = before.unwrap_or_else(|| projections.shared.durable() + 1);
        let oldest = projections.sequence_before(self.selection.since)?;
        let packs = KeyRange::prefix_to(&[], layout::log(before));
        let mut looked_at = 0;
        for row in projections.engine.scan(Table::Log, packs, Direction::Backward) {
            let (key, pack) = row?;
            for (sequence, record) in packed_facts::facts_of(&key, &pack)?.into_iter().rev() {
                if sequence <= oldest {
                    return self.finish(0, true).await;
                }
                if sequence >= before {
                    continue;
                }
                self.offer_record(sequence, record)?;
                if self.is_full() || before - sequence >= FACTS_MAX {
                    return self.finish(sequence, false).await;
                }
                looked_at += 1;
                if looked_at % YIELD_ROWS == 0 {
                    tokio::task::yield_now().await;
                }
            }
        }
        self.finish(0, true).await
    }

    /// `None` if the history is so long that sorting it for each page would cost more than reading the log.
    async fn of_artifact(
        mut self,
        artifact: &ArtifactId,
        order: LogOrder,
        reached: Option<u64>,
    ) -> Result<Option<LogPage>, ReadError> {
        let head = self.projections.head(self.tenant, artifact)?.unwrap_or_default();
        self.newest = head.sequence;
        let Some(mut locations) = self.locations_in(artifact, &head)? else { return Ok(None) };
        locations.sort_by_key(|location| location.sequence);
        match order {
            LogOrder::OldestFirst => locations.retain(|location| Some(location.sequence) > reached),
            LogOrder::NewestFirst => {
                locations.retain(|location| reached.is_none_or(|reached| location.sequence < reached));
                locations.reverse();
            }
        }
        for (index, location) in locations.iter().enumerate() {
            let stored = self.projections.fact_at(*location)?;
            self.offer(location.sequence, stored.ok_or(ReadError::Dangling { sequence: location.sequence })?.fact)?;
            if self.is_full() && index + 1 < locations.len() {
                return self.finish(location.sequence, false).await.map(Some);
            }
            if index % YIELD_ROWS == YIELD_ROWS - 1 {
                tokio::task::yield_now().await;
            }
        }
        self.finish(head.sequence, true).await.map(Some)
    }

    /// Where those facts of an artifact are that the selection may match. `None` if its history is too long.
    fn locations_in(&self, artifact: &ArtifactId, head: &StoredHead) -> Result<Option<Vec<FactLocation>>, ReadError> {
        if let Some(id) = &self.selection.transition {
            let known = Staging::over(&self.projections.engine).known_transition(self.tenant, artifact, id)?;
            return Ok(Some(Vec::from_iter(known.in_artifact.map(|known| known.location))));
        }
        let prefix = layout::of_artifact(self.tenant, artifact);
        let entries = self.projections.entries(&prefix, &head.history, Between::default(), Direction::Backward);
        let locations = entries.take(PAGE_ROWS_MAX).map(|entry| Ok(entry?.1));
        let mut locations: Vec<FactLocation> = locations.collect::<Result<_, ReadError>>()?;
        if locations.len() == PAGE_ROWS_MAX {
            return Ok(None);
        }
        let too_old = self.projections.sequence_before(self.selection.since)?;
        locations.retain(|location| location.sequence > too_old);
        Ok(Some(locations))
    }

    /// Decodes no more of a record than it takes to pass over it.
    fn offer_record(&mut self, sequence: u64, record: &[u8]) -> Result<(), ReadError> {
        let (first, last) = v1::decode_fact_stamps(record)?;
        if !self.selection.may_match_between(first, last) {
            return Ok(());
        }
        let (tenant, artifact) = v1::decode_fact_names(record)?;
        if tenant != *self.tenant || !self.selection.matches_artifact(&artifact) {
            return Ok(());
        }
        self.offer(sequence, v1::decode_fact(record)?.fact)
    }

    fn offer(&mut self, sequence: u64, fact: Fact) -> Result<(), ReadError> {
        if (fact.is_remainder && !self.selection.includes_remainders) || !self.selection.matches_names(&fact) {
            return Ok(());
        }
        let repeats = self.projections.repeats_of(self.tenant, &fact)?;
        let is_selected = |repeat: &Signature| self.selection.matches_acceptance(Some(&repeat.author), repeat.stamp);
        let has_selected_repeat = repeats.backdated.iter().chain(&repeats.resolved).any(is_selected);
        if !self.selection.matches(&fact) && !has_selected_repeat && !self.selection.matches_repair_of(&fact) {
            return Ok(());
        }
        if !(self.is_wanted)(&fact, &repeats) {
            return Ok(());
        }
        let projection = self.projection_for(&fact)?;
        let is_hidden = fact.transition().is_some() && projection.hides(fact.place());
        let is_superseded = projection.supersedes(&fact);
        let loss = Loss::of(&fact, &projection.decisions);
        self.maybe_lost.extend((loss == Loss::Unknown).then_some(self.writes.len()));
        self.newest = self.newest.max(sequence);
        self.bytes += fact.transition().map_or(0, |transition| transition.text_bytes());
        self.writes.push(Logged { sequence, fact, is_hidden, is_superseded, is_lost: loss == Loss::Lost, repeats });
        Ok(())
    }

    /// The projection of a fact's artifact. Its attributes are decoded only for a transition without a status, which is judged by them.
    fn projection_for(&mut self, fact: &Fact) -> Result<Projection, ReadError> {
        let key = layout::head(self.tenant, fact.artifact());
        let Some(row) = self.projections.engine.get(Table::Head, &key)? else { return Ok(Projection::default()) };
        let needs_attributes = fact.transition().is_some_and(|transition| transition.status.is_none());
        let head = if needs_attributes { v2::decode_head(&row)? } else { v2::scan_head(&row)?.base };
        self.newest = self.newest.max(head.sequence);
        Ok(head.projection)
    }

    const fn is_full(&self) -> bool {
        self.writes.len() >= self.limit || self.bytes >= BYTES_MAX
    }

    async fn finish(mut self, reached: u64, is_last: bool) -> Result<LogPage, ReadError> {
        let (projections, tenant) = (self.projections, self.tenant);
        for index in self.maybe_lost {
            let fact = &self.writes[index].fact;
            let read = || async {
                let head = projections.head(tenant, fact.artifact())?.unwrap_or_default();
                projections.wait_durable(head.sequence).await?;
                projections.is_or_was_lost(tenant, &head, fact).await
            };
            self.writes[index].is_lost = retry_if_moved(read).await?;
        }
        projections.wait_durable(self.newest).await?;
        Ok(LogPage { writes: self.writes, reached, is_last, moved_up_to: 0 })
    }
}

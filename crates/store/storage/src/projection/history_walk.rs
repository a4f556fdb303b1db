//! Goes through the history of an artifact while the writer may change it.

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, Place};
use plimsoll_wire::record::v2::{self, FactLocation, StoredHead, StoredHistory};

use crate::engine::{Direction, Table};
use crate::error::ReadError;
use crate::projection::projections::Projections;
use crate::projection::{layout, packed_facts};

type Entries<'a> = Box<dyn Iterator<Item = Result<(Place, FactLocation), ReadError>> + Send + 'a>;

/// The places between two others, which are left out. `None` sets no limit.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Between {
    pub(super) after: Option<Place>,
    pub(super) before: Option<Place>,
}

/// Reads the facts of an artifact one at a time, and lets other tasks run meanwhile, also while it passes over unwanted ones.
///
/// A repair moves each fact that it changes to the end of the log. The walk reads such a fact there, so that it need not start over.
pub(super) struct Walk<'a> {
    projections: &'a Projections,
    tenant: &'a TenantId,
    artifact: &'a ArtifactId,
    entries: Entries<'a>,
    is_wanted: fn(&Fact) -> bool,
    /// The walk ends at a deletion before this place, unless that is undone.
    last_life: Option<Place>,
    /// The first sequence and the row of the pack that was read last. The next fact is often in it too.
    pack: Option<(u64, Vec<u8>)>,
    newest: u64,
}

impl<'a> Walk<'a> {
    pub(super) fn new(
        projections: &'a Projections,
        (tenant, artifact, head): (&'a TenantId, &'a ArtifactId, &'a StoredHead),
        (between, direction): (Between, Direction),
        is_wanted: fn(&Fact) -> bool,
    ) -> Self {
        let entries = projections.entries(&layout::of_artifact(tenant, artifact), &head.history, between, direction);
        Self { projections, tenant, artifact, entries, is_wanted, last_life: None, pack: None, newest: head.sequence }
    }

    /// Ends the walk at the deletion before a place, if one is given.
    pub(super) fn within_life_of(self, place: Option<Place>) -> Self {
        Self { last_life: place, ..self }
    }

    /// The greatest sequence of the head and of the facts that were read or passed over. A reader waits until it is durable.
    pub(super) const fn newest(&self) -> u64 {
        self.newest
    }

    /// # Errors
    /// [`ReadError::Dangling`] if a fact has left its place, because it was purged or given an earlier time.
    pub(super) async fn next(&mut self) -> Result<Option<Fact>, ReadError> {
        while let Some((place, location)) = self.entries.next().transpose()? {
            let fact = self.follow(place, location)?;
            tokio::task::coop::consume_budget().await;
            if Some(place) < self.last_life && fact.transition().is_none() && !fact.is_undone() {
                break;
            }
            if (self.is_wanted)(&fact) {
                return Ok(Some(fact));
            }
        }
        Ok(None)
    }

    /// The fact at a place, which was at `location` when its entry was read.
    fn follow(&mut self, place: Place, mut location: FactLocation) -> Result<Fact, ReadError> {
        loop {
            if let Some(fact) = self.fact_at(location)? {
                self.newest = self.newest.max(location.sequence);
                return Ok(fact);
            }
            let moved = self.present_location(place)?.filter(|present| present.sequence > location.sequence);
            location = moved.ok_or(ReadError::Dangling { sequence: location.sequence })?;
        }
    }

    fn fact_at(&mut self, location: FactLocation) -> Result<Option<Fact>, ReadError> {
        let first = location.pack();
        if self.pack.as_ref().is_none_or(|(last, _)| *last != first) {
            self.pack = self.projections.engine.get(Table::Log, &layout::log(first))?.map(|row| (first, row));
        }
        let Some((_, pack)) = &self.pack else { return Ok(None) };
        let stored = packed_facts::fact_in(pack, location)?;
        let own = stored.filter(|stored| stored.tenant == *self.tenant && stored.fact.artifact() == self.artifact);
        Ok(own.map(|stored| stored.fact))
    }

    fn present_location(&self, place: Place) -> Result<Option<FactLocation>, ReadError> {
        let head = self.projections.head(self.tenant, self.artifact)?.unwrap_or_default();
        if let Some((_, location)) = head.history.recent.iter().find(|(recent, _)| *recent == place) {
            return Ok(Some(*location));
        }
        let key = layout::history(&layout::of_artifact(self.tenant, self.artifact), place);
        let row = self.projections.engine.get(Table::History, &key)?;
        Ok(row.map(|row| v2::decode_location(&row)).transpose()?)
    }
}

impl Projections {
    /// The entries of a history, by place. The latest are in the head, and the others in the table. An entry that has moved to the table
    /// since the head was read appears once.
    pub(crate) fn entries<'a>(
        &'a self,
        prefix: &[u8],
        history: &'a StoredHistory,
        Between { after, before }: Between,
        direction: Direction,
    ) -> Entries<'a> {
        let is_between = move |place: Place| Some(place) > after && before.is_none_or(|before| place < before);
        let recent = history.recent.iter().filter(move |(place, _)| is_between(*place)).map(|entry| Ok(*entry));
        let range = layout::history_range(prefix, history, after, before);
        let rows = range.into_iter().flat_map(move |range| self.engine.scan(Table::History, range, direction));
        let apart = rows.map(|row| {
            let (key, value) = row?;
            let location = v2::decode_location(&value)?;
            let place = layout::history_place(&key).ok_or(ReadError::Dangling { sequence: location.sequence })?;
            Ok((place, location))
        });
        match direction {
            Direction::Forward => Box::new(apart.chain(recent)),
            Direction::Backward => Box::new(recent.rev().chain(apart)),
        }
    }
}

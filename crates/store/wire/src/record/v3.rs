//! Version 3 of facts and heads: with the writer's time, callbacks and provenance.
//!
//! Each is the record of the version before, followed by the fields below. It is written only if it has something that the earlier version
//! cannot hold.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Fact, Place, Provenance};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use serde::{Deserialize, Serialize};

use super::RecordError;
use super::stamp::{StampV1, place};
use super::v2::StoredHead;

pub(super) const SCHEMA: u8 = 3;

/// Whether a fact is written in this version, which releases up to protocol 13 cannot read.
pub fn is_needed_for(fact: &Fact) -> bool {
    let is_callback = fact.transition().is_some_and(|transition| transition.status.is_none());
    fact.provenance.is_some() || fact.occurred_at.is_some() || is_callback
}

/// Follows a fact of version 1, in which the status of a callback is empty.
#[derive(Serialize, Deserialize)]
pub(super) struct FactV3<'a> {
    occurred_at: Option<u64>,
    /// The author, and the previous tombstone.
    #[serde(borrow)]
    provenance: Option<(&'a str, Option<StampV1>)>,
}

impl<'a> FactV3<'a> {
    pub(super) fn of(fact: &'a Fact) -> Self {
        let provenance = fact
            .provenance
            .as_ref()
            .map(|Provenance { author, previous_tombstone }| (author.as_str(), previous_tombstone.map(StampV1::from)));
        Self { occurred_at: fact.occurred_at.map(UnixNanos::get), provenance }
    }

    pub(super) fn add_to(self, fact: &mut Fact) -> Result<(), RecordError> {
        if self.occurred_at.is_some() && fact.transition().is_none() {
            return Err(RecordError::Stamps);
        }
        fact.occurred_at = place(self.occurred_at, fact.first)?.occurred_at();
        if let Some((author, previous_tombstone)) = self.provenance {
            let previous_tombstone = previous_tombstone.map(Timestamp::from);
            fact.provenance = Some(Provenance { author: Author::parse(author)?, previous_tombstone });
        }
        Ok(())
    }
}

/// Follows a head of version 2, which has the stamps of its places: the writer's time of each.
#[derive(Serialize, Deserialize)]
pub(super) struct HeadV3(Vec<Option<u64>>);

impl HeadV3 {
    /// Whether a place of the head has a writer's time.
    pub(super) fn is_needed_for(head: &StoredHead) -> bool {
        Self::times(head).any(|time| time.is_some())
    }

    pub(super) fn of(head: &StoredHead) -> Self {
        Self(Self::times(head).collect())
    }

    fn times(head: &StoredHead) -> impl Iterator<Item = Option<u64>> {
        let winner = head.projection.winner.iter().map(|winner| winner.place);
        let places = winner.chain(head.history.apart).chain(head.history.recent.iter().map(|(place, _)| *place));
        places.map(|place| place.occurred_at().map(UnixNanos::get))
    }

    pub(super) fn add_to(self, head: &mut StoredHead) -> Result<(), RecordError> {
        let winner = head.projection.winner.iter_mut().map(|winner| &mut winner.place);
        let recent = head.history.recent.iter_mut().map(|(place, _)| place);
        let places: Vec<&mut Place> = winner.chain(&mut head.history.apart).chain(recent).collect();
        if places.len() != self.0.len() {
            return Err(RecordError::Name("list of times"));
        }
        for (stored, time) in places.into_iter().zip(self.0) {
            *stored = place(time, stored.stamp())?;
        }
        Ok(())
    }
}

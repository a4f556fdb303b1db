//! Closed times: how one node tells another which facts a reader has seen.
//!
//! Each log has its own order, so a sequence means nothing elsewhere. Stamps do: a node that has every fact stamped up to some time has
//! *closed* that time, and any other node can tell which of its own facts that covers. `cluster` finds out what is closed; the store keeps
//! it over restarts, with marks that say where in the log to begin looking.

use plimsoll_domain::id::NodeId;
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v1;

use crate::engine::{Direction, KeyRange, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::layout;
use crate::projection::projections::Projections;

/// The least number of facts from one mark to the next: a page of the feed.
const FACTS_BETWEEN_MARKS: u64 = 1_000;

/// Every fact that one of some members has stamped up to a time. The default covers no fact.
///
/// The members are named because a node that joins later may bring facts with older stamps, as when it took writes before it reached a seed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClosedTime {
    pub time: UnixNanos,
    /// The last 16 bits of their ids, ascending. A whole id for each would make every event of a large cluster kilobytes long.
    members: Vec<u16>,
}

impl ClosedTime {
    pub fn new(time: UnixNanos, members: impl IntoIterator<Item = NodeId>) -> Self {
        Self::of_tags(time, members.into_iter().map(tag).collect())
    }

    pub(crate) fn of_tags(time: UnixNanos, mut members: Vec<u16>) -> Self {
        members.sort_unstable();
        members.dedup();
        Self { time, members }
    }

    pub(crate) fn tags(&self) -> &[u16] {
        &self.members
    }

    /// Whether it covers nothing, because its node has never heard from all members.
    pub const fn is_unknown(&self) -> bool {
        self.members.is_empty()
    }

    pub fn includes(&self, member: NodeId) -> bool {
        self.has_tag(tag(member))
    }

    fn has_tag(&self, tag: u16) -> bool {
        self.members.binary_search(&tag).is_ok()
    }

    /// Whether it covers a fact with this first and last stamp.
    pub fn covers(&self, first: Timestamp, last: Timestamp) -> bool {
        last.time <= self.time && self.includes(first.node) && self.includes(last.node)
    }

    /// Whether it covers all that the members of `other` have stamped up to a time.
    pub fn reaches(&self, time: UnixNanos, other: &Self) -> bool {
        self.time >= time && other.members.iter().all(|tag| self.has_tag(*tag))
    }

    /// What both cover.
    #[must_use]
    pub fn common(&self, other: &Self) -> Self {
        let members = self.members.iter().copied().filter(|tag| other.has_tag(*tag));
        Self { time: self.time.min(other.time), members: members.collect() }
    }
}

const fn tag(node: NodeId) -> u16 {
    (node.number() & 0xffff) as u16
}

impl Projections {
    /// The latest closed time that was stored.
    pub fn stored_closed_time(&self) -> Result<ClosedTime, ReadError> {
        let (time, members) = layout::read_meta(&*self.engine, layout::CLOSED, v1::decode_closed_time)?;
        Ok(ClosedTime::of_tags(time, members))
    }

    /// Stores a closed time, and marks the end of the log if that has grown by a page. Returns once both are durable.
    pub async fn store_closed_time(&self, closed: &ClosedTime) -> Result<(), WriteError> {
        let mut rows = vec![(layout::CLOSED.to_vec(), Some(v1::encode_closed_time(closed.time, &closed.members)))];
        let end = self.progress();
        if end.durable >= self.marked_sequence(end.latest)? + FACTS_BETWEEN_MARKS {
            rows.push((layout::mark(end.latest), Some(v1::encode_number(end.durable))));
        }
        self.write_durably(Work::Meta(rows)).await
    }

    /// A sequence up to which no fact is stamped later than a time: that of the latest such mark, or 0.
    pub fn marked_sequence(&self, time: UnixNanos) -> Result<u64, ReadError> {
        let marks = KeyRange::prefix_to(layout::MARK_PREFIX, layout::mark(time));
        let latest = self.engine.scan(Table::Meta, marks, Direction::Backward).next().transpose()?;
        Ok(latest.map(|(_, value)| v1::decode_number(&value)).transpose()?.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn stamp(time: u64, node: u64) -> Timestamp {
        Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) }
    }

    fn closed_times() -> impl Strategy<Value = ClosedTime> {
        let members = prop::collection::vec((0..4_u64).prop_map(NodeId::new), 0..4);
        (0..8_u64, members).prop_map(|(time, members)| ClosedTime::new(UnixNanos::new(time), members))
    }

    #[test]
    fn an_old_fact_of_a_node_that_joined_later_is_not_covered() {
        let closed = ClosedTime::new(UnixNanos::new(10), [1, 2].map(NodeId::new));
        assert!(closed.covers(stamp(3, 1), stamp(10, 2)));
        assert!(!closed.covers(stamp(3, 1), stamp(11, 2)), "a callback came later");
        assert!(!closed.covers(stamp(3, 7), stamp(3, 7)));
        assert!(!closed.covers(stamp(3, 7), stamp(4, 1)));
    }

    proptest! {
        #[test]
        fn the_common_part_covers_exactly_what_both_cover(one in closed_times(), other in closed_times(), time in 0..8_u64, node in 0..4_u64) {
            let covers = |closed: &ClosedTime| closed.covers(stamp(time, node), stamp(time, node));
            prop_assert_eq!(covers(&one.common(&other)), covers(&one) && covers(&other));
            prop_assert!(!one.reaches(other.time, &other) || covers(&one) || !covers(&other));
        }
    }
}

//! Version vectors: which decisions of an artifact a node had.
//!
//! A node has its own earlier decisions, so the latest stamp from each node stands for all before it (Preguiça et al., "Dotted Version
//! Vectors", 2010). That keeps the size independent of the length of the history.

use std::cmp::Reverse;

use smallvec::SmallVec;

use crate::id::NodeId;
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// A vector keeps this many nodes, however old their stamps are. The floor is less exact: it also covers the old decisions of a node that
/// joins later.
const NODES_KEPT: usize = 8;

/// A set of stamps of one artifact's decisions.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Knowledge {
    /// It has the stamps of all nodes up to this time.
    floor: UnixNanos,
    /// The latest stamp of each node that has one after the floor, sorted by node.
    latest: SmallVec<[Timestamp; 3]>,
}

impl Knowledge {
    pub fn new(floor: UnixNanos, stamps: impl IntoIterator<Item = Timestamp>) -> Self {
        let mut knowledge = Self { floor, latest: SmallVec::new() };
        stamps.into_iter().for_each(|stamp| knowledge.add(stamp));
        knowledge
    }

    pub const fn floor(&self) -> UnixNanos {
        self.floor
    }

    pub fn latest(&self) -> &[Timestamp] {
        &self.latest
    }

    pub fn is_empty(&self) -> bool {
        self.latest.is_empty() && self.floor == UnixNanos::default()
    }

    /// The time up to which it has the stamps of a node.
    pub fn of(&self, node: NodeId) -> UnixNanos {
        self.index_of(node).map_or(self.floor, |at| self.latest[at].time)
    }

    pub fn covers(&self, stamp: Timestamp) -> bool {
        if planted::has(Bug::ConflictOverlooked) {
            return self.latest.iter().any(|latest| stamp.time <= latest.time);
        }
        stamp.time <= self.of(stamp.node)
    }

    pub fn includes(&self, other: &Self) -> bool {
        self.floor >= other.floor && other.latest.iter().all(|stamp| self.covers(*stamp))
    }

    /// Adds a stamp, and the earlier ones of its node.
    pub(super) fn add(&mut self, stamp: Timestamp) {
        match self.index_of(stamp.node) {
            Ok(at) => self.latest[at].time = self.latest[at].time.max(stamp.time),
            Err(at) if stamp.time > self.floor => self.latest.insert(at, stamp),
            Err(_) => {}
        }
    }

    pub(super) fn add_all(&mut self, other: &Self) {
        self.raise_floor(other.floor);
        other.latest.iter().for_each(|stamp| self.add(*stamp));
    }

    /// The same with fewer nodes, for a node that has every fact up to the time `closed`.
    #[must_use]
    pub(super) fn shortened(&self, closed: UnixNanos) -> Self {
        if planted::has(Bug::ConflictInvented) {
            return Self::new(self.floor, self.latest.iter().copied().max());
        }
        let mut short = self.clone();
        if self.latest.len() > NODES_KEPT {
            let mut times = Vec::from_iter(self.latest.iter().map(|stamp| stamp.time));
            times.sort_unstable_by_key(|time| Reverse(*time));
            short.raise_floor(times.into_iter().skip(NODES_KEPT).find(|time| *time <= closed).unwrap_or_default());
        }
        short
    }

    /// All its times. A change must keep their order.
    pub(super) fn times_mut(&mut self) -> impl Iterator<Item = &mut UnixNanos> {
        self.latest.iter_mut().map(|stamp| &mut stamp.time).chain([&mut self.floor])
    }

    fn raise_floor(&mut self, floor: UnixNanos) {
        if floor > self.floor {
            self.floor = floor;
            self.latest.retain(|stamp| stamp.time > floor);
        }
    }

    fn index_of(&self, node: NodeId) -> Result<usize, usize> {
        self.latest.binary_search_by_key(&node, |stamp| stamp.node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stamp(time: u64, node: u64) -> Timestamp {
        Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) }
    }

    fn of_nodes(count: u64) -> Knowledge {
        Knowledge::new(UnixNanos::default(), (1..=count).map(|node| stamp(10 * node, node)))
    }

    #[test]
    fn a_stamp_stands_only_for_the_earlier_ones_of_its_node() {
        let knowledge = of_nodes(2);
        assert!(knowledge.covers(stamp(9, 1)) && knowledge.covers(stamp(20, 2)));
        assert!(!knowledge.covers(stamp(11, 1)) && !knowledge.covers(stamp(1, 3)));
    }

    #[test]
    fn the_closed_time_replaces_old_nodes_and_no_later_stamp() {
        let long = of_nodes(60);
        for (closed, nodes) in [(0, 60), (305, 30), (1_000, NODES_KEPT)] {
            let short = long.shortened(UnixNanos::new(closed));
            assert_eq!(short.latest().len(), nodes, "closed at {closed}");
            assert!(short.includes(&long) && !short.covers(stamp(closed + 1, 61)), "closed at {closed}");
        }
    }

    #[test]
    fn a_short_vector_stays_exact() {
        let few = of_nodes(NODES_KEPT as u64);
        assert_eq!(few.shortened(UnixNanos::new(1_000)), few);
    }
}

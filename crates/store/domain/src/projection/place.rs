//! Places: the order of the facts of an artifact.

use std::fmt;

use crate::id::NodeId;
use crate::timestamp::{Timestamp, UnixNanos};

/// Where a fact stands in the history of its artifact: by when it happened, then by when it was first accepted.
///
/// Stamps are unique, so no two facts have the same place. Facts without an `occurred_at` sort as their stamps do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// Never after the time of `stamp`.
    time: UnixNanos,
    stamp: Timestamp,
}

impl Place {
    /// The place of a fact with this effective stamp. A time that is not before the stamp has no effect.
    pub fn new(occurred_at: Option<UnixNanos>, stamp: Timestamp) -> Self {
        Self { time: occurred_at.map_or(stamp.time, |time| time.min(stamp.time)), stamp }
    }

    /// Where a post will stand among the facts that its node has: its stamp will be later than all of theirs.
    pub(super) fn before_stamping(occurred_at: Option<UnixNanos>) -> Self {
        Self::new(occurred_at, Timestamp { time: UnixNanos::new(u64::MAX), node: NodeId::new(0) })
    }

    /// The least place whose time is after this one.
    pub const fn first_after(time: UnixNanos) -> Self {
        let time = UnixNanos::new(time.get().saturating_add(1));
        Self { time, stamp: Timestamp { time, node: NodeId::new(0) } }
    }

    /// The writer's time, or else that of the stamp.
    pub const fn time(self) -> UnixNanos {
        self.time
    }

    /// The least place after this one, for a range that is to include it.
    #[must_use]
    pub const fn successor(self) -> Self {
        let (node, carry) = self.stamp.node.number().overflowing_add(1);
        let time = UnixNanos::new(self.stamp.time.get().saturating_add(carry as u64));
        Self { time: self.time, stamp: Timestamp { time, node: NodeId::new(node) } }
    }

    /// The effective stamp.
    pub const fn stamp(self) -> Timestamp {
        self.stamp
    }

    /// The writer's time, if it decides the place.
    pub fn occurred_at(self) -> Option<UnixNanos> {
        (self.time < self.stamp.time).then_some(self.time)
    }

    /// Reads a place as [`fmt::Display`] writes it.
    pub fn parse(text: &str) -> Option<Self> {
        match text.split_once(' ') {
            None => Timestamp::parse(text).ok().map(Self::from),
            Some((time, stamp)) => Some(Self::new(Some(UnixNanos::parse(time)?), Timestamp::parse(stamp).ok()?)),
        }
    }
}

impl From<Timestamp> for Place {
    fn from(stamp: Timestamp) -> Self {
        Self { time: stamp.time, stamp }
    }
}

/// The stamp, after the writer's time and a space if there is one.
impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.occurred_at() {
            None => self.stamp.fmt(formatter),
            Some(time) => write!(formatter, "{time} {}", self.stamp),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(occurred_at: Option<u64>, time: u64, node: u64) -> Place {
        Place::new(occurred_at.map(UnixNanos::new), Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) })
    }

    #[test]
    fn places_go_by_the_time_of_the_writer_and_then_by_stamp() {
        let places =
            [place(Some(4), 9, 1), place(None, 5, 2), place(Some(5), 6, 2), place(Some(5), 7, 1), place(None, 6, 1)];
        assert!(places.is_sorted_by(|one, next| one < next));
        for place in places {
            assert_eq!(Place::parse(&place.to_string()), Some(place));
        }
    }

    #[test]
    fn a_time_that_is_not_before_the_stamp_has_no_effect() {
        assert_eq!([place(Some(5), 5, 1), place(Some(8), 5, 1)], [place(None, 5, 1); 2]);
    }
}

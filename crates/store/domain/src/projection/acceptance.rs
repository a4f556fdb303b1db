//! Acceptances: what a node knew when it accepted a decision.

use super::knowledge::Knowledge;
use super::metadata::Tag;
use crate::digester::Digester;
use crate::timestamp::{Timestamp, UnixNanos};

/// The circumstances in which one node has accepted a decision. They never change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acceptance {
    pub stamp: Timestamp,
    /// The decisions that the node had, and those that they knew.
    pub knowledge: Knowledge,
    /// Whether it gave the status there, or deleted the artifact. A late post does neither.
    pub has_won: bool,
    /// Whether a person made it. Only then can it conflict with another decision of its author.
    pub by_person: bool,
    /// The stamps of the lost decisions that the node reported until then.
    pub settles: Vec<Timestamp>,
}

/// The acceptances of one fact, sorted by stamp. It has several if a retry went to another node.
///
/// Only decisions have any, and only since release 0.3.0.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Acceptances(Vec<Acceptance>);

impl Acceptances {
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Acceptance> {
        self.0.iter()
    }

    /// Whether any of them is known.
    pub(super) fn are_in(&self, knowledge: &Knowledge) -> bool {
        self.iter().any(|acceptance| knowledge.covers(acceptance.stamp))
    }

    /// All times in them. A change must keep their order.
    pub fn times_mut(&mut self) -> impl Iterator<Item = &mut UnixNanos> {
        self.0.iter_mut().flat_map(|Acceptance { stamp, knowledge, settles, .. }| {
            settles.iter_mut().chain([stamp]).map(|stamp| &mut stamp.time).chain(knowledge.times_mut())
        })
    }

    #[must_use]
    pub(super) fn join(&self, other: &Self) -> Self {
        self.iter().chain(other.iter()).cloned().collect()
    }

    /// A stamp is given only once, so the other fields add nothing.
    pub(super) fn add_to(&self, digester: &mut Digester) {
        for acceptance in self.iter() {
            Tag::Acceptance.add_to(digester);
            digester.stamp(acceptance.stamp);
        }
    }
}

impl FromIterator<Acceptance> for Acceptances {
    fn from_iter<All: IntoIterator<Item = Acceptance>>(all: All) -> Self {
        let mut all = Vec::from_iter(all);
        all.sort_unstable();
        all.dedup_by_key(|acceptance| acceptance.stamp);
        Self(all)
    }
}

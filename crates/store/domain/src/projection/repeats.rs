//! Repeats that change a transition. The transition keeps its first author, so the authors of such repeats are noted beside it. So are the
//! authors of the undos and redos that a later one has replaced.

use std::collections::BTreeSet;

use super::amendments::{Signature, UndoMark};
use super::fact::{Body, Fact};

/// A script that undoes and redoes in a loop must not make a fact grow for ever.
const EARLIER_MARKS_MAX: usize = 8;

/// The latest repeats that have changed one transition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Repeats {
    /// It gave an earlier time.
    pub backdated: Option<Signature>,
    /// It resolved a ref, and has another author than the transition.
    pub resolved: Option<Signature>,
    /// The latest undos and redos before the one that applies.
    pub earlier_marks: BTreeSet<UndoMark>,
}

impl Repeats {
    /// What the later of two acceptances of one transition has changed.
    pub fn between(one: &Fact, other: &Fact) -> Self {
        let (original, repeat) = if one.first < other.first { (one, other) } else { (other, one) };
        let (Some(author), Some((own, theirs))) = (repeat.author(), repeat.transition().zip(original.transition()))
        else {
            return Self::default();
        };
        // These are two forms of one acceptance, or there is no content to compare.
        if original.first == repeat.first || original.is_remainder || repeat.is_remainder {
            return Self::default();
        }
        let is_earlier = repeat.place().time() < original.place().time();
        let resolves = repeat.author() != original.author() && own.resolved_beyond(theirs).next().is_some();
        let signature = || Signature { stamp: repeat.first, author: author.clone() };
        Self { backdated: is_earlier.then(signature), resolved: resolves.then(signature), ..Self::default() }
    }

    /// The mark that a join of two forms of one write replaces. A tombstone and a remainder keep none.
    pub fn replaced_between(one: &Fact, other: &Fact) -> Self {
        let keeps_marks = !matches!(one.body, Body::Tombstone(_)) && !one.is_remainder && !other.is_remainder;
        let marks = one.amendments.undo_mark().zip(other.amendments.undo_mark());
        let replaced = marks.filter(|(one, other)| keeps_marks && one != other).map(|(one, other)| one.min(other));
        Self { earlier_marks: replaced.into_iter().cloned().collect(), ..Self::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.backdated.is_none() && self.resolved.is_none() && self.earlier_marks.is_empty()
    }

    /// The later repeat of each kind, and the latest marks of both.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        let mut earlier_marks = self.earlier_marks;
        earlier_marks.extend(other.earlier_marks);
        while earlier_marks.len() > EARLIER_MARKS_MAX {
            earlier_marks.pop_first();
        }
        Self {
            backdated: self.backdated.max(other.backdated),
            resolved: self.resolved.max(other.resolved),
            earlier_marks,
        }
    }
}

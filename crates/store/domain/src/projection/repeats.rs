//! Repeats that change a transition. The transition keeps its first author, so the authors of such repeats are noted beside it.

use super::amendments::Signature;
use super::fact::Fact;

/// The latest repeats that have changed one transition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Repeats {
    /// It gave an earlier time.
    pub backdated: Option<Signature>,
    /// It resolved a ref, and has another author than the transition.
    pub resolved: Option<Signature>,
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
        Self { backdated: is_earlier.then(signature), resolved: resolves.then(signature) }
    }

    pub const fn is_empty(&self) -> bool {
        self.backdated.is_none() && self.resolved.is_none()
    }

    /// The later repeat of each kind.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self { backdated: self.backdated.max(other.backdated), resolved: self.resolved.max(other.resolved) }
    }
}

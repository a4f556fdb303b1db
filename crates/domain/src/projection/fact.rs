//! Facts: the unit that is stored, sent and reconciled.

use super::place::Place;
use super::produced_refs::RefKey;
use super::transition::{ProducedRef, Transition};
use crate::id::{ArtifactId, Author};
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// A stamped transition, or a tombstone.
///
/// A transition can be accepted several times: a retry goes to another node, a replay gives it an earlier time, or a callback resolves
/// its refs. Each time it gets a stamp, and the facts are [joined](Fact::join).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    pub body: Body,
    /// The effective stamp: the smallest it was given.
    pub first: Timestamp,
    /// The greatest stamp it was given. It only moves the artifact's token forward.
    pub last: Timestamp,
    /// The earliest time that a writer gave, if that is before `first`. A tombstone has none.
    pub occurred_at: Option<UnixNanos>,
    /// `None` if it was first accepted while a member had an earlier release.
    pub provenance: Option<Provenance>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Body {
    /// An artifact took on a status, or a callback resolved its refs.
    Transition(Transition),
    /// An artifact was retired.
    Tombstone(ArtifactId),
}

/// The circumstances of a fact's first acceptance. They are not content: no projection and no fingerprint depends on them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Provenance {
    pub author: Author,
    /// For a tombstone, the artifact's tombstone before it. Only the latest is stored, so nothing else tells which of the hidden
    /// transitions this retirement has hidden.
    pub previous_tombstone: Option<Timestamp>,
}

/// Two facts of one transition id, as one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joined {
    pub fact: Fact,
    /// Whether the two had different content: rule 6.
    pub conflict: bool,
    /// The refs that the two resolve differently: rule 3.
    pub disputes: Vec<RefKey>,
}

impl Fact {
    pub const fn new(body: Body, stamp: Timestamp) -> Self {
        Self { body, first: stamp, last: stamp, occurred_at: None, provenance: None }
    }

    pub const fn artifact(&self) -> &ArtifactId {
        match &self.body {
            Body::Transition(transition) => &transition.artifact,
            Body::Tombstone(artifact) => artifact,
        }
    }

    pub const fn transition(&self) -> Option<&Transition> {
        match &self.body {
            Body::Transition(transition) => Some(transition),
            Body::Tombstone(_) => None,
        }
    }

    /// The refs of its transition; none for a tombstone.
    pub fn refs(&self) -> &[ProducedRef] {
        self.transition().map(Transition::refs).unwrap_or_default()
    }

    pub fn place(&self) -> Place {
        let occurred_at = if planted::has(Bug::ArrivalWins) { None } else { self.occurred_at };
        Place::new(occurred_at, self.first)
    }

    pub fn author(&self) -> Option<&Author> {
        self.provenance.as_ref().map(|provenance| &provenance.author)
    }

    /// Joins two facts of one transition id: the smaller effective stamp with its author, and the greater last stamp.
    ///
    /// If they are [one transition](Transition::merge), it gets the earlier place and the refs of both. Otherwise the content of the
    /// smaller effective stamp stands, with its own place. Should one stamp ever come with two contents, which no correct node does, the
    /// smaller content stands, so that replicas agree even then.
    pub fn join(&self, other: &Self) -> Joined {
        let (earlier, later) =
            if (self.first, &self.body) <= (other.first, &other.body) { (self, other) } else { (other, self) };
        let (earlier, later) = if planted::has(Bug::GreaterStampKept) { (later, earlier) } else { (earlier, later) };
        let mut fact = Self { last: self.last.max(other.last), ..earlier.clone() };
        if earlier.first == later.first {
            // An earlier release may have relayed one of them, without its provenance.
            fact.provenance = fact.provenance.max(later.provenance.clone());
        }
        let both = earlier.transition().zip(later.transition());
        let Some((transition, disputes)) = both.and_then(|(earlier, later)| earlier.merge(later)) else {
            return Joined { fact, conflict: earlier.body != later.body, disputes: Vec::new() };
        };
        fact.occurred_at = Place::new(Some(earlier.place().min(later.place()).time()), fact.first).occurred_at();
        if planted::has(Bug::CallbackSetsStatus) && transition.refs() != earlier.refs() {
            (fact.first, fact.occurred_at) = (later.first, later.occurred_at);
        }
        fact.body = Body::Transition(transition);
        Joined { fact, conflict: false, disputes }
    }

    /// Whether a replica with this fact has all that the writer of `other` posted under the same id: its time, and its resolved refs.
    /// A tombstone covers the earlier ones of its artifact.
    pub fn covers(&self, other: &Self) -> bool {
        let Some((own, theirs)) = self.transition().zip(other.transition()) else { return self.first >= other.first };
        let has_time = other.occurred_at.is_none_or(|time| self.place().time() <= time);
        !own.is_same_transition(theirs) || (has_time && theirs.resolved_beyond(own).next().is_none())
    }
}

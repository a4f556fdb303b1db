//! Facts: the unit that is stored, sent and reconciled.

use super::acceptance::{Acceptance, Acceptances};
use super::amendments::{Amendments, Signature};
use super::knowledge::Knowledge;
use super::place::Place;
use super::produced_refs::RefKey;
use super::repeats::Repeats;
use super::transition::{ProducedRef, Transition};
use crate::coverage::{self, Mark};
use crate::id::{ArtifactId, Author, Status};
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// A stamped transition or deletion.
///
/// A transition can be accepted several times: a retry goes to another node, a replay gives it an earlier time, or a callback resolves
/// its refs. Each time it gets a stamp, and the facts are [joined](Fact::join).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    pub body: Body,
    /// The effective stamp: the smallest it was given.
    pub first: Timestamp,
    /// The greatest stamp that it or an amendment was given. It only moves the artifact's token forward.
    pub last: Timestamp,
    /// The earliest time that a writer gave, if that is before `first`. A deletion has none.
    pub occurred_at: Option<UnixNanos>,
    /// `None` if it was first accepted while a member had an earlier release.
    pub provenance: Option<Provenance>,
    /// Like the provenance, they are not content. Few facts have any.
    pub repeats: Option<Box<Repeats>>,
    pub amendments: Amendments,
    pub id_scope: IdScope,
    /// Whether a purge has [reduced](Fact::reduced) this transition.
    pub is_remainder: bool,
    pub acceptances: Acceptances,
}

/// Where the id of a transition is unique. A join takes the greater scope of this list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdScope {
    /// No other transition of the tenant may have it.
    Tenant,
    /// Another artifact may have a transition with the same id.
    ///
    /// If two nodes accept one id for two artifacts, the transition of the greater artifact gets this scope. The artifacts decide because
    /// they never change, as stamps do. So all nodes choose alike, and the other transition keeps the id from being used again.
    Artifact,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Body {
    /// An artifact took on a status, or a callback resolved its refs.
    Transition(Transition),
    /// The latest deletion of an artifact, as releases before 0.2.0 store it. It replaces the earlier tombstones.
    Tombstone(ArtifactId),
    /// One deletion of an artifact. Its stamp identifies it.
    Deletion(ArtifactId),
}

/// Who made a fact. It is not content, and no fingerprint depends on it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Provenance {
    pub author: Author,
    /// For a tombstone, the artifact's tombstone before it. Only the latest tombstone is stored, so nothing else tells which of the hidden
    /// transitions this retirement has hidden.
    pub previous_tombstone: Option<Timestamp>,
}

/// How a decision that is not undone takes part in rule 8. A late post takes no part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role<'a> {
    /// It has won at its node.
    Won(Place, &'a Knowledge),
    /// It has no acceptance.
    Unrecorded(Place),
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
    pub fn new(body: Body, stamp: Timestamp) -> Self {
        Self {
            body,
            first: stamp,
            last: stamp,
            occurred_at: None,
            provenance: None,
            repeats: None,
            amendments: Amendments::default(),
            id_scope: IdScope::Tenant,
            is_remainder: false,
            acceptances: Acceptances::default(),
        }
    }

    pub const fn artifact(&self) -> &ArtifactId {
        match &self.body {
            Body::Transition(transition) => &transition.artifact,
            Body::Tombstone(artifact) | Body::Deletion(artifact) => artifact,
        }
    }

    pub const fn transition(&self) -> Option<&Transition> {
        match &self.body {
            Body::Transition(transition) => Some(transition),
            Body::Tombstone(_) | Body::Deletion(_) => None,
        }
    }

    pub fn is_undone(&self) -> bool {
        self.amendments.undo_mark().is_some_and(|mark| mark.is_undone)
    }

    /// Its transition, unless that is undone.
    pub fn live_transition(&self) -> Option<&Transition> {
        self.transition().filter(|_| !self.is_undone())
    }

    /// The status of its transition, even if that is undone.
    pub fn posted_status(&self) -> Option<&Status> {
        self.transition()?.status.as_ref()
    }

    /// The stamp of a deletion, unless that is undone. An undone tombstone stands for the deletion before it.
    pub fn deleted_at(&self) -> Option<Timestamp> {
        match self.amendments.undo_mark() {
            _ if self.transition().is_some() => None,
            Some(mark) if mark.is_undone => mark.earlier_tombstone,
            _ => Some(self.first),
        }
    }

    /// The refs of its transition; none for a deletion.
    pub fn refs(&self) -> &[ProducedRef] {
        self.transition().map(Transition::refs).unwrap_or_default()
    }

    pub fn place(&self) -> Place {
        let occurred_at = if planted::has(Bug::ArrivalWins) { None } else { self.occurred_at };
        Place::new(occurred_at, self.first)
    }

    /// Whether it was stamped again by a join or an amendment. Only such a fact can have repeats, or a content that has lost.
    pub fn has_several_stamps(&self) -> bool {
        self.first != self.last
    }

    pub fn author(&self) -> Option<&Author> {
        self.provenance.as_ref().map(|provenance| &provenance.author)
    }

    /// Whether it has a status or is a deletion, even if it is undone.
    pub fn is_decision(&self) -> bool {
        self.transition().is_none_or(|transition| transition.status.is_some())
    }

    /// `None` if an earlier release has accepted it first.
    pub fn first_acceptance(&self) -> Option<&Acceptance> {
        self.acceptances.iter().next().filter(|acceptance| acceptance.stamp == self.first)
    }

    pub(super) fn role(&self) -> Option<Role<'_>> {
        let place = match self.transition() {
            None => self.deleted_at()?.into(),
            Some(_) => self.live_transition()?.status.as_ref().map(|_| self.place())?,
        };
        match self.first_acceptance() {
            None => Some(Role::Unrecorded(place)),
            Some(acceptance) => acceptance.has_won.then_some(Role::Won(place, &acceptance.knowledge)),
        }
    }

    /// Whether it is a decision that has won at its node, and is not undone.
    pub fn can_be_lost(&self) -> bool {
        matches!(self.role(), Some(Role::Won(..)))
    }

    /// Whether it replaces an earlier decision knowingly: rule 8.
    pub fn settles(&self, earlier: &Self) -> bool {
        match self.role() {
            Some(Role::Won(place, knowledge)) => place > earlier.place() && earlier.acceptances.are_in(knowledge),
            Some(Role::Unrecorded(place)) => place > earlier.place(),
            None => false,
        }
    }

    /// Whether its node reported an earlier decision as lost when it accepted this one.
    pub fn has_found_lost(&self, earlier: &Self) -> bool {
        let named = self.first_acceptance().map_or(&[][..], |acceptance| &acceptance.settles);
        earlier.acceptances.iter().any(|acceptance| named.contains(&acceptance.stamp))
    }

    pub(super) fn knows(&self, other: &Self) -> bool {
        self.first_acceptance().is_some_and(|own| other.acceptances.are_in(&own.knowledge))
    }

    /// Whether this open decision conflicts with a winner that it did not know: rule 8.
    pub(super) fn loses_to(&self, winner: &Self) -> bool {
        let Some((own, theirs)) = self.first_acceptance().zip(winner.first_acceptance()) else { return false };
        let is_one_tool = self.author() == winner.author() && !own.by_person && !theirs.by_person;
        self.posted_status() != winner.posted_status() && !is_one_tool
    }

    /// The same fact with more amendments, and without the fields that they erase.
    #[must_use]
    pub fn with_amendments(&self, added: &Amendments) -> Self {
        let mut fact = Self { amendments: self.amendments.join(added), ..self.clone() };
        fact.last = added.stamps().fold(fact.last, Timestamp::max);
        if let Body::Transition(transition) = &mut fact.body {
            transition.erase(added);
        }
        fact
    }

    /// Adds to the repeats that it has noted.
    pub fn note_repeats(&mut self, added: Repeats) {
        if !added.is_empty() {
            self.repeats = Some(Box::new(added.join(self.noted_repeats())));
        }
    }

    pub fn noted_repeats(&self) -> Repeats {
        self.repeats.as_deref().cloned().unwrap_or_default()
    }

    /// Its undos, redos and erasures, as far as it has noted them.
    pub fn repairs(&self) -> impl Iterator<Item = &Signature> {
        let earlier = self.repeats.iter().flat_map(|repeats| &repeats.earlier_marks);
        let marks = earlier.chain(self.amendments.undo_mark()).map(|mark| &mark.signature);
        marks.chain(self.amendments.erased().map(|(_, signature)| signature))
    }

    /// Whether it counts towards the quota of its tenant. Undone transitions, remainders and deletions do not, because a tenant cannot remove them.
    pub fn counts_for_quota(&self) -> bool {
        self.live_transition().is_some() && !self.is_remainder
    }

    /// What a purge leaves of an amended transition: no status, values or refs, but enough to recognise and amend a copy that returns.
    #[must_use]
    pub fn reduced(&self) -> Self {
        let Some(Transition { artifact, id, .. }) = self.transition() else { return self.clone() };
        let body = Body::Transition(Transition::emptied(artifact.clone(), id.clone()));
        let mut remainder = Self { body, is_remainder: true, repeats: None, ..self.clone() };
        if planted::has(Bug::RemainderLosesErasures) {
            remainder.amendments = Amendments::new(self.amendments.undo_mark().cloned(), [].into());
        }
        remainder
    }

    /// Joins two facts with one key.
    ///
    /// Each transition first gets the amendments of the other. So contents are compared without the fields that either has erased, and an
    /// erasure holds whichever content stands.
    pub fn join(&self, other: &Self) -> Joined {
        let mut joined = self.join_content_and_stamps(other);
        joined.fact.note_repeats(self.noted_repeats().join(other.noted_repeats()));
        joined.fact.acceptances = self.acceptances.join(&other.acceptances);
        joined
    }

    fn join_content_and_stamps(&self, other: &Self) -> Joined {
        let without_conflict = |fact| Joined { fact, conflict: false, disputes: Vec::new() };
        match self.body {
            Body::Tombstone(_) => return without_conflict(self.join_tombstones(other)),
            Body::Deletion(_) => return without_conflict(self.join_all_but_content(other)),
            Body::Transition(_) if other.is_remainder => return without_conflict(self.join_all_but_content(other)),
            Body::Transition(_) if self.is_remainder => return without_conflict(other.join_all_but_content(self)),
            Body::Transition(_) => {}
        }
        if self.amendments == other.amendments {
            return self.join_transitions(other);
        }
        if planted::has(Bug::ErasedComesBack) && self.first != other.first {
            let (original, retry) = if self.first < other.first { (self, other) } else { (other, self) };
            if original.amendments.has_erasures() {
                let (body, amendments) = (retry.body.clone(), retry.amendments.clone());
                return Self { body, amendments, ..original.clone() }.join_transitions(retry);
            }
        }
        let theirs = other.with_amendments(&self.amendments);
        if theirs.body != other.body {
            coverage::hit(Mark::ErasedOnArrival);
        }
        self.with_amendments(&other.amendments).join_transitions(&theirs)
    }

    /// Keeps its content, and takes the stamps, the place and the amendments of a fact that has none.
    fn join_all_but_content(&self, other: &Self) -> Self {
        let first = self.first.min(other.first);
        let first_acceptances = [self, other].into_iter().filter(|fact| fact.first == first);
        Self {
            first,
            last: self.last.max(other.last),
            occurred_at: Place::new(Some(self.place().min(other.place()).time()), first).occurred_at(),
            provenance: first_acceptances.filter_map(|fact| fact.provenance.clone()).max(),
            id_scope: self.id_scope.max(other.id_scope),
            ..self.with_amendments(&other.amendments)
        }
    }

    /// The later tombstone stands. A mark applies to all tombstones before it, even to those that its node did not know.
    fn join_tombstones(&self, other: &Self) -> Self {
        let later = if (self.first, &self.provenance) >= (other.first, &other.provenance) { self } else { other };
        let mark = self.amendments.undo_mark().max(other.amendments.undo_mark());
        let mark = mark.filter(|mark| mark.signature.stamp > later.first);
        Self { last: self.last.max(other.last), amendments: Amendments::new(mark.cloned(), [].into()), ..later.clone() }
    }

    /// Takes the smaller effective stamp with its author, and the greater last stamp.
    ///
    /// If they are [one transition](Transition::merge), it gets the earlier place and the refs of both. Otherwise the content of the
    /// smaller effective stamp stands, with its own place. Should one stamp ever come with two contents, which no correct node does, the
    /// smaller content stands, so that replicas agree even then.
    fn join_transitions(&self, other: &Self) -> Joined {
        let (earlier, later) =
            if (self.first, &self.body) <= (other.first, &other.body) { (self, other) } else { (other, self) };
        let (earlier, later) = if planted::has(Bug::GreaterStampKept) { (later, earlier) } else { (earlier, later) };
        let id_scope = self.id_scope.max(other.id_scope);
        let mut fact = Self { last: self.last.max(other.last), id_scope, ..earlier.clone() };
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

    /// Whether a replica with this fact has all that `other` says under the same id: its time, its resolved refs and its amendments.
    /// A tombstone covers the earlier ones of its artifact.
    pub fn covers(&self, other: &Self) -> bool {
        let Some((own, theirs)) = self.transition().zip(other.transition()) else {
            return self.first >= other.first && self.last >= other.last;
        };
        let theirs = theirs.without_erased(&self.amendments);
        let has_time = other.occurred_at.is_none_or(|time| self.place().time() <= time);
        let has_content =
            !own.is_same_transition(&theirs) || (has_time && theirs.resolved_beyond(own).next().is_none());
        has_content && self.amendments.cover(&other.amendments)
    }
}

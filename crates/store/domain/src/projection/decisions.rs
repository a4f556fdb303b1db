//! Lost decisions: rule 8 of the merge.
//!
//! A *decision* is a transition with a status, or a deletion. It *knows* what its first [`Acceptance`] knew. It *settles* the decisions
//! that it knows and that have an earlier place, if it has won at its node and is not undone. A decision that has won at its node, and is
//! neither undone nor settled, is *open*. Without concurrent writes, only the latest one is.
//!
//! An open decision is *lost* if it did not know the winner and has decided otherwise, unless both are from the same tool. A decision
//! without an acceptance is from an earlier release: it is never lost, and settles all before it.
//!
//! A decision may be known under a stamp that this node has not seen yet, because a retry has gone to another node. So a report waits
//! while stamps are [missing](Hole) that the lost decision or the winner did not know.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::convert::Infallible;
use std::iter::once;

use smallvec::SmallVec;

use super::acceptance::Acceptance;
use super::fact::{Fact, Role};
use super::history::History;
use super::knowledge::Knowledge;
use super::metadata::Tag;
use super::place::Place;
use crate::digester::Digester;
use crate::id::{Author, NodeId, Status, TransitionId};
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// The most lost decisions that readers get for one artifact.
pub const LOST_LISTED_MAX: usize = 8;

/// The most lost decisions that an acceptance names: one for each member of the largest cluster.
const SETTLED_NAMED_MAX: usize = 256;

/// Which decisions of an artifact are open and lost. It is the default until one of them has an acceptance.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decisions {
    /// All acceptances that are here, and those that they knew.
    pub known: Knowledge,
    /// The known acceptances that are not here, sorted. Feeds deliver in order, so there is rarely more than one hole for each node.
    pub missing: Vec<Hole>,
    /// The places of the open decisions, the greatest first.
    pub open: SmallVec<[Place; 1]>,
    /// The place of the latest decision without an acceptance that is not undone.
    pub unrecorded: Option<Place>,
    /// The latest first.
    pub lost: Vec<LostDecision>,
    /// Whether any acceptance names a lost decision that it settles.
    pub has_settled_conflicts: bool,
    /// Whether a node has accepted a decision without knowing one of its own, as after a start from an old disk.
    pub has_fork: bool,
    /// Whether two nodes have accepted one decision.
    pub has_retries: bool,
    /// Whether a purge has removed facts since the last merge. The next one then reads all that are left.
    pub is_outdated: bool,
}

/// The stamps of one node after one time and up to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Hole {
    pub node: NodeId,
    pub after: UnixNanos,
    pub up_to: UnixNanos,
}

/// A decision that has lost to one which did not know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostDecision {
    pub place: Place,
    /// `None` for a deletion.
    pub transition: Option<(TransitionId, Status)>,
    pub author: Option<Author>,
}

/// The result of last-writer-wins.
#[derive(Debug, Clone, Copy)]
pub(super) struct Standing {
    /// The place of the status that wins, or else of the deletion that applies.
    pub(super) winner: Option<Place>,
    pub(super) deletion: Option<Timestamp>,
}

/// The facts of an artifact after a merge has replaced `known` with `fact`. `history` is from before it.
pub(super) struct Merging<'a, H> {
    pub(super) history: &'a H,
    pub(super) known: Option<&'a Fact>,
    pub(super) fact: &'a Fact,
}

impl LostDecision {
    pub fn of(fact: &Fact) -> Self {
        let transition = fact.transition().map(|transition| transition.id.clone()).zip(fact.posted_status().cloned());
        Self { place: fact.place(), transition, author: fact.author().cloned() }
    }

    /// The author follows from the stamp.
    pub(super) fn add_to(&self, digester: &mut Digester) {
        Tag::LostDecision.add_to(digester);
        digester.stamp(self.place.stamp());
        digester.number(self.place.time().get());
    }
}

impl Decisions {
    pub fn lost(&self) -> &[LostDecision] {
        &self.lost
    }

    /// The lost decisions that readers get.
    pub fn listed(&self) -> Vec<LostDecision> {
        self.lost.iter().take(LOST_LISTED_MAX).cloned().collect()
    }

    pub const fn has_settled_conflicts(&self) -> bool {
        self.has_settled_conflicts
    }

    /// Notes that a purge has removed facts. What is left to report has ended with the purge.
    pub fn forget_purged(&mut self) {
        if !self.known.is_empty() {
            let Self { known, has_settled_conflicts, .. } = std::mem::take(self);
            *self = Self { known, has_settled_conflicts, is_outdated: true, ..Self::default() };
        }
    }

    /// The acceptance of a new decision at a node that has every fact up to the time `closed`.
    pub(super) fn accept(&self, stamp: Timestamp, has_won: bool, closed: UnixNanos) -> Acceptance {
        let settled = self.lost.iter().filter(|_| has_won).take(SETTLED_NAMED_MAX);
        let settles = settled.map(|lost| lost.place.stamp()).collect();
        Acceptance { stamp, knowledge: self.known.shortened(closed), has_won, by_person: false, settles }
    }

    /// Folds all facts of an artifact. The greatest place comes first.
    pub(super) fn fold(facts: &[&Fact], standing: Standing) -> Self {
        let borrowed = |fact| Ok::<_, Infallible>(Cow::Borrowed(fact));
        let at = |place| facts.iter().copied().find(|fact| fact.place() == place).map(borrowed).transpose();
        let Ok(mut decisions) = Self::of_all(facts.iter().copied().map(borrowed));
        let Ok(()) = decisions.report(standing, at);
        decisions
    }

    /// Merges one fact. `before` is the winner's place before the merge. The result is that of [`Decisions::fold`].
    ///
    /// It reads no fact if a new decision knows the only open one.
    pub(super) fn merge<H: History>(
        &mut self,
        merging: &Merging<'_, H>,
        before: Option<Place>,
        standing: Standing,
    ) -> Result<(), H::Error> {
        let Merging { known, fact, .. } = *merging;
        let (old_role, role) = (known.and_then(Fact::role), fact.role());
        let has_new_stamps = fact.acceptances.iter().len() > known.map_or(0, |known| known.acceptances.iter().len());
        if self.is_outdated {
            *self = Self::of_all(merging.facts_before(None))?;
        } else if has_new_stamps || (old_role != role && !self.known.is_empty()) {
            if self.known.is_empty() {
                self.unrecorded = before;
            }
            self.has_retries |= fact.acceptances.iter().len() > 1;
            let may_be_known = fact.acceptances.are_in(&self.known);
            let is_stored =
                |new: &&Acceptance| known.is_some_and(|known| known.acceptances.iter().any(|old| old == *new));
            fact.acceptances.iter().filter(|new| !is_stored(new)).for_each(|new| self.receive(new));
            if let Some(old_role) = old_role.filter(|old_role| Some(*old_role) != role) {
                self.withdraw(old_role, merging)?;
            }
            self.add(merging, may_be_known)?;
        } else if before == standing.winner && !fact.is_decision() {
            return Ok(());
        }
        self.report(standing, |place| merging.at(place))
    }

    fn of_all<'a, Error>(facts: impl Iterator<Item = Result<Cow<'a, Fact>, Error>>) -> Result<Self, Error> {
        let mut decisions = Self::default();
        let mut settled = Knowledge::default();
        for fact in facts {
            let fact = fact?;
            fact.acceptances.iter().for_each(|acceptance| decisions.receive(acceptance));
            decisions.has_retries |= fact.acceptances.iter().len() > 1;
            match fact.role() {
                Some(Role::Won(place, knowledge)) if Some(place) > decisions.unrecorded => {
                    decisions.open.extend((!fact.acceptances.are_in(&settled)).then_some(place));
                    settled.add_all(knowledge);
                }
                Some(Role::Unrecorded(place)) => decisions.unrecorded = decisions.unrecorded.max(Some(place)),
                _ => {}
            }
        }
        Ok(if decisions.known.is_empty() { Self::default() } else { decisions })
    }

    /// Notes a new acceptance as here, and what it knew as known.
    fn receive(&mut self, Acceptance { stamp, knowledge, settles, .. }: &Acceptance) {
        // Its node has accepted no other decision since the one that it knew last.
        let own = Hole { node: stamp.node, after: knowledge.of(stamp.node), up_to: stamp.time };
        let overlap_end = self.known.of(own.node).min(own.up_to);
        let has_room = |hole: &Hole| hole.node == own.node && hole.after <= own.after && overlap_end <= hole.up_to;
        self.has_fork |= own.after < overlap_end && !self.missing.iter().any(has_room);
        self.has_settled_conflicts |= !settles.is_empty();

        let holes = knowledge.latest().iter().map(|named| Hole {
            node: named.node,
            after: self.known.of(named.node),
            up_to: named.time,
        });
        self.missing.extend(holes.filter(|hole| hole.after < hole.up_to));
        self.known.add_all(knowledge);
        self.known.add(*stamp);
        self.fill(own);
    }

    /// Takes some stamps, and all below the floor, out of the missing ones.
    fn fill(&mut self, filled: Hole) {
        let mut holes = std::mem::take(&mut self.missing);
        holes.sort();
        for hole in holes {
            let hole = Hole { after: hole.after.max(self.known.floor()), ..hole };
            if hole.node == filled.node {
                self.keep_missing(Hole { up_to: hole.up_to.min(filled.after), ..hole });
                self.keep_missing(Hole { after: hole.after.max(filled.up_to), ..hole });
            } else {
                self.keep_missing(hole);
            }
        }
    }

    /// Holes must come in their order.
    fn keep_missing(&mut self, hole: Hole) {
        match self.missing.last_mut() {
            _ if hole.after >= hole.up_to => {}
            Some(last) if last.node == hole.node && last.up_to == hole.after => last.up_to = hole.up_to,
            _ => self.missing.push(hole),
        }
    }

    /// Opens the decisions that only an undone or changed one has settled. It reads back until it has accounted for all that this one knew,
    /// which is usually at its predecessor.
    fn withdraw<H: History>(&mut self, role: Role<'_>, merging: &Merging<'_, H>) -> Result<(), H::Error> {
        let (Role::Won(place, _) | Role::Unrecorded(place)) = role;
        if Some(place) < self.unrecorded {
            return Ok(());
        }
        self.unrecorded.take_if(|unrecorded| *unrecorded == place);
        self.open.retain(|open| *open != place);
        let mut settled = Knowledge::default();
        for open in self.open_after(place) {
            if let Some(Role::Won(_, knowledge)) = merging.at(open)?.as_deref().and_then(Fact::role) {
                settled.add_all(knowledge);
            }
        }
        // What is settled, and the decisions that were read.
        let mut accounted = settled.clone();
        let mut earlier = merging.facts_before(Some(place));
        while !matches!(role, Role::Won(_, knowledge) if accounted.includes(knowledge))
            && let Some(fact) = earlier.next().transpose()?.filter(|fact| Some(fact.place()) > self.unrecorded)
        {
            match fact.role() {
                Some(Role::Won(own, knowledge)) => {
                    if !fact.acceptances.are_in(&settled) && !self.is_settled_after(place, &fact, merging)? {
                        self.keep_open(own);
                    }
                    settled.add_all(knowledge);
                    accounted.add_all(knowledge);
                    // Its stamp also stands for the earlier ones of its node, all of which it knew unless there is a fork.
                    if !self.has_fork {
                        accounted.add(fact.first);
                    }
                }
                Some(Role::Unrecorded(own)) => self.unrecorded = self.unrecorded.max(Some(own)),
                None => {}
            }
        }
        Ok(())
    }

    /// Settles what the merged fact settles, and finds out whether it is open itself.
    fn add<H: History>(&mut self, merging: &Merging<'_, H>, may_be_known: bool) -> Result<(), H::Error> {
        let fact = merging.fact;
        let (place, knowledge) = match fact.role() {
            None => return Ok(()),
            Some(Role::Won(place, knowledge)) => (place, knowledge),
            Some(Role::Unrecorded(place)) => {
                self.unrecorded = self.unrecorded.max(Some(place));
                self.open.retain(|open| *open > place);
                return Ok(());
            }
        };
        for open in std::mem::take(&mut self.open) {
            // A place has only the first of its decision's stamps. No decision knows one that was first accepted after it.
            let stays = match open.cmp(&place) {
                Ordering::Greater => true,
                Ordering::Equal => false,
                Ordering::Less if knowledge.covers(open.stamp()) => false,
                Ordering::Less if open.stamp() > fact.first => true,
                Ordering::Less => !merging.at(open)?.is_some_and(|earlier| fact.settles(&earlier)),
            };
            self.open.extend(stays.then_some(open));
        }
        if Some(place) > self.unrecorded && !(may_be_known && self.is_settled_after(place, fact, merging)?) {
            self.keep_open(place);
        }
        Ok(())
    }

    /// Whether a decision with an acceptance after a place settles a fact.
    fn is_settled_after<H: History>(
        &self,
        place: Place,
        fact: &Fact,
        merging: &Merging<'_, H>,
    ) -> Result<bool, H::Error> {
        let Some(latest) = self.open.first().filter(|latest| **latest > place) else { return Ok(false) };
        let open = self.open_after(place).filter_map(|open| merging.at(open).transpose());
        // An open decision knows all that the ones which it settles knew, unless it knows only their retries or the other side of a fork.
        let may_know_less = self.has_retries || self.has_fork || !self.missing.is_empty();
        let others = may_know_less.then(|| merging.others(Some(place), Some(*latest)));
        for later in open.chain(others.into_iter().flatten()) {
            if later?.settles(fact) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn open_after(&self, place: Place) -> impl Iterator<Item = Place> {
        self.open.iter().copied().take_while(move |open| *open > place)
    }

    fn keep_open(&mut self, place: Place) {
        if let Err(at) = self.open.binary_search_by(|open| place.cmp(open)) {
            self.open.insert(at, place);
        }
    }

    /// Finds the lost decisions among the open ones. `at` reads the fact at a place.
    fn report<'a, Error>(
        &mut self,
        standing: Standing,
        at: impl Fn(Place) -> Result<Option<Cow<'a, Fact>>, Error>,
    ) -> Result<(), Error> {
        self.lost.clear();
        let Some(winning) = standing.winner.filter(|winning| self.open.iter().any(|open| open != winning)) else {
            return Ok(());
        };
        // From each of these stamps on, the decisions of its node knew the winner. A replay that reverses a history leaves many such open.
        let mut informed = vec![winning.stamp()];
        let mut winner = None;
        for open in &self.open {
            let is_informed = |since: &Timestamp| since.node == open.stamp().node && *since < open.stamp();
            if *open == winning || (!self.has_fork && informed.iter().any(is_informed)) {
                continue;
            }
            if winner.is_none() {
                winner = at(winning)?;
            }
            let Some((rival, winner)) = at(*open)?.zip(winner.as_ref()) else { continue };
            if rival.knows(winner) {
                informed.retain(|since| since.node != rival.first.node);
                informed.push(rival.first);
            } else if rival.loses_to(winner) && !self.is_in_doubt(&rival, winner, standing) {
                self.lost.push(LostDecision::of(&rival));
            }
        }
        Ok(())
    }

    /// Whether a missing acceptance may settle a conflict, or be a retry of one of its two decisions.
    ///
    /// One that both knew is older than the conflict, and may be on a lost disk. One from before a deletion may be purged, so a decision
    /// after that deletion does not wait for it.
    fn is_in_doubt(&self, rival: &Fact, winner: &Fact, standing: Standing) -> bool {
        let deleted_at = standing.deletion.filter(|deletion| *deletion < rival.first).map(|deletion| deletion.time);
        let knew = |fact: &Fact, hole: &Hole| {
            fact.first_acceptance().is_some_and(|own| own.knowledge.of(hole.node) >= hole.up_to)
        };
        let is_awaited = |hole: &Hole| Some(hole.up_to) > deleted_at && !(knew(rival, hole) && knew(winner, hole));
        self.missing.iter().any(is_awaited) && !planted::has(Bug::ConflictInvented)
    }
}

impl<'a, H: History> Merging<'a, H> {
    /// The greatest place comes first.
    fn facts_before(&self, before: Option<Place>) -> impl Iterator<Item = Result<Cow<'a, Fact>, H::Error>> {
        let place = Some(self.fact.place());
        let is_included = before.is_none() || place < before;
        let own = is_included.then(|| self.others(place, before).chain(once(Ok(Cow::Borrowed(self.fact)))));
        own.into_iter().flatten().chain(self.others(None, if is_included { place } else { before }))
    }

    fn at(&self, place: Place) -> Result<Option<Cow<'a, Fact>>, H::Error> {
        if place == self.fact.place() {
            return Ok(Some(Cow::Borrowed(self.fact)));
        }
        let found = self.others(None, Some(place.successor())).next().transpose()?;
        Ok(found.filter(|fact| fact.place() == place))
    }

    /// The stored facts between two places, without the one that is replaced.
    fn others(
        &self,
        after: Option<Place>,
        before: Option<Place>,
    ) -> impl Iterator<Item = Result<Cow<'a, Fact>, H::Error>> {
        let replaced = self.known.map(Fact::place);
        let stored = self.history.between(after, before);
        stored
            .filter(move |fact| !fact.as_ref().is_ok_and(|fact| Some(fact.place()) == replaced))
            .map(|fact| fact.map(Cow::Owned))
    }
}

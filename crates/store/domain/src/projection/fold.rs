//! The fold: from a set of facts to the state of an artifact, at once or one fact at a time.

use super::fact::{Fact, Joined};
use super::mentions::Mentions;
use super::metadata::{Metadata, digest_since};
use super::place::Place;
use super::produced_refs::{RefKey, RefRows, RefState, RefsDigest, Resolution};
use super::registers::Registers;
use super::token::Token;
use super::transition::{ProducedRef, Transition};
use crate::coverage::{self, Mark};
use crate::digester::Digester;
use crate::id::{ArtifactId, Status, TransitionId};
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// The state of an artifact, its refs apart: they may be many, and this holds their digest, so that a merge costs the
/// same for an artifact with two refs and one with two thousand.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Projection {
    /// The greatest stamp ever seen for the artifact; `None` before its first fact.
    pub seen: Option<Timestamp>,
    /// The deletion that applies: the greatest, unless that is undone.
    pub tombstone: Option<Timestamp>,
    /// The transition that gives the status; `None` while no transition with a status is visible.
    pub winner: Option<Winner>,
    /// The digest of the visible refs. Without a winner they are those of callbacks, and no reader sees them yet.
    pub refs: RefsDigest,
    /// Like the refs, these may be here before a winner is.
    pub registers: Registers,
    /// Whether a transition was ever undone. Without a winner, readers are then told that the artifact is gone.
    pub has_undo_marks: bool,
}

/// The transition that gives an artifact its status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Winner {
    /// The greatest of the visible transitions that have a status.
    pub place: Place,
    pub transition: TransitionId,
    pub status: Status,
    /// The `since` of its transition. Readers see [`Winner::since`].
    pub posted_since: Option<UnixNanos>,
}

/// The stored facts of one artifact.
pub trait History {
    type Error;

    /// The facts whose places are after `after` and before `before`, the greatest place first. They are read as they are taken.
    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, Self::Error>>;
}

/// The effect of a fact on a projection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Merge {
    /// The token has changed.
    Advanced,
    /// The fact is new, or its stamps are, and the token is the same: an older fact that changed nothing visible.
    Absorbed,
    /// All of it was known: there is nothing to store.
    Duplicate,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merged {
    pub merge: Merge,
    /// The fact, joined with its stored version.
    pub fact: Fact,
    /// Whether the transition id came with two contents: rule 6.
    pub conflict: bool,
    /// The refs for which two answers of the forge disagree: rule 3.
    pub disputes: Vec<RefKey>,
}

impl Merged {
    /// Whether the merge has erased more fields than the stored fact had.
    pub fn erases_from(&self, known: &Fact) -> bool {
        self.fact.amendments.erased().len() > known.amendments.erased().len()
    }

    /// Which of the two merged facts has said something that is dropped: its content, or the resolution of a ref. The fields that are
    /// erased are left out of it.
    pub fn lost_of(&self, known: &Fact, arriving: &Fact) -> Option<Fact> {
        let standing = self.fact.transition()?;
        let is_outvoted = |key: &RefKey, resolution: &Resolution| {
            standing.resolution_of(key).is_some_and(|stands| !stands.agrees_with(resolution))
        };
        let has_lost = |transition: &Transition| match self.conflict {
            true => *transition.without_erased(&self.fact.amendments) != *standing,
            false => transition.resolutions().any(|(key, resolution)| is_outvoted(key, resolution)),
        };
        let lost = [arriving, known].into_iter().find(|fact| fact.transition().is_some_and(has_lost))?;
        Some(lost.with_amendments(&self.fact.amendments))
    }
}

impl Projection {
    /// Whether the artifact is projected: whether a read finds it.
    pub const fn is_visible(&self) -> bool {
        self.winner.is_some()
    }

    /// The metadata that readers see.
    pub fn metadata(&self) -> Metadata {
        self.registers.visible()
    }

    /// The places of the transitions that give the status and each register, with repetitions.
    pub fn deciding_places(&self) -> impl Iterator<Item = Place> {
        self.winner.iter().map(|winner| winner.place).chain(self.registers.places())
    }

    pub fn check(&self) {
        let winner = self.winner.as_ref().map(|winner| winner.place);
        assert!(self.seen >= winner.map(Place::stamp), "what wins was seen: {self:?}");
        assert!(self.seen >= self.tombstone, "what hides was seen: {self:?}");
        assert!(winner.is_none_or(|place| !self.hides(place)), "what wins is not hidden: {self:?}");
    }

    /// The token of this state of `artifact`; `None` before its first fact.
    pub fn token(&self, artifact: &ArtifactId) -> Option<Token> {
        let stamp = self.seen?;
        let mut digester = Digester::new("plimsoll projection 1");
        digester.text(artifact.as_str());
        match &self.winner {
            None => digester.number(0),
            Some(winner) => {
                digester.number(1);
                digester.text(winner.transition.as_str());
                digester.text(winner.status.as_str());
            }
        }
        if !planted::has(Bug::DigestLeftOut) {
            digester.number(self.refs.count);
            digester.wide_number(self.refs.sum);
        }
        if let Some(time) = self.winner.as_ref().and_then(|winner| winner.place.occurred_at()) {
            digester.number(time.get());
        }
        self.registers.add_to(&mut digester);
        digest_since(&mut digester, self.winner.as_ref().and_then(|winner| winner.posted_since));
        Some(Token { stamp, digest: digester.finish_64() })
    }

    /// Folds a set of facts of one artifact from scratch.
    pub fn fold<'a>(facts: impl Iterator<Item = &'a Fact> + Clone) -> (Self, RefRows) {
        let tombstones = facts.clone().filter(|fact| fact.transition().is_none()).cloned();
        let tombstone = tombstones.reduce(|joined, next| joined.join(&next).fact);
        let (mut projection, mut rows) = Self::after_deletion(tombstone.and_then(|fact| fact.deleted_at()));
        for fact in facts {
            projection.include(&mut rows, fact);
        }
        (projection, rows)
    }

    /// The start of a fold whose facts are [included](Self::include) one at a time, in any order.
    pub fn after_deletion(tombstone: Option<Timestamp>) -> (Self, RefRows) {
        let mut rows = RefRows::default();
        rows.replace();
        (Self { seen: tombstone, tombstone, ..Self::default() }, rows)
    }

    /// Adds a fact to a fold. Of a tombstone, only the stamps count.
    pub fn include(&mut self, rows: &mut RefRows, fact: &Fact) {
        self.observe(fact);
        self.apply(rows, fact);
    }

    /// Merges one fact into the state. The result is the same as that of [`Projection::fold`] over all facts.
    ///
    /// `known` is the stored fact with the same transition id, or the stored tombstone. `rows` has loaded each ref of `arriving` and of
    /// `known`. `history` is read only if the past changes: a known transition turns out to be older or to have other content, a fact is
    /// amended, or a tombstone arrives late.
    ///
    /// # Errors
    /// The error of `history`. The caller then has to discard the state, the rows and the mentions.
    pub fn merge<H: History>(
        &mut self,
        (rows, mentions): (&mut RefRows, &mut Mentions),
        known: Option<&Fact>,
        arriving: &Fact,
        history: &H,
    ) -> Result<Merged, H::Error> {
        assert!(
            known.is_none_or(|known| known.artifact() == arriving.artifact()),
            "a projection is folded from the facts of one artifact"
        );
        // A later stamp changes the token in any case.
        let before = if self.seen < Some(arriving.last) { None } else { self.token(arriving.artifact()) };
        let Joined { fact, conflict, mut disputes } = match known {
            None => Joined { fact: arriving.clone(), conflict: false, disputes: Vec::new() },
            Some(known) => known.join(arriving),
        };
        if known == Some(&fact) {
            return Ok(Merged { merge: Merge::Duplicate, fact, conflict, disputes });
        }
        self.observe(&fact);
        let is_retry = known
            .is_some_and(|known| known.place() == fact.place() && known.live_transition() == fact.live_transition());
        if fact.transition().is_none() {
            if fact.deleted_at() < self.tombstone {
                coverage::hit(Mark::DeletionUndone);
            }
            self.tombstone = fact.deleted_at();
            *mentions = Mentions::default();
            disputes = self.refold(rows, history)?;
            if self.is_visible() && !fact.is_undone() {
                coverage::hit(Mark::LateTombstone);
            }
        } else if !is_retry {
            if let Some(known) = known {
                if !conflict && fact.place() < known.place() {
                    coverage::hit(Mark::RepeatMovedEarlier);
                }
                if fact.is_undone() != known.is_undone() {
                    coverage::hit(Mark::UndoMerged);
                }
                self.withdraw((rows, mentions), known, &fact, history)?;
            }
            disputes.append(&mut self.apply(rows, &fact));
            if self.hides(fact.place()) {
                coverage::hit(Mark::HiddenOnArrival);
            } else {
                mentions.add(&fact);
            }
        }
        if conflict {
            coverage::hit(Mark::TwoContents);
        }
        if !disputes.is_empty() {
            coverage::hit(Mark::ResolutionDisputed);
        }
        self.check();
        let same = before.is_some() && before == self.token(arriving.artifact());
        let merge = if same { Merge::Absorbed } else { Merge::Advanced };
        Ok(Merged { merge, fact, conflict, disputes })
    }

    /// Takes a stored transition out of the state, as if it had never arrived. The stamp of the token stays. `rows` has loaded each of its
    /// refs.
    ///
    /// `successor` is the fact that is applied in its place next. A ref is left alone if the successor says the same about it.
    fn withdraw<H: History>(
        &mut self,
        (rows, mentions): (&mut RefRows, &mut Mentions),
        known: &Fact,
        successor: &Fact,
        history: &H,
    ) -> Result<(), H::Error> {
        let Some(transition) = known.live_transition() else { return Ok(()) };
        if self.hides(known.place()) {
            return Ok(());
        }
        self.withdraw_values(known.place(), history)?;
        let successor = (!self.hides(successor.place())).then_some(successor);
        let may_change = |produced: &&ProducedRef| {
            let key = &produced.key;
            let decides = matches!(rows.get(key), Some(RefState::Resolved { stamp, .. }) if *stamp == known.first);
            let kept =
                successor.and_then(|successor| Some((successor.first, successor.live_transition()?.state_of(key)?)));
            kept.is_none_or(|kept| decides && kept != (known.first, *produced))
        };
        let changing: Vec<&ProducedRef> = transition.ref_states().filter(may_change).collect();
        if !changing.is_empty() {
            coverage::hit(Mark::RefWithdrawn);
            mentions.load(|| history.between(self.floor(), None))?;
        }
        mentions.remove(known);
        for ProducedRef { key, .. } in changing {
            rows.remove(&mut self.refs, key);
            if let Some(state) = mentions.state_of(key) {
                rows.merge(&mut self.refs, key, state);
            }
        }
        Ok(())
    }

    /// Gives the status and each register that has its value from one place the latest value before that.
    fn withdraw_values<H: History>(&mut self, place: Place, history: &H) -> Result<(), H::Error> {
        let count = |projection: &Self| usize::from(projection.is_visible()) + projection.registers.written();
        let count_before = count(self);
        self.winner.take_if(|winner| winner.place == place);
        self.registers.withdraw(place);
        if count(self) == count_before {
            return Ok(());
        }
        coverage::hit(Mark::ValueWithdrawn);
        // These facts were applied before, so they can only fill what has just been emptied.
        for fact in history.between(self.floor(), Some(place)) {
            self.apply_values(&fact?);
            if count(self) == count_before {
                break;
            }
        }
        Ok(())
    }

    /// Folds the visible history again.
    fn refold<H: History>(&mut self, rows: &mut RefRows, history: &H) -> Result<Vec<RefKey>, H::Error> {
        *self =
            Self { seen: self.seen, tombstone: self.tombstone, has_undo_marks: self.has_undo_marks, ..Self::default() };
        rows.replace();
        let mut disputes = Vec::new();
        for fact in history.between(self.floor(), None) {
            disputes.append(&mut self.apply(rows, &fact?));
        }
        Ok(disputes)
    }

    /// Takes note of a fact, whether it counts or not: rule 5.
    fn observe(&mut self, fact: &Fact) {
        self.seen = self.seen.max(Some(fact.last));
        self.has_undo_marks |= fact.transition().is_some() && fact.amendments.undo_mark().is_some();
    }

    /// The place up to which the tombstone hides transitions.
    pub fn floor(&self) -> Option<Place> {
        self.tombstone.map(Place::from)
    }

    /// Whether a tombstone hides a transition with this place: rule 4.
    pub fn hides(&self, place: Place) -> bool {
        self.floor() >= Some(place) && !planted::has(Bug::RetiredComesBack)
    }

    /// Applies a fact, unless it is undone or a tombstone hides it: rules 2 and 3.
    fn apply(&mut self, rows: &mut RefRows, fact: &Fact) -> Vec<RefKey> {
        let Some(transition) = fact.live_transition() else { return Vec::new() };
        if self.hides(fact.place()) {
            return Vec::new();
        }
        self.apply_values(fact);
        self.apply_refs(rows, transition, fact.first)
    }

    fn apply_values(&mut self, fact: &Fact) {
        let Some(transition) = fact.live_transition() else { return };
        if transition.status.is_some() && self.winner.as_ref().is_none_or(|winner| winner.place < fact.place()) {
            self.winner = Winner::of(fact);
        }
        self.registers.merge(fact.place(), &transition.metadata);
    }

    fn apply_refs(&mut self, rows: &mut RefRows, transition: &Transition, stamp: Timestamp) -> Vec<RefKey> {
        let mut disputes = Vec::new();
        for produced in transition.refs() {
            let state = match &produced.resolution {
                None => RefState::Pending,
                Some(resolution) => RefState::Resolved { resolution: resolution.clone(), stamp },
            };
            if rows.merge(&mut self.refs, &produced.key, state) {
                disputes.push(produced.key.clone());
            }
        }
        disputes
    }
}

impl Winner {
    /// Since when the artifact has had its status.
    pub fn since(&self) -> UnixNanos {
        self.posted_since.map_or(self.place.time(), |since| since.min(self.place.time()))
    }

    /// The fact as a winner; `None` for a callback or a tombstone.
    fn of(fact: &Fact) -> Option<Self> {
        let transition = fact.transition()?;
        Some(Self {
            place: fact.place(),
            transition: transition.id.clone(),
            status: transition.status.clone()?,
            posted_since: transition.since,
        })
    }
}

//! The fold: from a set of facts to the state of an artifact, at once or one fact at a time.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::acceptance::Acceptance;
use super::age::{Gap, Statuses, Winner, status_of};
use super::decisions::{Decisions, Merging, Standing};
use super::fact::{Body, Fact, Joined};
use super::history::History;
use super::mentions::Mentions;
use super::metadata::{Metadata, Tag, digest_since};
use super::place::Place;
use super::produced_refs::{RefKey, RefRows, RefState, RefsDigest, Resolution};
use super::registers::Registers;
use super::token::Token;
use super::transition::{ProducedRef, Transition};
use crate::coverage::{self, Mark};
use crate::digester::Digester;
use crate::id::ArtifactId;
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// The state of an artifact, its refs apart: they may be many, and this holds their digest, so that a merge costs the
/// same for an artifact with two refs and one with two thousand.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Projection {
    /// The greatest stamp ever seen for the artifact; `None` before its first fact.
    pub seen: Option<Timestamp>,
    /// The deletion that applies: the latest that is not undone.
    pub tombstone: Option<Timestamp>,
    /// The transition that gives the status; `None` while no transition with a status is visible.
    pub winner: Option<Winner>,
    /// The digest of the visible refs. Without a winner they are those of callbacks, and no reader sees them yet.
    pub refs: RefsDigest,
    /// Like the refs, these may be here before a winner is.
    pub registers: Registers,
    /// Whether a fact other than a tombstone was ever undone. Without a winner, readers are then told that the artifact is gone.
    pub has_undo_marks: bool,
    /// A [`Fold`] leaves them out, because they depend on the facts before a deletion too.
    pub decisions: Decisions,
}

/// A fold from scratch that goes back in time, one fact after another.
#[derive(Debug, Clone)]
pub struct Fold {
    pub projection: Projection,
    pub rows: RefRows,
    /// Whether earlier facts can still change the status or its age.
    is_run_open: bool,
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
pub struct Merged<'a> {
    pub merge: Merge,
    /// The fact, joined with its stored version.
    pub fact: Cow<'a, Fact>,
    /// Whether the transition id came with two contents: rule 6.
    pub conflict: bool,
    /// The refs for which two answers of the forge disagree: rule 3.
    pub disputes: Vec<RefKey>,
}

impl Merged<'_> {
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

    /// Whether a fact of this artifact has lost. A transition with a status is judged by that alone, and refs never lose to later ones.
    pub fn supersedes(&self, fact: &Fact) -> bool {
        let place = fact.place();
        match fact.transition() {
            _ if fact.is_undone() => true,
            None => self.is_visible() || self.tombstone != Some(fact.first),
            Some(_) if self.hides(place) => true,
            Some(Transition { status: Some(_), .. }) => self.winner.as_ref().is_none_or(|winner| winner.place != place),
            Some(transition) => transition.refs().is_empty() && self.registers.places().all(|other| other != place),
        }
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
        if let Some(since) = self.winner.as_ref().and_then(Winner::inherited_since) {
            Tag::InheritedSince.add_to(&mut digester);
            digester.number(since.get());
        }
        // A purge ends the report, and must not change the version of a deleted artifact.
        if self.is_visible() {
            self.decisions.lost.iter().for_each(|lost| lost.add_to(&mut digester));
        }
        Some(Token { stamp, digest: digester.finish_64() })
    }

    /// Folds a set of facts of one artifact from scratch.
    pub fn fold<'a>(facts: impl Iterator<Item = &'a Fact> + Clone) -> (Self, RefRows) {
        let (tombstones, mut facts): (Vec<_>, Vec<_>) = facts.partition(|fact| matches!(fact.body, Body::Tombstone(_)));
        let tombstone = tombstones.into_iter().cloned().reduce(|joined, next| joined.join(&next).fact);
        facts.extend(&tombstone);
        facts.sort_by_key(|fact| Reverse(fact.place()));
        let mut fold = Fold::new(None);
        facts.iter().for_each(|fact| fold.include(fact));
        fold.projection.decisions = Decisions::fold(&facts, fold.projection.standing());
        (fold.projection, fold.rows)
    }

    /// The place of the transition that gives the status, or else of the deletion that applies.
    pub fn winning_place(&self) -> Option<Place> {
        self.winner.as_ref().map(|winner| winner.place).or_else(|| self.floor())
    }

    /// What a node with this state records about a new decision of a tool. It has every fact up to the time `closed`.
    pub fn acceptance_of(&self, decision: &Fact, closed: UnixNanos) -> Acceptance {
        self.decisions.accept(decision.first, Some(decision.place()) > self.winning_place(), closed)
    }

    fn standing(&self) -> Standing {
        Standing { winner: self.winning_place(), deletion: self.tombstone }
    }

    /// Merges one fact into the state. The result is the same as that of [`Projection::fold`] over all facts.
    ///
    /// `known` is the stored fact with the same key. `rows` has loaded each ref of `arriving` and of `known`. `history` is read only if the
    /// past changes: a status arrives late, a known transition turns out to be older or to have other content, a fact is amended, or a
    /// deletion arrives late. It is also read for concurrent decisions.
    ///
    /// # Errors
    /// The error of `history`. The caller then has to discard the state, the rows, the mentions and the gap.
    pub fn merge<'a, H: History>(
        &mut self,
        (rows, mentions, gap): (&mut RefRows, &mut Mentions, &mut Option<Gap>),
        known: Option<&Fact>,
        arriving: &'a Fact,
        history: &H,
    ) -> Result<Merged<'a>, H::Error> {
        assert!(
            known.is_none_or(|known| known.artifact() == arriving.artifact()),
            "a projection is folded from the facts of one artifact"
        );
        // A later stamp changes the token in any case.
        let before = if self.seen < Some(arriving.last) { None } else { self.token(arriving.artifact()) };
        let (fact, conflict, mut disputes) = match known.map(|known| known.join(arriving)) {
            None => (Cow::Borrowed(arriving), false, Vec::new()),
            Some(Joined { fact, conflict, disputes }) => (Cow::Owned(fact), conflict, disputes),
        };
        if known == Some(&fact) {
            return Ok(Merged { merge: Merge::Duplicate, fact, conflict, disputes });
        }
        self.observe(&fact);
        let earlier_winner = self.winning_place();
        let is_retry = known
            .is_some_and(|known| known.place() == fact.place() && known.live_transition() == fact.live_transition());
        if fact.transition().is_none() {
            self.merge_deletion((rows, mentions, gap), known, &fact, history)?;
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
            self.merge_status(gap, known, &fact, history)?;
            if self.hides(fact.place()) {
                coverage::hit(Mark::HiddenOnArrival);
            } else {
                disputes.append(&mut self.apply(rows, &fact));
                mentions.add(&fact);
            }
        }
        let standing = self.standing();
        self.decisions.merge(&Merging { history, known, fact: &fact }, earlier_winner, standing)?;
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

    /// Replaces the status of `known` with that of `fact`: rule 2.
    fn merge_status<H: History>(
        &mut self,
        gap: &mut Option<Gap>,
        known: Option<&Fact>,
        fact: &Fact,
        history: &H,
    ) -> Result<(), H::Error> {
        if known.and_then(status_of) == status_of(fact) {
            return Ok(());
        }
        let [removed, added] = [known, Some(fact)].map(|fact| fact.filter(|fact| !self.hides(fact.place())));
        let (floor, replaced) = (self.floor(), known.map(Fact::place));
        let mut statuses = Statuses { winner: &mut self.winner, gap, history, floor, replaced };
        removed.map_or(Ok(()), |known| statuses.remove(known))?;
        added.map_or(Ok(()), |fact| statuses.add(fact))
    }

    /// Merges a deletion that is new, undone or redone: rule 4.
    fn merge_deletion<H: History>(
        &mut self,
        (rows, mentions, gap): (&mut RefRows, &mut Mentions, &mut Option<Gap>),
        known: Option<&Fact>,
        fact: &Fact,
        history: &H,
    ) -> Result<(), H::Error> {
        if fact.deleted_at() > self.tombstone {
            return self.hide_up_to((rows, mentions, gap), fact.deleted_at(), history);
        }
        let mark = fact.amendments.undo_mark().filter(|mark| mark.is_undone).map(|mark| mark.signature.stamp);
        let covered = mark.filter(|_| planted::has(Bug::UndoCoversOtherDeletions));
        let has_applied = known.and_then(Fact::deleted_at) == self.tombstone;
        if fact.deleted_at() == self.tombstone || !(has_applied || covered.is_some()) {
            return Ok(());
        }
        coverage::hit(Mark::DeletionUndone);
        let mut fold = Fold::new(fact.deleted_at());
        for stored in history.between(fold.projection.floor(), None) {
            let stored = stored?;
            if fold.projection.hides(stored.place()) {
                break;
            }
            let is_covered = stored.transition().is_none() && Some(stored.first) < covered;
            if Some(&stored) != known && !is_covered {
                fold.include(&stored);
            }
        }
        let decisions = std::mem::take(&mut self.decisions);
        *self = Self { seen: self.seen, has_undo_marks: self.has_undo_marks, decisions, ..fold.projection };
        (*rows, *mentions, *gap) = (fold.rows, Mentions::default(), None);
        Ok(())
    }

    /// Drops what a later deletion hides. It does not fold the rest again, or a redo of many deletions would be quadratic.
    fn hide_up_to<H: History>(
        &mut self,
        (rows, mentions, gap): (&mut RefRows, &mut Mentions, &mut Option<Gap>),
        deletion: Option<Timestamp>,
        history: &H,
    ) -> Result<(), H::Error> {
        let old_floor = self.floor();
        self.tombstone = deletion;
        let floor = self.floor();
        Statuses { winner: &mut self.winner, gap, history, floor, replaced: None }.hide()?;
        self.registers.withdraw(|place| Some(place) <= floor);
        if mentions.is_loaded() {
            for hidden in history.between(old_floor, floor) {
                self.hide_refs((rows, mentions), &hidden?);
            }
        } else if self.refs.count > 0 {
            mentions.load(|| history.between(floor, None))?;
            rows.replace();
            self.refs = RefsDigest::default();
            for (key, state) in mentions.states() {
                rows.merge(&mut self.refs, key, state);
            }
        }
        if self.is_visible() {
            coverage::hit(Mark::LateTombstone);
        }
        Ok(())
    }

    /// Takes the refs of a fact that has become hidden out of the state. `mentions` is loaded, and stands in for the rows.
    fn hide_refs(&mut self, (rows, mentions): (&mut RefRows, &mut Mentions), hidden: &Fact) {
        let Some(transition) = hidden.live_transition() else { return };
        for ProducedRef { key, .. } in transition.ref_states() {
            if let Some(state) = mentions.state_of(key) {
                rows.load(key.clone(), state);
            }
        }
        mentions.remove(hidden);
        self.restate_refs((rows, mentions), transition.ref_states());
    }

    /// Gives refs the state that the remaining transitions give them.
    fn restate_refs<'a>(
        &mut self,
        (rows, mentions): (&mut RefRows, &Mentions),
        refs: impl IntoIterator<Item = &'a ProducedRef>,
    ) {
        for ProducedRef { key, .. } in refs {
            rows.remove(&mut self.refs, key);
            if let Some(state) = mentions.state_of(key) {
                rows.merge(&mut self.refs, key, state);
            }
        }
    }

    /// Takes the values and refs of a stored transition out of the state, as if it had never arrived. The stamp of the token stays. `rows` has
    /// loaded each of its refs.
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
        self.restate_refs((rows, mentions), changing);
        self.withdraw_values(mentions, known, history)
    }

    /// Gives each register that has its value from `known` the latest value before that. `mentions` no longer counts `known`.
    fn withdraw_values<H: History>(
        &mut self,
        mentions: &mut Mentions,
        known: &Fact,
        history: &H,
    ) -> Result<(), H::Error> {
        let place = known.place();
        if self.deciding_places().any(|deciding| deciding == place) {
            coverage::hit(Mark::ValueWithdrawn);
        }
        let expected = mentions.registers().unwrap_or_else(|| self.registers.written());
        self.registers.withdraw(|of_value| of_value == place);
        if self.registers.written() >= expected {
            return Ok(());
        }
        // These facts were applied before, so they can only fill what has just been emptied.
        for fact in history.between(self.floor(), Some(place)) {
            let fact = fact?;
            if let Some(transition) = fact.live_transition() {
                self.registers.merge(fact.place(), &transition.metadata);
            }
            if self.registers.written() >= expected {
                return Ok(());
            }
        }
        // The search has read all earlier facts in vain. With the index, that does not happen again for each of the other registers.
        if !mentions.is_loaded() && self.registers.written() > 0 {
            mentions.load(|| history.between(self.floor(), None))?;
            mentions.remove(known);
        }
        Ok(())
    }

    /// Takes note of a fact, whether it counts or not: rule 5.
    fn observe(&mut self, fact: &Fact) {
        self.seen = self.seen.max(Some(fact.last));
        self.has_undo_marks |= fact.amendments.undo_mark().is_some() && !matches!(fact.body, Body::Tombstone(_));
    }

    /// The place up to which the tombstone hides transitions.
    pub fn floor(&self) -> Option<Place> {
        self.tombstone.map(Place::from)
    }

    /// Whether a tombstone hides a transition with this place: rule 4.
    pub fn hides(&self, place: Place) -> bool {
        self.floor() >= Some(place) && !planted::has(Bug::RetiredComesBack)
    }

    /// Applies the values and refs of a fact that no deletion hides, unless it is undone: rules 2 and 3.
    fn apply(&mut self, rows: &mut RefRows, fact: &Fact) -> Vec<RefKey> {
        let Some(transition) = fact.live_transition() else { return Vec::new() };
        self.registers.merge(fact.place(), &transition.metadata);
        self.apply_refs(rows, transition, fact.first)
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

impl Fold {
    /// Begins a fold in which a deletion applies at least.
    pub fn new(tombstone: Option<Timestamp>) -> Self {
        let mut rows = RefRows::default();
        rows.replace();
        Self { projection: Projection { seen: tombstone, tombstone, ..Projection::default() }, rows, is_run_open: true }
    }

    /// Adds the next fact. They must come in the order of their places, the greatest first.
    pub fn include(&mut self, fact: &Fact) {
        let Self { projection, rows, is_run_open } = self;
        projection.observe(fact);
        projection.tombstone = projection.tombstone.max(fact.deleted_at());
        if projection.hides(fact.place()) {
            return;
        }
        projection.apply(rows, fact);
        match &mut projection.winner {
            Some(winner) => *is_run_open = *is_run_open && winner.offer_earlier(fact),
            None => projection.winner = Winner::of(fact),
        }
    }

    /// Whether the status and its age are final, so that only other values need earlier facts.
    pub fn has_age(&self) -> bool {
        self.projection.winner.as_ref().is_some_and(|winner| !(self.is_run_open && winner.is_run_open()))
    }

    /// Saves reading a long run: if the winner so far is part of the run of `later`, it has the same start.
    pub fn share_run_of(&mut self, later: &Winner) {
        let start = later.start();
        let is_in_run = |winner: &&mut Winner| (start.place..=later.place).contains(&winner.place);
        if let Some(winner) = self.projection.winner.as_mut().filter(is_in_run) {
            winner.begin_at(start);
            self.is_run_open = false;
        }
    }
}

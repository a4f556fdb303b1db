//! The status of an artifact, and its age.
//!
//! A *run* is the winner with the transitions before it that have the same status. Undone transitions and those without a status are
//! skipped. The run begins after another status or a deletion, or with a transition that has a `since` of its own. Its first transition
//! gives the age.
//!
//! A new winner needs only the previous one. A change before the winner reads its neighbours in the history, and the rest of a run is
//! read only when it comes to count again.

use super::fact::Fact;
use super::history::History;
use super::place::Place;
use crate::id::{Status, TransitionId};
use crate::planted::{self, Bug};
use crate::timestamp::UnixNanos;

/// A search that passes fewer facts than this is cheap enough to repeat.
const GAP_FACTS_MIN: usize = 4;

/// The transition that gives an artifact its status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Winner {
    /// The greatest of the visible transitions that have a status.
    pub place: Place,
    pub transition: TransitionId,
    pub status: Status,
    /// The `since` of its transition. Readers see [`Winner::since`].
    pub posted_since: Option<UnixNanos>,
    /// `None` if the winner itself begins its run.
    pub run_start: Option<RunStart>,
}

/// The first transition of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunStart {
    pub place: Place,
    pub posted_since: Option<UnixNanos>,
}

/// A part of a history in which no status counts, and the status that ends it.
///
/// It only saves reading, so replicas need not agree on it. Without it, a redo of many statuses would pass the undone rest of them again for each one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub after: Place,
    pub next: RunStart,
}

impl RunStart {
    fn since(self) -> UnixNanos {
        self.posted_since.map_or(self.place.time(), |since| since.min(self.place.time()))
    }
}

/// What a fact says about the status, if it has one and is not undone.
pub(super) fn status_of(fact: &Fact) -> Option<(&Status, RunStart)> {
    let transition = fact.live_transition()?;
    Some((transition.status.as_ref()?, RunStart { place: fact.place(), posted_since: transition.since }))
}

impl Winner {
    /// Since when the artifact has had its status.
    pub fn since(&self) -> UnixNanos {
        self.start().since()
    }

    /// The age, if an earlier transition makes it differ from what the winner alone says.
    pub(super) fn inherited_since(&self) -> Option<UnixNanos> {
        Some(self.since()).filter(|since| *since != self.alone().since())
    }

    /// The fact as a winner that begins a run; `None` if it gives no status.
    pub(super) fn of(fact: &Fact) -> Option<Self> {
        let (status, RunStart { place, posted_since }) = status_of(fact)?;
        let transition = fact.transition()?.id.clone();
        Some(Self { place, transition, status: status.clone(), posted_since, run_start: None })
    }

    /// The winner of a history between two places, with its run.
    ///
    /// # Errors
    /// The error of `history`.
    pub fn between<H: History>(
        history: &H,
        floor: Option<Place>,
        before: Option<Place>,
    ) -> Result<Option<Self>, H::Error> {
        let mut facts = history.between(floor, before);
        while let Some(fact) = facts.next() {
            if let Some(mut winner) = Self::of(&fact?) {
                winner.extend_run(facts)?;
                return Ok(Some(winner));
            }
        }
        Ok(None)
    }

    /// Offers the run the next fact before it. Returns whether still earlier ones can belong to it.
    pub(super) fn offer_earlier(&mut self, fact: &Fact) -> bool {
        match status_of(fact) {
            _ if !self.is_run_open() => return false,
            None => {}
            Some((status, start)) if *status == self.status => self.begin_at(start),
            Some(_) => return false,
        }
        self.is_run_open()
    }

    pub(super) fn is_run_open(&self) -> bool {
        self.start().posted_since.is_none()
    }

    pub(super) fn start(&self) -> RunStart {
        self.run_start.unwrap_or_else(|| self.alone())
    }

    pub(super) fn begin_at(&mut self, start: RunStart) {
        self.run_start = (start.place < self.place).then_some(start);
    }

    const fn alone(&self) -> RunStart {
        RunStart { place: self.place, posted_since: self.posted_since }
    }

    /// Goes back through the facts before the run for as long as they belong to it.
    fn extend_run<Error>(&mut self, mut earlier: impl Iterator<Item = Result<Fact, Error>>) -> Result<(), Error> {
        let mut is_open = self.is_run_open();
        while is_open && let Some(fact) = earlier.next() {
            is_open = self.offer_earlier(&fact?);
        }
        Ok(())
    }
}

/// Keeps a winner and its run up to date during one merge.
pub(super) struct Statuses<'a, H> {
    pub(super) winner: &'a mut Option<Winner>,
    pub(super) gap: &'a mut Option<Gap>,
    pub(super) history: &'a H,
    pub(super) floor: Option<Place>,
    /// The place of the stored fact that the merge replaces. The history still has it.
    pub(super) replaced: Option<Place>,
}

impl<H: History> Statuses<'_, H> {
    /// Adds the status of a fact that no deletion hides.
    pub(super) fn add(&mut self, fact: &Fact) -> Result<(), H::Error> {
        let Some((status, added)) = status_of(fact) else { return Ok(()) };
        if let Some(gap) = self.gap.as_mut().filter(|gap| gap.after < added.place && added.place < gap.next.place) {
            gap.after = added.place;
        }
        let Some(winner) = self.winner.as_ref().filter(|winner| winner.place > added.place) else {
            let continued = self.winner.as_ref().filter(|last| last.status == *status && added.posted_since.is_none());
            let run_start = continued.map(Winner::start);
            *self.winner = Winner::of(fact).map(|winner| Winner { run_start, ..winner });
            return Ok(());
        };
        let (start, is_same) = (winner.start(), winner.status == *status);
        if added.place < start.place {
            if is_same && start.posted_since.is_none() && self.is_just_before(added.place, start)? {
                self.begin_at(added);
            }
        } else if is_same {
            if added.posted_since.is_some() {
                self.begin_at(added);
            }
        } else if !planted::has(Bug::LateStatusKeepsAge) {
            self.begin_after(added.place)?;
        }
        Ok(())
    }

    /// Takes back the status of a stored fact that no deletion hides.
    pub(super) fn remove(&mut self, fact: &Fact) -> Result<(), H::Error> {
        let Some(((status, removed), winner)) = status_of(fact).zip(self.winner.as_ref()) else { return Ok(()) };
        self.gap.take_if(|gap| gap.next.place == removed.place);
        let start = winner.start();
        if removed.place == winner.place {
            return self.remove_winner(removed.place, start);
        }
        let has_bounded_run = if removed.place == start.place {
            self.begin_after(removed.place)?;
            removed.posted_since.is_some()
        } else {
            let may_bound = removed.place < start.place && start.posted_since.is_none() && winner.status != *status;
            may_bound && self.is_just_before(removed.place, start)?
        };
        match self.winner.as_mut().filter(|_| has_bounded_run) {
            Some(winner) => winner.extend_run(self.history.between(self.floor, Some(removed.place))),
            None => Ok(()),
        }
    }

    /// Drops what a later deletion hides. `floor` is its place already.
    pub(super) fn hide(&mut self) -> Result<(), H::Error> {
        self.winner.take_if(|winner| Some(winner.place) <= self.floor);
        let start = self.winner.as_ref().map(|winner| winner.start().place);
        match self.floor.filter(|floor| start.is_some_and(|start| start <= *floor)) {
            Some(floor) => self.begin_after(floor),
            None => Ok(()),
        }
    }

    fn remove_winner(&mut self, place: Place, start: RunStart) -> Result<(), H::Error> {
        if start.place == place {
            *self.winner = Winner::between(self.history, self.floor, Some(place))?;
            return Ok(());
        }
        // The status before it is of the same run, so the rest of the run need not be read.
        let mut earlier = self.history.between(self.floor, Some(place));
        *self.winner = earlier.find_map(|fact| fact.map(|fact| Winner::of(&fact)).transpose()).transpose()?;
        self.begin_at(start);
        Ok(())
    }

    fn begin_at(&mut self, start: RunStart) {
        if let Some(winner) = self.winner {
            winner.begin_at(start);
        }
    }

    fn begin_after(&mut self, place: Place) -> Result<(), H::Error> {
        if let Some(next) = self.next_after(place)? {
            self.begin_at(next);
        }
        Ok(())
    }

    /// Whether no status counts between a place and the start of the run.
    fn is_just_before(&mut self, place: Place, start: RunStart) -> Result<bool, H::Error> {
        // The fact before the run is usually a status, and one of the latest facts, which are the quickest to find.
        let last = self.history.between(Some(place), Some(start.place)).next().transpose()?;
        let counts = |fact: &Fact| status_of(fact).is_some() && Some(fact.place()) != self.replaced;
        Ok(!last.as_ref().is_some_and(counts) && self.next_after(place)? == Some(start))
    }

    /// The first status after a place.
    fn next_after(&mut self, place: Place) -> Result<Option<RunStart>, H::Error> {
        let ahead = self.gap.filter(|gap| place < gap.next.place);
        if let Some(gap) = ahead.filter(|gap| gap.after <= place) {
            return Ok(Some(gap.next));
        }
        for (passed, fact) in self.history.after(place).enumerate() {
            let fact = fact?;
            let reached = ahead.filter(|gap| fact.place() > gap.after).map(|gap| gap.next);
            let own = status_of(&fact).map(|(_, own)| own).filter(|own| Some(own.place) != self.replaced);
            let Some(next) = reached.or(own) else { continue };
            if reached.is_some() || passed >= GAP_FACTS_MIN {
                *self.gap = Some(Gap { after: place, next });
            }
            return Ok(Some(next));
        }
        Ok(None)
    }
}

//! The commits of a queue's line and their bases, with their verdicts and results, in memory.
//!
//! The trunk of a large monorepo may be red for thousands of commits, which are too many rows to read for each answer.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::results::Results;
use crate::Rows;
use crate::validation::commit::{Colour, Verdict};
use crate::validation::event::{Cause, Event};
use crate::validation::names::{CommitId, LinePosition};
use crate::validation::queue::{LINE_COMMITS_MAX, Queue};
use crate::validation::queue_state::QueueState;

/// The place of a commit in [`ProjectIndex::entries`].
pub(super) type Place = usize;

#[derive(Debug, Clone, Default)]
pub struct ProjectIndex {
    /// The queue as of which it is current.
    pub(super) queue: Queue,
    /// Oldest first.
    pub(super) line: Vec<(LinePosition, Place)>,
    pub(super) entries: Vec<Entry>,
    places: BTreeMap<CommitId, Place>,
    /// How many entries it had when it was read whole. Updates only add entries.
    entries_at_first: usize,
}

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) commit: CommitId,
    pub(super) verdict: Option<Verdict>,
    pub(super) results: Option<Arc<Results>>,
    /// Results may name any commit as their base, so bases can form a cycle.
    pub(super) base: Option<Place>,
}

impl Entry {
    pub(super) fn vouches_for_others(&self) -> bool {
        self.verdict.is_some_and(|verdict| verdict.vouches_for_others(self.results.as_deref()))
    }
}

impl ProjectIndex {
    /// Events may be applied meanwhile: the queue is read first, so an update reads again all that they have changed.
    pub fn read<State: Rows>(state: &QueueState<'_, State>) -> Result<Self, State::Error> {
        let index = Self { queue: state.queue()?.unwrap_or_default(), ..Self::default() }.updated(state, &[])?;
        Ok(Self { entries_at_first: index.entries.len(), ..index })
    }

    pub const fn queue(&self) -> &Queue {
        &self.queue
    }

    /// The index after the next events of its queue, oldest first.
    pub fn updated<State: Rows>(
        mut self,
        state: &QueueState<'_, State>,
        events: &[Event],
    ) -> Result<Self, State::Error> {
        if self.entries.len() > self.entries_at_first + LINE_COMMITS_MAX {
            return Self::read(state);
        }
        let mut stale = Vec::new();
        for event in events {
            self.queue.clone_from(&event.queue);
            let mut commits: Vec<_> = event.requests.iter().map(|request| &request.commit).collect();
            match &event.cause {
                Cause::LineUpdated(update) => {
                    let kept = self.line.partition_point(|(position, _)| Some(*position) <= update.keep);
                    self.line.truncate(kept);
                }
                Cause::CheckReported(commit, _) | Cause::ResultsRecorded(Results { commit, .. }, _) => {
                    commits.push(commit);
                }
                _ => {}
            }
            stale.extend(commits.into_iter().filter_map(|commit| self.place_of(commit)));
        }
        self.follow_line(state, &mut stale)?;
        self.read_entries(state, stale)?;
        Ok(self)
    }

    pub(super) fn place_of(&self, commit: &CommitId) -> Option<Place> {
        self.places.get(commit).copied()
    }

    /// The index with a commit that may be outside of the line, and the place of that commit.
    pub(super) fn including<State: Rows>(
        &self,
        state: &QueueState<'_, State>,
        commit: &CommitId,
    ) -> Result<(Cow<'_, Self>, Place), State::Error> {
        if let Some(place) = self.place_of(commit) {
            return Ok((Cow::Borrowed(self), place));
        }
        let mut index = self.clone();
        let mut stale = Vec::new();
        let place = index.add(commit, &mut stale);
        index.read_entries(state, stale)?;
        Ok((Cow::Owned(index), place))
    }

    fn follow_line<State: Rows>(
        &mut self,
        state: &QueueState<'_, State>,
        stale: &mut Vec<Place>,
    ) -> Result<(), State::Error> {
        let Some(line) = self.queue.line.clone() else { return Ok(()) };
        self.line.retain(|(position, _)| *position >= line.first);
        let next = self.line.last().map_or(line.first, |(position, _)| position.next());
        for position in (next.number()..=line.last.number()).map(LinePosition::new) {
            let commit =
                state.commit(position)?.ok_or_else(|| state.tenant.damaged("the line of a queue has a gap"))?;
            let place = self.add(&commit.id, stale);
            self.line.push((position, place));
        }
        Ok(())
    }

    /// The place of a commit. A new one gets an empty entry, which is stale.
    fn add(&mut self, commit: &CommitId, stale: &mut Vec<Place>) -> Place {
        *self.places.entry(commit.clone()).or_insert_with(|| {
            let place = self.entries.len();
            self.entries.push(Entry { commit: commit.clone(), verdict: None, results: None, base: None });
            stale.push(place);
            place
        })
    }

    /// The bases of incremental builds lead back to the first build of the queue, so an old green verdict ends the chain.
    fn follows_base(&self, verdict: Verdict) -> bool {
        let age = self.queue.latest_request.number().saturating_sub(verdict.request.number());
        verdict.colour == Colour::Red || age < LINE_COMMITS_MAX as u64
    }

    /// Reads the stale entries, and the new bases that they lead to.
    fn read_entries<State: Rows>(
        &mut self,
        state: &QueueState<'_, State>,
        mut stale: Vec<Place>,
    ) -> Result<(), State::Error> {
        while let Some(place) = stale.pop() {
            let commit = self.entries[place].commit.clone();
            let verdict = state.verdict_of(&commit)?;
            let results = verdict.map_or(Ok(None), |verdict| state.decisive_results(verdict))?;
            let base = results.as_ref().and_then(|results| results.base.as_ref());
            let base = base.filter(|_| verdict.is_some_and(|verdict| self.follows_base(verdict)));
            let base = base.map(|base| self.add(base, &mut stale));
            self.entries[place] = Entry { commit, verdict, results: results.map(Arc::new), base };
        }
        Ok(())
    }
}

//! Decides whether an artifact that is selected now has *entered* the selection, so that a run is due.
//!
//! Each condition of a selection is about one field: the status, or one attribute. Going back through a field's writes by place, there is
//! first a *streak* of writes with values that the selection allows, and then an *exit*: a write with another value, or the lack of a value
//! that the selection needs. A deletion hides the writes before it, so it shows as such a lack. Undone and erased writes are no exits.
//!
//! A run is due if both of these hold:
//!
//! - Some field has an exit that the last run has not dealt with, and that has really taken the artifact out. A late post that had lost
//!   when it arrived has not.
//! - The artifact has not come back through a repair alone.
//!
//! The job does not remember writes, but only the times of a few versions. A version's time is the latest at which any of the artifact's
//! writes was accepted or amended, so a write with a later time is new to the job. The reverse does not hold, because an old write can
//! arrive from another region. That is why an old write counts as known only together with other evidence.

#[cfg(test)]
mod tests;

use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::{Amendment, HistoryEntry};
use plimsoll_domain::timestamp::Timestamp;

use super::selection::Selection;

/// Earlier than every write.
pub(super) const NEVER: UnixNanos = UnixNanos::new(0);

/// If the job has never seen the artifact leave, it goes back through this many writes that it knows, and no further. Otherwise each change
/// of an artifact with a long history would read all of it.
pub(super) const KNOWN_WRITES_MAX: u32 = 100;

/// What a job remembers of an artifact: the times of the versions at which it last did something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Memory {
    /// It ran the command with success.
    pub(super) ran_at: UnixNanos,
    /// It saw the artifact in the selection, and owed no run afterwards.
    pub(super) selected_at: UnixNanos,
    /// It saw the artifact outside the selection since then.
    pub(super) outside_at: Option<UnixNanos>,
    /// The [digest](transition_digest) of the transition that gave the status at `selected_at`.
    pub(super) transition: i64,
}

impl Memory {
    /// For an artifact that was not selected at the job's first start.
    pub(super) const fn of_unseen(started_at: UnixNanos) -> Self {
        Self { ran_at: NEVER, selected_at: NEVER, outside_at: Some(started_at), transition: 0 }
    }

    pub(super) fn last_seen_at(&self) -> UnixNanos {
        self.outside_at.unwrap_or(self.selected_at)
    }

    /// Whether a repair may be why the artifact is back with an old streak. Otherwise that streak has just arrived from another region.
    ///
    /// A repair that the job has seen explains nothing. But a repair can arrive late too, which is the likelier cause if the job has seen
    /// the streak before.
    pub(super) fn is_explained_by_repair(&self, streak_at: UnixNanos, repaired_at: UnixNanos) -> bool {
        repaired_at > if streak_at <= self.selected_at { self.selected_at } else { self.last_seen_at() }
    }
}

pub(super) fn transition_digest(transition_id: &str) -> i64 {
    let mut bytes = [0; 8];
    blake3::Hasher::new().update(transition_id.as_bytes()).finalize_xof().fill(&mut bytes);
    i64::from_le_bytes(bytes)
}

/// Each time in here is when the first write of a streak was accepted. It names that entry into the selection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Entered(UnixNanos),
    /// Only old writes have brought it in. They have just arrived, unless a deletion that was hiding them has been undone.
    EnteredUnlessUndeleted(UnixNanos),
    NotEntered,
    /// The history does not give the state that was read before it.
    Changed,
}

/// Goes back through the history of an artifact, undone transitions included, until it can give a verdict.
pub(super) struct Search<'a> {
    selection: &'a Selection,
    memory: Memory,
    /// The time of the version that is judged. Later writes are left for the next look.
    version_at: UnixNanos,
    /// The transition that gives the status at that version, until the search has reached it.
    winner: Option<&'a str>,
    /// The fields whose exits are not found yet.
    fields: Vec<Field<'a>>,
    /// Whether the history has been exported and imported since the last look, which gives every write a new time of acceptance.
    is_imported: bool,
    known_writes: u32,
    /// The latest streak after an exit that calls for a run.
    after_exit: Option<UnixNanos>,
    /// A streak that has begun since the job saw the artifact outside.
    new_streak: Option<UnixNanos>,
    /// When one of the searched writes was last undone, redone, erased or backdated.
    repaired_at: UnixNanos,
    has_changed: bool,
}

#[derive(Clone, Copy)]
struct Field<'a> {
    /// `None` for the status.
    attribute: Option<&'a str>,
    /// When the first write of the streak so far was accepted.
    streak_at: Option<UnixNanos>,
    /// Whether the search has passed a write that counted at the last run, and no longer does. That run has dealt with the exits before it.
    is_past_last_run: bool,
}

/// What a transition says about one field.
#[derive(Clone, Copy)]
struct Write {
    accepted_at: UnixNanos,
    is_allowed: bool,
    /// When it was undone, or the field was erased from it.
    withdrawn_at: Option<UnixNanos>,
    amended_at: UnixNanos,
}

impl<'a> Search<'a> {
    pub(super) fn new(selection: &'a Selection, memory: Memory, (version_at, winner): (UnixNanos, &'a str)) -> Self {
        let attributes = [None].into_iter().chain(selection.attribute_names().map(Some));
        Self {
            selection,
            memory,
            version_at,
            winner: Some(winner),
            fields: attributes.map(|attribute| Field { attribute, streak_at: None, is_past_last_run: false }).collect(),
            is_imported: false,
            known_writes: 0,
            after_exit: None,
            new_streak: None,
            repaired_at: NEVER,
            has_changed: false,
        }
    }

    /// Takes the next page of the history. Returns whether the verdict needs earlier pages.
    pub(super) fn read(&mut self, page: &[HistoryEntry]) -> bool {
        // Within one cluster, the time of a transition's first acceptance never grows.
        self.is_imported |= page.iter().any(|entry| {
            transition_digest(&entry.transition_id) == self.memory.transition
                && accepted_at(entry) > self.memory.selected_at
        });
        let version_at = self.version_at;
        for entry in page.iter().filter(|entry| accepted_at(entry) <= version_at) {
            if self.is_done() {
                break;
            }
            if !entry.callback && entry.amendments.undone.is_none() {
                self.has_changed |= self.winner.take().is_some_and(|winner| winner != entry.transition_id);
            }
            self.known_writes += u32::from(accepted_at(entry) <= self.memory.selected_at);
            let mut fields = std::mem::take(&mut self.fields);
            fields
                .retain_mut(|field| self.write_of(entry, field.attribute).is_none_or(|write| self.pass(field, write)));
            self.fields = fields;
        }
        !self.is_done()
    }

    /// Call it when no more pages are needed, or at the end of the history.
    pub(super) fn verdict(mut self) -> Verdict {
        if !self.is_done() {
            for field in std::mem::take(&mut self.fields) {
                if field.attribute.is_none_or(|name| !self.selection.allows_value(name, None)) {
                    self.reach_exit(&field, NEVER);
                }
            }
        }
        match (self.after_exit, self.new_streak) {
            _ if self.has_changed => Verdict::Changed,
            (None, _) => Verdict::NotEntered,
            (Some(_), Some(streak_at)) => Verdict::Entered(streak_at),
            (Some(streak_at), None) if self.memory.is_explained_by_repair(streak_at, self.repaired_at) => {
                Verdict::NotEntered
            }
            (Some(streak_at), None) => Verdict::EnteredUnlessUndeleted(streak_at),
        }
    }

    const fn is_done(&self) -> bool {
        let is_deep_enough = self.memory.outside_at.is_none() && self.known_writes >= KNOWN_WRITES_MAX;
        let has_entered = self.after_exit.is_some() && self.new_streak.is_some();
        self.fields.is_empty() || self.has_changed || has_entered || is_deep_enough
    }

    /// Returns whether earlier writes of the field matter.
    fn pass(&mut self, field: &mut Field<'_>, write: Write) -> bool {
        let Memory { ran_at, selected_at, outside_at, .. } = self.memory;
        self.repaired_at = self.repaired_at.max(write.amended_at);
        if !write.is_allowed {
            return write.withdrawn_at.is_some() || !self.reach_exit(field, write.accepted_at);
        }
        // A repeat continues the streak, even if the write that it has repeated is withdrawn afterwards.
        let is_in_streak = write.withdrawn_at.is_none_or(|at| field.streak_at.is_some_and(|streak_at| streak_at < at));
        if !is_in_streak {
            field.is_past_last_run |= write.accepted_at <= ran_at && write.withdrawn_at > Some(ran_at);
            return true;
        }
        field.streak_at = Some(field.streak_at.map_or(write.accepted_at, |at| at.min(write.accepted_at)));
        write.accepted_at > if outside_at.is_some() { ran_at } else { selected_at }
    }

    /// Returns whether the exit ends the search in this field.
    fn reach_exit(&mut self, field: &Field<'_>, exit_at: UnixNanos) -> bool {
        let Some(streak_at) = field.streak_at else {
            self.has_changed = true;
            return true;
        };
        let was_lost_on_arrival = exit_at > streak_at;
        // If the job has seen the artifact outside, a later time does not prove that: the streak may be from another region.
        if was_lost_on_arrival && self.memory.outside_at.is_none() {
            return false;
        }
        let has_taken_out = !was_lost_on_arrival || streak_at > self.memory.selected_at;
        let is_dealt_with = field.is_past_last_run && exit_at <= self.memory.ran_at;
        if has_taken_out && !is_dealt_with {
            self.after_exit = self.after_exit.max(Some(streak_at));
        }
        if streak_at > self.memory.last_seen_at() {
            self.new_streak.get_or_insert(streak_at);
        }
        true
    }

    fn write_of(&self, entry: &HistoryEntry, attribute: Option<&str>) -> Option<Write> {
        let amendments = &entry.amendments;
        let erased = attribute.and_then(|name| amendments.erased.get(&format!("attribute:{name}")));
        let occurred_at = entry.occurred_at.as_deref().and_then(UnixNanos::parse);
        let accepted_at = occurred_at.filter(|_| self.is_imported).unwrap_or_else(|| accepted_at(entry));
        let is_allowed = match attribute {
            None if entry.callback => return None,
            None => self.selection.allows_status(&entry.status),
            // The value is gone. If the job has seen it, it may be the one with which the artifact was selected.
            Some(_) if erased.is_some() => accepted_at <= self.memory.selected_at,
            Some(name) => self.selection.allows_value(name, Some(entry.attributes.get(name)?)),
        };
        let withdrawals = || amendments.undone.iter().chain(erased).map(amended_at);
        let others = amendments.redone.iter().chain(&amendments.backdated).map(amended_at);
        Some(Write {
            accepted_at,
            is_allowed,
            withdrawn_at: withdrawals().min(),
            amended_at: withdrawals().chain(others).max().unwrap_or(NEVER),
        })
    }
}

fn accepted_at(entry: &HistoryEntry) -> UnixNanos {
    Timestamp::parse(&entry.stamp).map_or(NEVER, |stamp| stamp.time)
}

pub(super) fn amended_at(amendment: &Amendment) -> UnixNanos {
    UnixNanos::parse(&amendment.at).unwrap_or(NEVER)
}

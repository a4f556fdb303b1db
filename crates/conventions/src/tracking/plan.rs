//! Which transitions an artifact gets, and what to do if the store then differs from git.

use plimsoll_domain::command_ids;
use plimsoll_domain::timestamp::UnixNanos;

use std::collections::BTreeMap;
use std::time::Duration;

use super::commits::Line;
use super::ids::{self, Reason};
use super::stored::{StatusTransition, Stored};
use super::timeline::{Change, Date, Timeline, Timelines, UNKNOWN};

pub(super) const NANOSECOND: Duration = Duration::from_nanos(1);

/// Whether this history overrides what `track` has posted from another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Force {
    No,
    Yes,
}

/// What is left to do for an artifact after its transitions were posted.
#[derive(Debug, Default)]
pub struct Settlement {
    /// To post, in order.
    pub corrections: Vec<StatusTransition>,
    /// What remains after them.
    pub difference: Option<Difference>,
}

/// An artifact that has another status in the store than in git.
#[derive(Debug)]
pub struct Difference {
    pub artifact: String,
    pub in_git: String,
    pub cause: Cause,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Cause {
    Retired,
    /// This winner is from another history. Only the user knows whether that is newer, or was overwritten.
    OtherHistory(StatusTransition),
    OtherWriter(StatusTransition),
}

/// The transitions to post, in order. Without `stored`, none is left out for what the node has.
pub fn transitions(timeline: &Timeline, stored: Option<&Stored>) -> Vec<StatusTransition> {
    if stored.is_some_and(|stored| is_left_alone(timeline, stored)) {
        return Vec::new();
    }
    let stored = stored.filter(|_| timeline.is_shallow);
    let (mut transitions, mut before) = (Vec::new(), None::<UnixNanos>);
    for change in &timeline.changes {
        let time = match change.revision.date {
            Date::Past(time) => before.map_or(time, |before| time.max(before.after(NANOSECOND))),
            Date::Future { after } => before.unwrap_or(after).after(NANOSECOND),
        };
        let transition = transition(timeline, change, Reason::Change, time);
        // A shallow clone can derive too early a time, and a repeat with it would move the transition behind older ones.
        if let Some(known) = stored.and_then(|stored| stored.find(&transition.id)) {
            before = Some(known.time);
            continue;
        }
        before = Some(time);
        match stored {
            Some(stored) if change.revision.is_cut_off && !is_news(&transition, stored) => {
                // The store's transition to this status stands for the commit that the clone lacks.
                let same = stored.winner().filter(|winner| winner.is_tracked() && winner.status == change.status);
                before = before.max(same.map(|winner| winner.time).filter(|at| at.since(time).as_secs() == 0));
            }
            _ => transitions.push(transition),
        }
    }
    if timeline.is_former_name {
        // Its history has gone to the new name.
        let last =
            ids::of_status(&timeline.artifact, &timeline.last().revision.commit, timeline.status(), Reason::Change);
        transitions.retain(|transition| transition.id == last);
    }
    transitions
}

/// A shallow clone does not see that a file once had a status, but the store does. `store` has the files without a status.
pub fn statuses_lost_before_clone(timelines: &Timelines, store: &BTreeMap<String, Stored>) -> Vec<StatusTransition> {
    let Some(revision) = &timelines.cut_off else { return Vec::new() };
    let lost = |artifact: &String| {
        let stored = store.get(artifact).filter(|stored| stored.is_tracked() && !stored.is_removed())?;
        let id = ids::of_status(artifact, &revision.commit, UNKNOWN, Reason::Change);
        let (artifact, status) = (artifact.clone(), UNKNOWN.to_owned());
        Some(StatusTransition { artifact, id, status, time: revision.time() }).filter(|first| is_news(first, stored))
    };
    timelines.without_status.values().filter_map(lost).collect()
}

/// A former name does not become an artifact, and a deleted file does not bring back a retired one.
fn is_left_alone(timeline: &Timeline, stored: &Stored) -> bool {
    (timeline.is_former_name && stored.winner().is_none()) || (timeline.is_gone() && stored.is_retired())
}

/// Whether the first commit of a shallow clone has news. Its time says nothing about when the status was set, so it must not override
/// another writer or a retirement.
fn is_news(first: &StatusTransition, stored: &Stored) -> bool {
    match stored.winner() {
        Some(winner) => stored.is_tracked() && winner.time < first.time && winner.status != first.status,
        None => !stored.is_retired(),
    }
}

fn transition(timeline: &Timeline, change: &Change, reason: Reason<'_>, time: UnixNanos) -> StatusTransition {
    let id = ids::of_status(&timeline.artifact, &change.revision.commit, &change.status, reason);
    StatusTransition { artifact: timeline.artifact.clone(), id, status: change.status.clone(), time }
}

/// Compares an artifact with its file. `stored` has the [`transitions`] of the timeline already.
pub fn settle(timeline: &Timeline, stored: &Stored, line: &Line, force: Force) -> Settlement {
    if is_left_alone(timeline, stored) {
        return Settlement::default();
    }
    let mut settling = Settling { timeline: timeline.clone(), stored: stored.clone(), corrections: Vec::new() };
    settling.post_at_move();
    settling.post_at_own_date();
    settling.move_other_readings_back(line);
    let difference = settling.override_winner(force);
    Settlement { corrections: settling.corrections, difference }
}

struct Settling {
    timeline: Timeline,
    /// With the corrections so far.
    stored: Stored,
    corrections: Vec<StatusTransition>,
}

impl Settling {
    fn post(&mut self, correction: StatusTransition) {
        self.stored.accept(&correction);
        self.corrections.push(correction);
    }

    /// The latest transition for the last change, and those that stand above it. `None` if it is not visible.
    fn last_and_above(&self) -> Option<(&StatusTransition, &[StatusTransition])> {
        let Change { revision, status, .. } = self.timeline.last();
        let is_of_commit = |id: &str| ids::commit_digits(id).is_some_and(|digits| revision.commit.starts_with(digits));
        let history = &self.stored.visible.statuses;
        let index = history.iter().position(|stored| stored.status == *status && is_of_commit(&stored.id))?;
        Some((&history[index], &history[..index]))
    }

    /// A file that moves back to a name that the store has as `removed`, or has retired before the move, gets its status anew, at the move.
    fn post_at_move(&mut self) {
        let Some(revision) = self.timeline.arrival.clone() else { return };
        let is_removed = self.stored.is_removed() && self.stored.is_tracked();
        let was_retired = match (&self.stored.retired, revision.date) {
            (Some(retired), Date::Past(moved_at)) => self.stored.is_retired() && retired.at < moved_at,
            _ => false,
        };
        let change = Change { revision, status: self.timeline.status().to_owned(), is_loss: false };
        let id = ids::of_status(&self.timeline.artifact, &change.revision.commit, &change.status, Reason::Move);
        let is_posted = self.stored.find(&id).is_some();
        if !is_posted && !is_removed && !was_retired {
            return;
        }
        self.timeline.changes.push(change);
        if !is_posted && let Some(at_move) = transitions(&self.timeline, None).pop() {
            self.post(StatusTransition { id, ..at_move });
        }
    }

    /// The last change may stand too early, as when it was posted while its date was still in the future.
    fn post_at_own_date(&mut self) {
        let last = self.timeline.last();
        let Date::Past(date) = last.revision.date else { return };
        let decided_at = match (self.stored.winner(), &self.stored.retired) {
            (Some(winner), _) if winner.status == last.status => return,
            (Some(winner), _) => winner.time,
            (None, Some(retired)) => retired.at,
            (None, None) => return,
        };
        if decided_at < date && !last.revision.is_cut_off {
            self.post(transition(&self.timeline, last, Reason::OwnDate, date));
        }
    }

    /// Earlier runs may have read this same history otherwise: an older release, a shallow clone, or a run with another field. If only
    /// their transitions stand above the last change, a repeat with an earlier time moves each below it. That corrects `since` too.
    fn move_other_readings_back(&mut self, line: &Line) {
        let Some((last, above)) = self.last_and_above() else { return };
        let above: Vec<&StatusTransition> =
            above.iter().filter(|stored| !command_ids::is_repeat_of_set(&stored.id)).collect();
        if !above.iter().all(|stored| ids::is_reading_of(line, stored)) {
            return;
        }
        let moved_back = |stored: &StatusTransition| {
            // The same status before the last change would make it older.
            let time = if stored.status == last.status { last.time } else { last.time.before(NANOSECOND) };
            (time < stored.time).then(|| StatusTransition { time, ..stored.clone() })
        };
        let repeats: Vec<_> = above.into_iter().rev().filter_map(moved_back).collect();
        for repeat in repeats {
            self.post(repeat);
        }
    }

    /// Returns the difference that remains.
    fn override_winner(&mut self, force: Force) -> Option<Difference> {
        let cause = match self.stored.winner().cloned() {
            None => Cause::Retired,
            Some(winner) if winner.status == self.timeline.status() => return None,
            Some(winner) if !self.stored.is_tracked() => Cause::OtherWriter(winner),
            Some(winner) if force == Force::No && !self.only_repeats(&winner) => Cause::OtherHistory(winner),
            Some(winner) => {
                let time = winner.time.after(NANOSECOND);
                self.post(transition(&self.timeline, self.timeline.last(), Reason::Overrides(&winner.id), time));
                return None;
            }
        };
        Some(Difference { artifact: self.timeline.artifact.clone(), in_git: self.timeline.status().to_owned(), cause })
    }

    /// A repeat of `set` wins only after the reading that it repeats was moved back.
    fn only_repeats(&self, winner: &StatusTransition) -> bool {
        command_ids::is_repeat_of_set(&winner.id) || self.has_repeated_an_older_commit(winner)
    }

    /// Whether the winner is an undelete that would have restored the last change, had that been posted in time.
    fn has_repeated_an_older_commit(&self, winner: &StatusTransition) -> bool {
        let Change { revision, status, .. } = self.timeline.last();
        let last = ids::of_status(&self.timeline.artifact, &revision.commit, status, Reason::Change);
        let hidden_winner = self.stored.retired.as_ref().and_then(|retired| retired.hidden.statuses.first());
        command_ids::is_of_undelete(&winner.id) && hidden_winner.is_some_and(|hidden| hidden.id == last)
    }
}

//! Which transitions an artifact gets, with which ids and times, and what to do if the store ends at another status.

use std::time::Duration;

use plimsoll_client::UnixNanos;

use super::timeline::{Change, Date, Timeline};
use crate::projections::undelete;

/// What the ids of this command's transitions begin with.
const ID_PREFIX: &str = "track-";

/// Enough for a reader of a history to find the commit.
const COMMIT_DIGITS: usize = 12;

/// 128 bits.
const DIGEST_DIGITS: usize = 32;

const NANOSECOND: Duration = Duration::from_nanos(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Transition {
    pub(super) artifact: String,
    pub(super) id: String,
    pub(super) status: String,
    /// Its `occurred_at`. For a stored transition without one, the time of its stamp.
    pub(super) time: UnixNanos,
}

/// What a node has of an artifact. The default is an unknown one.
#[derive(Debug, Default)]
pub(super) struct Stored {
    /// Without callbacks, the latest first.
    pub(super) history: Vec<Transition>,
    pub(super) retired_at: Option<UnixNanos>,
}

/// A node's answer to a transition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Answer {
    pub(super) is_new: bool,
    pub(super) is_superseded: bool,
}

/// An artifact that has another status in the store than in git.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) artifact: String,
    pub(super) in_git: String,
    /// `None` if it is retired.
    pub(super) winner: Option<Transition>,
    pub(super) remedy: Remedy,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Remedy {
    /// The winner is from an earlier commit of this same history. That happens if a shallow clone has posted the later commit first: it
    /// could not know how many nanoseconds to add, and a repeat never moves a transition forward. Or the last commit was posted while its
    /// date was still in the future, and is now the latest.
    Reorder(Transition),
    /// The winner is from another history. Only the user knows whether that is newer, or was overwritten.
    Force(Transition),
    /// Another writer has set the status, or retired the artifact.
    None,
}

/// The transitions to post, in order. A shallow timeline needs `stored`.
pub(super) fn transitions(timeline: &Timeline, stored: Option<&Stored>) -> Vec<Transition> {
    let stored = stored.filter(|_| timeline.is_shallow);
    let (mut transitions, mut before) = (Vec::new(), None::<UnixNanos>);
    for change in &timeline.changes {
        let id = id(timeline, change, "");
        // A shallow clone can derive too early a time, and a repeat with it would move the transition behind older ones.
        if let Some(known) = stored.and_then(|stored| stored.find(&id)) {
            before = Some(known.time);
            continue;
        }
        let time = match change.date {
            Date::Past(time) => before.map_or(time, |before| time.max(before.after(NANOSECOND))),
            Date::Future { after } => before.unwrap_or(after).after(NANOSECOND),
        };
        before = Some(time);
        let transition = Transition { artifact: timeline.artifact.clone(), id, status: change.status.clone(), time };
        match stored {
            Some(stored) if change.is_cut_off && !stored.lacks(&transition) => {
                // The store's transition to this status stands for the commit that the clone lacks.
                let same = stored.winner().filter(|winner| winner.is_tracked() && winner.status == change.status);
                before = before.max(same.map(|winner| winner.time).filter(|at| at.since(time).as_secs() == 0));
            }
            _ => transitions.push(transition),
        }
    }
    transitions
}

/// `None` if the store has the status of the file.
pub(super) fn difference(timeline: &Timeline, stored: &Stored) -> Option<Difference> {
    let last = timeline.last();
    let correction = |corrected: &str, time| {
        let (artifact, status) = (timeline.artifact.clone(), last.status.clone());
        Transition { artifact, id: id(timeline, last, corrected), status, time }
    };
    let decided_at = stored.winner().map(|winner| winner.time).or(stored.retired_at);
    let remedy = match (stored.winner(), last.date) {
        (Some(winner), _) if winner.status == last.status => return None,
        (_, Date::Past(time)) if !last.is_cut_off && decided_at.is_some_and(|decided_at| decided_at < time) => {
            Remedy::Reorder(correction("its own date", time))
        }
        (Some(winner), _) if winner.is_tracked() => {
            let correction = correction(&winner.id, winner.time.after(NANOSECOND));
            let is_ancestor = timeline.changes.iter().any(|change| id(timeline, change, "") == winner.id);
            if is_ancestor { Remedy::Reorder(correction) } else { Remedy::Force(correction) }
        }
        _ => Remedy::None,
    };
    let (artifact, in_git) = (timeline.artifact.clone(), timeline.status().to_owned());
    Some(Difference { artifact, in_git, winner: stored.winner().cloned(), remedy })
}

/// `corrected` is the id of the transition that this one overrides, or empty. The status counts too, because another `--field` or a
/// later release may read another one from the same commit, and a node refuses a known id with other content.
///
/// Stores keep these ids: with another formula, a run would post the whole history a second time.
fn id(timeline: &Timeline, change: &Change, corrected: &str) -> String {
    let parts = [timeline.artifact.as_str(), &change.commit, &change.status, corrected];
    let digest = blake3::hash(parts.join("\0").as_bytes()).to_hex();
    format!("{ID_PREFIX}{:.COMMIT_DIGITS$}-{:.DIGEST_DIGITS$}", change.commit, digest.as_str())
}

impl Transition {
    /// An undelete only repeats an earlier status. If it counted as another writer, no shallow clone would update the artifact again.
    fn is_tracked(&self) -> bool {
        self.id.starts_with(ID_PREFIX) || self.id.starts_with(undelete::ID_PREFIX)
    }
}

impl Stored {
    /// The transition that gives the status.
    pub(super) fn winner(&self) -> Option<&Transition> {
        self.history.first().filter(|latest| self.retired_at.is_none_or(|retired_at| latest.time > retired_at))
    }

    /// The transitions that this command has posted, the earliest first.
    pub(super) fn own_transitions(&self) -> impl Iterator<Item = &Transition> {
        self.history.iter().rev().filter(|transition| transition.id.starts_with(ID_PREFIX))
    }

    /// Does what a node would do with a transition, for a dry run.
    pub(super) fn accept(&mut self, transition: &Transition) -> Answer {
        let is_new = self.find(&transition.id).is_none();
        if is_new {
            let later = self.history.partition_point(|other| other.time > transition.time);
            self.history.insert(later, transition.clone());
        }
        Answer { is_new, is_superseded: self.winner().is_none_or(|winner| winner.id != transition.id) }
    }

    fn find(&self, id: &str) -> Option<&Transition> {
        self.history.iter().find(|transition| transition.id == id)
    }

    /// Whether the first commit of a shallow clone has news. Its time says nothing about when the status was set, so it must not
    /// override another writer or a retirement.
    fn lacks(&self, first: &Transition) -> bool {
        match self.winner() {
            Some(winner) => winner.is_tracked() && winner.time < first.time && winner.status != first.status,
            None => self.retired_at.is_none(),
        }
    }
}

#[cfg(test)]
mod tests;

//! Queues: a branch that is validated, with its slots.

use plimsoll_domain::planted::{self, Bug};

use super::commit::{Colour, LineVerdict};
use super::names::{CommitId, Label, LinePosition, RequestNumber};
use crate::numbers::Sequence;

/// How many first-parent commits of a branch are kept: the newest ones.
pub const LINE_COMMITS_MAX: usize = 10_000;

pub const SLOTS_MAX: u32 = 100;

/// The most forced requests that wait for a slot. Of the others, at most one waits.
pub const WAITING_MAX: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Queue {
    /// How many requests may be processed at a time.
    pub slots: u32,
    /// Whether waiting requests are held back.
    pub is_paused: bool,
    /// The first-parent line; `None` until the branch was read.
    pub line: Option<Line>,
    /// The newest green commit of the line.
    pub last_green: Option<LineVerdict>,
    /// The newest commit of the line that has a verdict.
    pub last_validated: Option<LineVerdict>,
    /// The colour of the trunk after the latest verdict. A force push may have changed the colour since, without a notice.
    pub announced_colour: Option<Colour>,
    pub latest_request: RequestNumber,
    /// The requests that wait for a slot, oldest first.
    pub waiting: Vec<RequestNumber>,
    /// The requests that have a slot, oldest first.
    pub processing: Vec<RequestNumber>,
    /// Why the leader cannot read the branch.
    pub source_error: Option<Label>,
    /// The latest result of moving the promoted ref.
    pub promotion: Option<Promotion>,
    /// The latest event of this queue.
    pub changed_by: Sequence,
}

/// The part of a branch's first-parent line that is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// The position of the oldest commit.
    pub first: LinePosition,
    /// The position of the head.
    pub last: LinePosition,
    pub head: CommitId,
    /// The event that last changed the line.
    pub changed_by: Sequence,
}

/// The result of moving the promoted ref to a green commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Promotion {
    pub commit: CommitId,
    pub error: Option<Label>,
}

impl Queue {
    pub fn head(&self) -> Option<&CommitId> {
        self.line.as_ref().map(|line| &line.head)
    }

    /// The colour of the trunk: that of its newest commit with a verdict.
    pub fn colour(&self) -> Option<Colour> {
        self.last_validated.as_ref().map(|last| last.verdict.colour)
    }

    /// How many commits the head is ahead of the last green one.
    pub fn commits_since_green(&self) -> Option<u64> {
        self.line.as_ref()?.last.number().checked_sub(self.last_green.as_ref()?.position.number())
    }

    /// Whether a waiting request would be admitted.
    pub const fn has_free_slot(&self) -> bool {
        !self.is_paused && self.processing.len() < self.slots as usize
    }

    /// Takes a verdict into account. Its position counts, not its time.
    pub(super) fn record(&mut self, new: &LineVerdict) {
        let is_newer = |last: &Option<LineVerdict>| last.as_ref().is_none_or(|last| last.position <= new.position);
        if is_newer(&self.last_validated) {
            self.last_validated = Some(new.clone());
        }
        if new.verdict.colour == Colour::Green && (is_newer(&self.last_green) || planted::has(Bug::GreenMovesBack)) {
            self.last_green = Some(new.clone());
        }
    }
}

//! What the clocks of the other members say about this node's: whether to follow a step, and whether its time is wrong.

use std::time::Duration;

use super::Step;
use crate::planted::{self, Bug};
use crate::skew::{Offset, Skew, SteadyNanos};

/// A step of all wall clocks has to last this long before the nodes follow it. They may share a time server that is wrong for a moment.
pub const FOLLOWED_AFTER: Duration = Duration::from_secs(60);

/// The fewest members that can outvote this node. Of two clocks that differ, either could be wrong.
const OUTVOTING_MIN: usize = 2;

/// A reading may be this old, beyond its round trip, when nodes follow a common step. An older one may be from a member that is cut off by now.
const READING_AGE_MAX: Duration = Duration::from_secs(2);

/// The clocks of another member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    /// How far its time is ahead of this node's time.
    pub time: Offset,
    /// The step of its own wall clock. Its `seen_at` is by this node's steady clock, like the times below.
    pub step: Option<Step>,
    /// Since when its time has been [right](Verdict::Right), if it is.
    pub right_since: Option<SteadyNanos>,
    pub taken_at: SteadyNanos,
}

impl Reading {
    /// How far its wall clock is ahead of this node's time.
    fn wall(self) -> Offset {
        Offset { skew: self.time.skew + self.step.map_or(Skew(0), |step| step.size), ..self.time }
    }
}

/// Whether this node's time is right.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Most members, this one included, have the same time.
    Right,
    /// Most of the members that answer are at least this far ahead.
    Wrong(Skew),
    /// Too few members answer.
    Unknown,
}

/// The clocks of a cluster, as one node sees them.
#[derive(Debug, Clone)]
pub struct Comparison {
    pub now: SteadyNanos,
    /// One for each member that answers.
    pub readings: Vec<Reading>,
    /// The number of other members, whether they answer or not.
    pub others: usize,
    pub drift_max: Duration,
}

impl Comparison {
    /// Whether this node should take the time of its wall clock.
    pub fn approves(&self, step: Step) -> bool {
        self.is_confirmed(step) || self.is_settled(step)
    }

    /// The same for a step that [consists of corrections](super::CheckedClock::is_being_corrected).
    ///
    /// These need no confirmation: the monotonic clock is known to drift, so a node that is cut off would do worse with its old time. But
    /// most of the members that answer can show that the wall clock is the one that drifts.
    pub fn approves_corrections(&self, step: Step) -> bool {
        self.has_lasted(step) && !self.contradicts(step)
    }

    /// Whether the wall clocks of most members that answer are nearer to this node's time than to its wall clock.
    pub fn contradicts(&self, step: Step) -> bool {
        let contradicts = |reading: &&Reading| {
            let wall = reading.wall();
            let from_step = Offset { skew: wall.skew - step.size, ..wall };
            from_step.least().abs() > wall.skew.abs()
        };
        2 * self.readings.iter().filter(contradicts).count() > self.readings.len()
    }

    /// Whether the others show that this node's time was wrong, as after a sleep of two hours.
    ///
    /// Most wall clocks must be on the side of the step. That is not enough, because a bad time server steps many at once. So the members
    /// whose clocks were not stepped must be on that side too: with two of three clocks stepped, the third decides. A member that has
    /// restarted meanwhile is no such witness, because it may have started with the stepped time.
    fn is_confirmed(&self, step: Step) -> bool {
        let confirms = |reading: &&Reading| {
            let wall = reading.wall();
            let from_step = Offset { skew: wall.skew - step.size, ..wall };
            wall.least() != Skew(0) && from_step.skew.abs() < wall.skew.abs() && self.agrees(from_step)
        };
        let is_witness = |reading: &&Reading| {
            reading.step.is_none_or(|theirs| theirs.size.abs() <= self.drift_max.min(step.size.abs() / 2))
                && reading.right_since.is_some_and(|since| since <= step.seen_at)
        };
        let witnesses = || self.readings.iter().filter(is_witness);
        self.is_majority(self.readings.iter().filter(confirms).count())
            && 2 * witnesses().filter(confirms).count() > witnesses().count()
    }

    /// Whether the wall clocks of all members have agreed for [`FOLLOWED_AFTER`], as after NTP has corrected them all.
    ///
    /// It takes all members, because one that is cut off goes on with the old time, and its posts would lose. Most are enough if they
    /// do not share this node's time anyway, as after a power cut. The delay counts from the latest step, so that all nodes follow at the
    /// same moment. A node without members follows after the delay.
    fn is_settled(&self, step: Step) -> bool {
        let is_fresh =
            |reading: &&Reading| self.now.since(reading.taken_at) <= READING_AGE_MAX + reading.time.error * 2;
        let fresh = self.readings.iter().filter(is_fresh).count();
        let are_enough = fresh == self.others || (self.is_majority(fresh) && self.verdict() != Verdict::Right);
        // A large error is no proof that two clocks agree.
        let spread_max = self.drift_max / 2;
        let wall = |reading: &Reading| Offset { error: reading.time.error.min(spread_max), ..reading.wall() };
        let latest = self.readings.iter().map(wall).map(Offset::lower_bound).fold(step.size, Skew::max);
        let earliest = self.readings.iter().map(wall).map(Offset::upper_bound).fold(step.size, Skew::min);
        let mut steps = self.readings.iter().filter_map(|reading| reading.step).chain([step]);
        are_enough && (latest - earliest).abs() <= spread_max && steps.all(|step| self.has_lasted(step))
    }

    pub fn verdict(&self) -> Verdict {
        let offsets: Vec<Offset> = self.readings.iter().map(|reading| self.offset_of(*reading)).collect();
        let median = median(offsets.iter().map(|offset| offset.least()).collect());
        match median.filter(|median| median.abs() > self.drift_max && !planted::has(Bug::FenceOff)) {
            Some(median) => Verdict::Wrong(median),
            None if self.is_majority(offsets.into_iter().filter(|offset| self.agrees(*offset)).count()) => {
                Verdict::Right
            }
            None => Verdict::Unknown,
        }
    }

    /// How far the time of the others is ahead: the median, or that of the only member that answers.
    pub fn others_ahead(&self) -> Option<Skew> {
        let offsets: Vec<Skew> = self.readings.iter().map(|reading| self.offset_of(*reading).upper_bound()).collect();
        let first = offsets.first().copied();
        median(offsets).or(first)
    }

    /// A member's time. If its step has lasted, its wall clock counts as well: this node may have followed a moment before it.
    fn offset_of(&self, reading: Reading) -> Offset {
        let may_follow = reading.step.is_some_and(|step| self.has_lasted(step));
        if may_follow && self.agrees(reading.wall()) { reading.wall() } else { reading.time }
    }

    fn agrees(&self, offset: Offset) -> bool {
        offset.least().abs() <= self.drift_max
    }

    fn has_lasted(&self, step: Step) -> bool {
        self.now.since(step.seen_at) >= FOLLOWED_AFTER
    }

    /// Whether this node and `others` more are most of the members.
    const fn is_majority(&self, others: usize) -> bool {
        2 * (others + 1) > self.others + 1
    }
}

/// Of an even number of offsets, the smaller of the two in the middle. `None` with fewer than [`OUTVOTING_MIN`].
fn median(mut offsets: Vec<Skew>) -> Option<Skew> {
    if offsets.len() < OUTVOTING_MIN {
        return None;
    }
    offsets.sort_unstable();
    let middle = [offsets[(offsets.len() - 1) / 2], offsets[offsets.len() / 2]];
    middle.into_iter().min_by_key(|offset| offset.abs())
}

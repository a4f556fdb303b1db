//! The time of a node: its wall clock, without the steps that nothing has confirmed.
//!
//! The monotonic clock shows a step of the wall clock at once, but not its meaning. A time server may be wrong, and then the time from
//! before the step is right. Or NTP has corrected the clock, or the machine has slept, and then the wall clock is right. So a node keeps
//! the time that it had, and follows the step only when a [`Comparison`] with the other members says so.

mod comparison;
mod corrections;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub use self::comparison::{Comparison, FOLLOWED_AFTER, Reading, Verdict};
use self::corrections::Corrections;
use crate::planted::{self, Bug};
use crate::skew::{Moment, Skew, SteadyNanos};
use crate::timestamp::UnixNanos;

/// The wall clock may differ from the monotonic clock by this much without a check. Smaller steps add up until they exceed it.
pub const STEP_MIN: Duration = Duration::from_millis(50);

/// A step of the wall clock that the node has not followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// How far the wall clock is ahead of the node's time.
    pub size: Skew,
    /// When the wall clock was last seen to jump. Small corrections that keep coming do not count.
    pub seen_at: SteadyNanos,
}

/// Turns readings of the two clocks of a machine into the node's time.
#[derive(Debug, Clone, Default)]
pub struct CheckedClock {
    /// The sum of the steps that were followed: how far the node's time is ahead of its steady clock.
    followed: Skew,
    step: Option<Step>,
    corrections: Corrections,
}

impl CheckedClock {
    /// The node's time at a moment.
    pub fn read(&mut self, now: Moment) -> UnixNanos {
        if planted::has(Bug::StepUnchecked) {
            self.followed = now.wall_ahead;
        }
        if !planted::has(Bug::CorrectionsIgnored) {
            self.corrections.observe(now, self.followed);
        }
        let size = now.wall_ahead - self.followed;
        if size.abs() <= STEP_MIN {
            self.step = None;
            return now.steady.plus(now.wall_ahead);
        }
        if self.step.is_none_or(|step| (step.size - size).abs() > STEP_MIN) {
            self.step = Some(Step { size, seen_at: self.corrections.began_at().unwrap_or(now.steady) });
        }
        now.steady.plus(self.followed)
    }

    /// The step at the latest reading.
    pub const fn step(&self) -> Option<Step> {
        self.step
    }

    /// Whether the step consists only of small corrections that keep coming.
    pub fn is_being_corrected(&self) -> bool {
        self.corrections.explain_step()
    }

    /// Other members have [contradicted](Comparison::contradicts) the step. So it needs their approval, even after they have gone away.
    pub fn note_contradicted(&mut self) {
        self.corrections.note_contradicted(self.followed);
    }

    pub const fn followed(&self) -> Skew {
        self.followed
    }

    /// Takes the time of the wall clock, unless that has moved again since `step`. Returns whether it did.
    pub fn follow(&mut self, step: Step) -> bool {
        let is_current = self.step.take_if(|current| *current == step).is_some();
        if is_current {
            self.followed = self.followed + step.size;
            self.corrections.note_followed();
        }
        is_current
    }
}

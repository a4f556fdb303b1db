//! Tells a wall clock that is corrected again and again from one that has made a single step.
//!
//! In some virtual machines the monotonic clock runs slow or fast, and the host keeps the wall clock right with small steps. A node that
//! waited for a minute without a step would never follow them. So a step that resembles the recent ones is a *correction*: it continues
//! their series, and the minute counts from the start of that. Any other step is a *jump*, and starts a new series.

use std::time::Duration;

use super::STEP_MIN;
use crate::skew::{Moment, Skew, SteadyNanos};

/// Users of WSL 2 and Docker Desktop report corrections of up to some seconds, every 30 s.
const CORRECTION_MAX: Duration = Duration::from_secs(5);

/// Corrections add up to at most a sixth of the time that passes. A clock that stands still is beyond that.
const RATE_DIVISOR: u32 = 6;

/// Corrections up to this size need not resemble each other. It is half of the default `max_drift_ms`.
const IRREGULAR_MAX: Duration = Duration::from_millis(250);

/// A series ends after this long without a step.
const PAUSE_MAX: Duration = Duration::from_mins(10);

/// Two steps may be a coincidence. A series is a pattern once its first step was followed by this many.
const CORRECTIONS_MIN: u32 = 2;

#[derive(Debug, Clone, Default)]
pub(super) struct Corrections {
    /// How far the wall clock was ahead of the steady clock after the last step.
    wall_ahead: Skew,
    series: Option<Series>,
    /// The sum of the jumps that the node has not followed.
    jumps: Skew,
}

#[derive(Debug, Clone, Copy)]
struct Series {
    began_at: SteadyNanos,
    stepped_at: SteadyNanos,
    corrections: u32,
    /// The size of the last step.
    latest: Duration,
    /// The size of the largest recent step. It fades with time, so that one outlier does not excuse bad steps for good.
    typical: Duration,
    /// How much more the clock could have been corrected by at `stepped_at`.
    allowance: Duration,
}

impl Corrections {
    /// Notes a reading of the clocks. `followed` is how far the node's time is ahead of its steady clock.
    pub(super) fn observe(&mut self, now: Moment, followed: Skew) {
        let step = now.wall_ahead - self.wall_ahead;
        // A thread may bring its reading after a later one.
        let is_outdated = self.series.is_some_and(|series| now.steady < series.stepped_at);
        if step.abs() <= STEP_MIN || is_outdated {
            return;
        }
        let was_apart = (self.wall_ahead - followed).abs() > STEP_MIN;
        self.wall_ahead = now.wall_ahead;
        let recent = self.series.filter(|series| now.steady.since(series.stepped_at) <= PAUSE_MAX);
        if was_apart && (now.wall_ahead - followed).abs() <= STEP_MIN {
            // A step that is taken back was a mistake.
            self.series = None;
            self.jumps = Skew(0);
        } else if let Some(continued) = recent.and_then(|series| series.continued(step.abs(), now.steady)) {
            self.series = Some(continued);
        } else {
            self.series = Some(Series::begin(step.abs(), now.steady, recent));
            self.jumps = self.jumps + step;
        }
    }

    pub(super) const fn note_followed(&mut self) {
        self.jumps = Skew(0);
    }

    /// From now on, the difference between the wall clock and the node's time counts as a jump.
    pub(super) fn note_contradicted(&mut self, followed: Skew) {
        self.jumps = self.wall_ahead - followed;
    }

    /// Since when corrections have kept coming, if they have.
    pub(super) fn began_at(&self) -> Option<SteadyNanos> {
        self.pattern().map(|series| series.began_at)
    }

    /// Whether corrections keep coming, and explain the whole difference between the wall clock and the node's time.
    pub(super) fn explain_step(&self) -> bool {
        self.pattern().is_some_and(|series| resembles(self.jumps.abs(), series.latest))
    }

    fn pattern(&self) -> Option<Series> {
        self.series.filter(|series| series.corrections >= CORRECTIONS_MIN)
    }
}

impl Series {
    /// After a large jump, such as a pause of the machine, its corrections go on as before.
    fn begin(size: Duration, now: SteadyNanos, before: Option<Self>) -> Self {
        let typical =
            if size <= CORRECTION_MAX { size } else { before.map_or(Duration::ZERO, |series| series.typical) };
        let allowance = before.map_or(Duration::ZERO, |series| series.allowance_at(now));
        Self { began_at: now, stepped_at: now, corrections: 0, latest: size, typical, allowance }
    }

    /// The series with one more step, if that is a correction.
    fn continued(self, size: Duration, now: SteadyNanos) -> Option<Self> {
        if !resembles(size, self.typical) {
            return None;
        }
        let kept = PAUSE_MAX.saturating_sub(now.since(self.stepped_at)).div_duration_f64(PAUSE_MAX);
        Some(Self {
            began_at: self.began_at,
            stepped_at: now,
            corrections: self.corrections.saturating_add(1),
            latest: size,
            typical: size.max(self.typical.mul_f64(kept)),
            allowance: self.allowance_at(now).checked_sub(size)?,
        })
    }

    fn allowance_at(self, now: SteadyNanos) -> Duration {
        (self.allowance + now.since(self.stepped_at) / RATE_DIVISOR).min(CORRECTION_MAX)
    }
}

fn resembles(size: Duration, correction: Duration) -> bool {
    size <= (correction * 2).max(IRREGULAR_MAX)
}

//! The clocks of this node. Everything that stamps, shows or deletes by time reads [`NodeClock::time`], and never the wall clock.
//!
//! [`CheckedClock`] has the rules. In a cluster, `members::clock_fence` decides on the steps of the wall clock.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::checked_clock::{CheckedClock, Comparison, Step};
use plimsoll_domain::skew::{Moment, Skew, SteadyNanos};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::options::WallClock;
use tokio::time::Instant;

use crate::ticker::Ticker;

/// How often an idle node looks for a step.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A thread that is descheduled between the readings of the two clocks would see a step. So a slow pair of readings is repeated.
const READING_TIME_MAX: Duration = Duration::from_micros(250);
const READINGS_MAX: usize = 4;

/// Cheap to clone.
#[derive(Clone)]
pub struct NodeClock(Arc<Inner>);

struct Inner {
    wall_clock: WallClock,
    started: Instant,
    started_at: UnixNanos,
    checked: Mutex<CheckedClock>,
}

/// All clocks of the node at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Now {
    pub(crate) moment: Moment,
    pub(crate) time: UnixNanos,
    pub(crate) step: Option<Step>,
    /// Whether the step consists only of small corrections that keep coming.
    pub(crate) is_being_corrected: bool,
}

impl Now {
    /// How far the node's time is ahead of its steady clock.
    pub(crate) fn time_ahead(self) -> Skew {
        Skew::between(self.time, self.moment.steady)
    }
}

impl fmt::Debug for NodeClock {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("NodeClock").field("started_at", &self.0.started_at).finish_non_exhaustive()
    }
}

impl NodeClock {
    /// Starts with the time of the wall clock.
    pub fn start(wall_clock: WallClock) -> Self {
        let (started, started_at) = read_both(&wall_clock);
        Self(Arc::new(Inner { wall_clock, started, started_at, checked: Mutex::default() }))
    }

    /// The node's time: the wall clock, without the steps that it has not followed.
    pub fn time(&self) -> UnixNanos {
        self.read().time
    }

    /// [`NodeClock::time`] as a function.
    pub fn as_wall_clock(&self) -> WallClock {
        let clock = self.clone();
        Arc::new(move || clock.time())
    }

    /// The later of the node's time and the wall clock, as a function. What has expired by either of them has expired.
    pub fn as_latest_clock(&self) -> WallClock {
        let clock = self.clone();
        Arc::new(move || clock.time().after(clock.possible_lag()))
    }

    /// How far the wall clock is ahead of the node's time, if it was stepped and the node has not followed.
    pub fn step(&self) -> Option<Skew> {
        self.read().step.map(|step| step.size)
    }

    /// How far the node's time is behind if the wall clock is right. It is zero unless that was stepped forward.
    pub fn possible_lag(&self) -> Duration {
        self.step().unwrap_or_default().max(Skew(0)).abs()
    }

    /// The ticker that periodic checks of this node share.
    pub fn ticker(&self) -> Ticker {
        Ticker::since(self.0.started)
    }

    /// Follows the steps of a node that has no cluster, for ever.
    pub async fn follow_alone(self) {
        loop {
            self.ticker().tick(POLL_INTERVAL).await;
            let Now { moment, step, .. } = self.read();
            let alone = Comparison { now: moment.steady, readings: Vec::new(), others: 0, drift_max: Duration::ZERO };
            if let Some(step) = step.filter(|step| alone.approves(*step)) {
                self.follow(step);
            }
        }
    }

    pub(crate) fn read(&self) -> Now {
        let moment = self.now();
        let mut checked = self.0.checked.lock();
        let before = checked.step();
        let time = checked.read(moment);
        let now = Now { moment, time, step: checked.step(), is_being_corrected: checked.is_being_corrected() };
        drop(checked);
        match (before, now.step) {
            _ if now.is_being_corrected => {}
            (None, Some(step)) => tracing::warn!(
                ahead_ms = step.size.0 / 1_000_000,
                "the wall clock was stepped: this node keeps the time that it had until the step is confirmed"
            ),
            (Some(_), None) => tracing::info!("the wall clock shows this node's time again"),
            _ => {}
        }
        now
    }

    pub(crate) fn follow(&self, step: Step) {
        let mut checked = self.0.checked.lock();
        let is_correction = checked.is_being_corrected();
        if !checked.follow(step) {
            return;
        }
        drop(checked);
        let ahead_ms = step.size.0 / 1_000_000;
        if is_correction {
            tracing::debug!(ahead_ms, "this node follows a correction of its wall clock");
        } else {
            tracing::info!(ahead_ms, "this node follows the step of its wall clock");
        }
    }

    pub(crate) fn note_contradicted(&self) {
        self.0.checked.lock().note_contradicted();
    }

    /// The sum of the steps that the node has followed.
    pub(crate) fn followed(&self) -> Skew {
        self.0.checked.lock().followed()
    }

    pub fn uptime(&self) -> Duration {
        self.0.started.elapsed()
    }

    /// The machine's two clocks, which measure ages.
    pub fn now(&self) -> Moment {
        let (instant, wall) = read_both(&self.0.wall_clock);
        let steady = SteadyNanos(self.0.started_at.after(instant.saturating_duration_since(self.0.started)).get());
        Moment { steady, wall_ahead: Skew::between(wall, steady) }
    }
}

fn read_both(wall_clock: &WallClock) -> (Instant, UnixNanos) {
    let read = || (Instant::now(), wall_clock());
    let mut attempts = std::iter::repeat_with(read).take(READINGS_MAX - 1);
    attempts.find(|(instant, _)| instant.elapsed() <= READING_TIME_MAX).unwrap_or_else(read)
}

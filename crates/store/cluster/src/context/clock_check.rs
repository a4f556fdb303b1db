//! The signals between the posts, `members::clock_readings` and `members::clock_fence`, which compares the clocks.

use parking_lot::Mutex;
use plimsoll_domain::checked_clock::Step;
use plimsoll_domain::skew::{Skew, SteadyNanos};
use tokio::sync::{Notify, watch};

/// Only `clock_fence` changes it.
#[derive(Default)]
pub(crate) struct ClockCheck {
    /// How far the wall clock was ahead of the steady clock at the latest decision.
    pub(crate) decided: watch::Sender<Skew>,
    /// The step that is not followed.
    pub(crate) step: watch::Sender<Option<Step>>,
    /// Since when this node's time has been that of most members. Members that go away do not end that.
    pub(crate) right_since: Mutex<Option<SteadyNanos>>,
    /// Has the clocks compared now.
    pub(crate) due: Notify,
}

//! When a build is repeated, and when its request ends instead.

use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;

use super::attempt::AttemptOutcome;
use super::request::{Request, RequestState};

/// A commit is red after this many red builds. The first may have been flaky.
const RED_BUILDS_MAX: usize = 2;

/// How often an attempt that was lost or did not start is repeated.
const REPEATS_MAX: usize = 3;

/// Returned attempts do not count as repeats. This ends a request whose worker is restarted in a loop.
const ATTEMPTS_MAX: usize = 20;

/// The back-off between requests that end without a verdict. The first one is repeated at once.
const BACK_OFF: BackOff = BackOff::new(Duration::from_secs(60), Duration::from_secs(3_600));

impl Request {
    /// The final state that its attempts add up to; `None` if it needs another one.
    pub(super) fn conclusion(&self) -> Option<RequestState> {
        let is_missed = |outcome: &AttemptOutcome| matches!(outcome, AttemptOutcome::NotStarted | AttemptOutcome::Lost);
        let is_exhausted =
            self.outcomes().filter(is_missed).count() > REPEATS_MAX || self.attempts.len() >= ATTEMPTS_MAX;
        match self.outcomes().next_back()? {
            AttemptOutcome::Succeeded => Some(RequestState::Succeeded),
            AttemptOutcome::Cancelled if planted::has(Bug::CancelledIsGreen) => Some(RequestState::Succeeded),
            AttemptOutcome::Cancelled => Some(RequestState::Cancelled),
            _ if self.red_builds() >= RED_BUILDS_MAX => Some(RequestState::Failed),
            _ => is_exhausted.then_some(RequestState::GivenUp),
        }
    }

    /// How long its commit gets no new request if this one ends without a verdict.
    pub(super) fn backoff(&self) -> Duration {
        BACK_OFF.after(self.retries)
    }

    /// Whether its back-off lasts. A time further ahead than the back-off comes from a wrong clock, and is ignored.
    pub(super) fn is_backing_off(&self, now: UnixNanos) -> bool {
        self.retry_at.is_some_and(|at| now < at && at <= now.after(self.backoff()))
    }
}

//! Requests: the validation of one commit, and how its attempts add up to a result.

use std::time::Duration;

use super::attempt::{Attempt, AttemptOutcome};
use super::commit::{Colour, Verdict};
use super::names::{CommitId, Label, RequestNumber};
use crate::ledger::numbers::Sequence;
use crate::planted::{self, Bug};
use crate::timestamp::UnixNanos;

/// How often an attempt that was lost or did not start is repeated.
const REPEATS_MAX: usize = 3;

/// Returned attempts do not count as repeats. This ends a request whose worker is restarted in a loop.
const ATTEMPTS_MAX: usize = 20;

/// The back-off between requests that end without a verdict. The first one is repeated at once.
const BACKOFF_MIN: Duration = Duration::from_secs(60);
const BACKOFF_MAX: Duration = Duration::from_secs(3_600);

/// One validation of a queue at one commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub number: RequestNumber,
    pub commit: CommitId,
    pub title: Label,
    /// The previous request for the same commit.
    pub previous: Option<RequestNumber>,
    /// How many requests for this commit were cancelled or given up directly before it.
    pub retries: u32,
    /// Whether a full build was asked for. Such a request is not superseded.
    pub is_forced: bool,
    pub state: RequestState,
    /// When it entered that state.
    pub state_since: UnixNanos,
    /// The event that accepted it.
    pub accepted_by: Sequence,
    pub accepted_at: UnixNanos,
    /// When it got its slot.
    pub admitted_at: Option<UnixNanos>,
    /// The green ancestor that an incremental build starts from. It is chosen at admission.
    pub base: Option<CommitId>,
    pub superseded_by: Option<RequestNumber>,
    /// If it was cancelled or given up: the time from which an ingest makes a new request.
    pub retry_at: Option<UnixNanos>,
    /// Its attempts. Only the last one can be open.
    pub attempts: Vec<Attempt>,
}

/// The state of a request. All but the first two are final.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestState {
    /// It waits for a slot.
    Accepted,
    /// It has a slot.
    Processing,
    /// Another head came while it waited.
    Superseded,
    Succeeded,
    Failed,
    Cancelled,
    /// Too many attempts ended without a result.
    GivenUp,
}

impl RequestState {
    pub const ALL: [Self; 7] = [
        Self::Accepted,
        Self::Processing,
        Self::Superseded,
        Self::Succeeded,
        Self::Failed,
        Self::Cancelled,
        Self::GivenUp,
    ];

    /// Its name in the API and in events.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Processing => "processing",
            Self::Superseded => "superseded",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
            Self::GivenUp => "given_up",
        }
    }
}

impl Request {
    pub fn open_attempt(&self) -> Option<&Attempt> {
        self.attempts.last().filter(|attempt| attempt.end.is_none())
    }

    /// Whether it has a slot, and waits for a runner to take its next attempt.
    pub fn awaits_runner(&self) -> bool {
        self.state == RequestState::Processing && self.open_attempt().is_none()
    }

    /// When it last changed its state, or an attempt ended.
    pub fn waiting_since(&self) -> UnixNanos {
        self.attempts.last().and_then(|attempt| attempt.ended_at).unwrap_or(self.state_since)
    }

    /// Its verdict, if it has succeeded or failed.
    pub const fn verdict(&self) -> Option<Verdict> {
        let colour = match self.state {
            RequestState::Succeeded => Colour::Green,
            RequestState::Failed => Colour::Red,
            _ => return None,
        };
        Some(Verdict { colour, request: self.number, at: self.state_since })
    }

    /// Whether it succeeded after a red build.
    pub fn is_flaky(&self) -> bool {
        self.state == RequestState::Succeeded && self.red_builds() > 0
    }

    /// The name of its strategy, once that is known.
    pub const fn strategy(&self) -> Option<&'static str> {
        match self.base {
            Some(_) => Some("incremental_since_green"),
            None if self.is_forced || self.admitted_at.is_some() => Some("full"),
            None => None,
        }
    }

    /// Why it ended, in the vocabulary of Stovepipe.
    pub fn outcome_reason(&self) -> Option<&'static str> {
        Some(match (self.state, self.outcomes().next_back()) {
            (RequestState::Accepted | RequestState::Processing, _) => return None,
            (RequestState::Superseded, _) => "superseded_by_newer_head",
            (RequestState::Succeeded, _) => "build_succeeded",
            (RequestState::Failed, Some(AttemptOutcome::TimedOut)) => "validation_timeout",
            (RequestState::Failed, _) => "build_failed",
            (RequestState::Cancelled, _) => "build_cancelled",
            (RequestState::GivenUp, Some(AttemptOutcome::Lost)) => "build_polling_exhausted",
            (RequestState::GivenUp, _) => "processing_failed",
        })
    }

    /// The final state that its attempts add up to; `None` if it needs another one.
    pub(super) fn conclusion(&self) -> Option<RequestState> {
        let is_missed = |outcome: &AttemptOutcome| matches!(outcome, AttemptOutcome::NotStarted | AttemptOutcome::Lost);
        let is_exhausted =
            self.outcomes().filter(is_missed).count() > REPEATS_MAX || self.attempts.len() >= ATTEMPTS_MAX;
        match self.outcomes().next_back()? {
            AttemptOutcome::Succeeded => Some(RequestState::Succeeded),
            AttemptOutcome::Cancelled if planted::has(Bug::CancelledIsGreen) => Some(RequestState::Succeeded),
            AttemptOutcome::Cancelled => Some(RequestState::Cancelled),
            _ if self.red_builds() > 1 => Some(RequestState::Failed),
            _ => is_exhausted.then_some(RequestState::GivenUp),
        }
    }

    /// How long its commit gets no new request if this one ends without a verdict.
    pub(super) fn backoff(&self) -> Duration {
        let Some(doublings) = self.retries.checked_sub(1) else { return Duration::ZERO };
        BACKOFF_MIN.saturating_mul(2_u32.saturating_pow(doublings)).min(BACKOFF_MAX)
    }

    /// Whether its back-off lasts. A time further ahead than the back-off comes from a wrong clock, and is ignored.
    pub(super) fn is_backing_off(&self, now: UnixNanos) -> bool {
        self.retry_at.is_some_and(|at| now < at && at <= now.after(self.backoff()))
    }

    fn outcomes(&self) -> impl DoubleEndedIterator<Item = AttemptOutcome> {
        self.attempts.iter().filter_map(Attempt::outcome)
    }

    fn red_builds(&self) -> usize {
        self.outcomes().filter(|outcome| outcome.colour() == Some(Colour::Red)).count()
    }
}

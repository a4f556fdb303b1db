//! Requests: the validation of one commit.

use plimsoll_domain::timestamp::UnixNanos;

use super::attempt::{Attempt, AttemptOutcome};
use super::commit::{Colour, Verdict};
use super::names::{CommitId, Label, RequestNumber};
use crate::numbers::Sequence;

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

    pub(super) fn outcomes(&self) -> impl DoubleEndedIterator<Item = AttemptOutcome> {
        self.attempts.iter().filter_map(Attempt::outcome)
    }

    pub(super) fn red_builds(&self) -> usize {
        self.outcomes().filter(|outcome| outcome.colour() == Some(Colour::Red)).count()
    }
}

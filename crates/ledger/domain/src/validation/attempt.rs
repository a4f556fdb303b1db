//! Attempts: one build each.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;

use super::commit::Colour;
use super::names::{Label, Mark};
use crate::packages::PackageId;

/// One build for a request. Only the holder of its lease may start the build, and only once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    pub mark: Mark,
    /// The name of the worker or CI system.
    pub runner: Label,
    /// The digest of a worker's secret; `None` if the leader has taken the attempt. Events are readable, so they lack the secret.
    pub lease: Option<Digest>,
    /// When the lease was granted.
    pub taken_at: UnixNanos,
    /// The build at a CI system, once it is known.
    pub run: Option<Run>,
    /// When the build was first reported to be running.
    pub started_at: Option<UnixNanos>,
    pub ended_at: Option<UnixNanos>,
    pub end: Option<AttemptEnd>,
}

impl Attempt {
    pub fn outcome(&self) -> Option<AttemptOutcome> {
        self.end.as_ref().map(|end| end.outcome)
    }
}

/// A build at a CI system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    pub id: Label,
    /// Its page for people.
    pub url: Option<Label>,
}

/// The report that ends an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttemptEnd {
    pub outcome: AttemptOutcome,
    /// The cause, such as an exit code.
    pub detail: Label,
    /// The package that has the end of its output.
    pub log: Option<PackageId>,
}

impl AttemptEnd {
    pub fn new(outcome: AttemptOutcome, detail: &str) -> Self {
        Self { outcome, detail: Label::new(detail), log: None }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptOutcome {
    /// The build ran and succeeded.
    Succeeded,
    /// The build ran and failed.
    Failed,
    /// The build was still running at its deadline.
    TimedOut,
    /// The build was cancelled at the CI system.
    Cancelled,
    /// The build did not start.
    NotStarted,
    /// The worker or the run disappeared.
    Lost,
    /// The worker was stopped, and gave the attempt back.
    Returned,
}

impl AttemptOutcome {
    pub const ALL: [Self; 7] =
        [Self::Succeeded, Self::Failed, Self::TimedOut, Self::Cancelled, Self::NotStarted, Self::Lost, Self::Returned];

    /// Its name in the API and in events.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::TimedOut => "timed_out",
            Self::Cancelled => "cancelled",
            Self::NotStarted => "not_started",
            Self::Lost => "lost",
            Self::Returned => "returned",
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|outcome| outcome.name() == name)
    }

    /// The colour, if a build ran.
    pub const fn colour(self) -> Option<Colour> {
        match self {
            Self::Succeeded => Some(Colour::Green),
            Self::Failed | Self::TimedOut => Some(Colour::Red),
            Self::Cancelled | Self::NotStarted | Self::Lost | Self::Returned => None,
        }
    }
}

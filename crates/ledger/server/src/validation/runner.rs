//! The interface to a CI system at which the leader starts builds.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{
    Attempt, AttemptId, AttemptOutcome, CommitId, Label, Mark, QueueName, Request, RequestNumber, Run,
};
use plimsoll_ledger_wire::http::v1::BuildResults;
use thiserror::Error;

/// A CI system. Each call has its own timeout. None is retried here.
#[async_trait]
pub trait Runner: fmt::Debug + Send + Sync {
    /// Its name in the configuration.
    fn name(&self) -> &'static str;

    /// The time between two questions about a build.
    fn poll_interval(&self) -> Duration;

    /// How long a new run may be invisible. After that, a mark without a run has not started, and a missing run was deleted.
    fn listing_delay(&self) -> Duration {
        24 * self.poll_interval()
    }

    /// Starts a build. `None` if the answer does not name the run.
    async fn start(&self, build: &Build) -> Result<Option<Run>, RunnerError>;

    /// Looks a build up by its mark.
    async fn find(&self, build: &Build) -> Result<Option<Run>, RunnerError>;

    /// The state of a run.
    async fn status(&self, build: &Build, run: &Run) -> Result<RunStatus, RunnerError>;

    /// Stops a run whose result no longer counts.
    async fn cancel(&self, run: &Run) -> Result<(), RunnerError>;

    /// The end of the output of a run; empty if there is none.
    async fn log(&self, build: &Build, run: &Run) -> Result<String, RunnerError>;

    /// The results file of a run that has ended, if it has left one.
    async fn results(&self, _build: &Build, _run: &Run) -> Result<Option<BuildResults>, RunnerError> {
        Ok(None)
    }
}

/// The state of a run at a CI system.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RunStatus {
    /// It waits to start.
    Queued,
    /// It runs.
    Running,
    /// It is over, and its result is not known yet.
    Finishing,
    /// The CI system does not know it: it is too new, or was deleted.
    Missing,
    /// It is over, or was deleted. The text has the cause.
    Ended(AttemptOutcome, Label),
}

/// A call to a CI system has failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RunnerError {
    /// The call had no effect, and may be repeated after this time.
    #[error("rate limited for {} seconds", .0.as_secs())]
    RateLimited(Duration),
    /// The call was not sent, and may be repeated.
    #[error("{0}")]
    Unreachable(Label),
    /// The call had no effect, and will fail until the configuration or the workflow is corrected.
    #[error("{0}")]
    Refused(Label),
    /// The call may have had its effect.
    #[error("{0}")]
    OutcomeUnknown(Label),
}

/// The input of the build for one attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Build {
    /// The queue.
    pub queue: QueueName,
    /// The request.
    pub request: RequestNumber,
    /// The number of the attempt, from 1.
    pub attempt: u64,
    /// The mark of the attempt.
    pub mark: Mark,
    /// When the attempt was taken.
    pub taken_at: UnixNanos,
    /// The commit to build.
    pub head: CommitId,
    /// Its title.
    pub title: Label,
    /// The green commit that an incremental build starts from.
    pub base: Option<CommitId>,
    /// The content of `STOVEPIPE_METADATA`, which is a JSON object.
    pub metadata: BTreeMap<String, String>,
}

impl Build {
    /// The build for the open attempt of a request.
    pub(crate) fn new(queue: &QueueName, request: &Request, open: &Attempt) -> Self {
        let attempt = request.attempts.len() as u64;
        let metadata = [
            ("request_id", request.number.id(queue)),
            ("attempt", attempt.to_string()),
            ("mark", open.mark.to_string()),
            ("strategy", request.strategy().unwrap_or_default().to_owned()),
        ];
        Self {
            queue: queue.clone(),
            request: request.number,
            attempt,
            mark: open.mark,
            taken_at: open.taken_at,
            head: request.commit.clone(),
            title: request.title.clone(),
            base: request.base.clone(),
            metadata: metadata.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        }
    }

    pub(crate) const fn id(&self) -> AttemptId {
        AttemptId { request: self.request, mark: self.mark }
    }
}

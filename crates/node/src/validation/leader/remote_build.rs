//! Runs one attempt at a CI system: takes it, starts its build, and follows that to the end.
//!
//! An attempt has at most one build. Only the task whose `Take` was committed starts one, and it repeats that call only if the call surely
//! had no effect. After a lost answer or a failover the mark is looked up. If it is not found, the attempt has not started, and the next
//! one has a new mark.

use std::time::Duration;

use plimsoll_domain::ledger::validation::{Action, AttemptEnd, AttemptId, AttemptOutcome, Label, Request, Run};
use plimsoll_domain::planted::{self, Bug};
use tokio::time::{Instant, sleep};

use crate::validation::error::QueueError;
use crate::validation::logs;
use crate::validation::queue_handle::QueueHandle;
use crate::validation::runner::{Build, RunStatus, Runner, RunnerError};

/// How often a mark is looked up in vain before its build counts as not started. A CI system lists a new run after some seconds.
const LOOKUPS_MAX: usize = 24;

/// Starts the next attempt of a request, or continues its open one.
pub(super) async fn run(queue: &QueueHandle, runner: &dyn Runner, mut request: Request) -> Result<(), QueueError> {
    let mark = queue.ledger.draw_mark();
    if request.awaits_runner() {
        sleep(backoff(runner, &request)).await;
        let (attempt, runner) = (AttemptId { request: request.number, mark }, Label::new(runner.name()));
        queue.submit_until_decided(Action::Take { attempt, runner, lease: None }).await?;
        request = queue.read(|state| state.known_request(attempt.request)).await?;
    }
    let Some(open) = request.open_attempt() else { return Ok(()) };
    let remote = RemoteBuild { queue, runner, build: Build::new(&queue.settings.name, &request, open) };
    let found = match &open.run {
        Some(run) => Ok(run.clone()),
        None if open.mark == mark => remote.start().await,
        None => remote.find().await,
    };
    let end = match found {
        Ok(run) => {
            let end = remote.follow(&run).await?;
            AttemptEnd { log: logs::store(queue, remote.build.id(), &remote.log(&run, &end).await).await, ..end }
        }
        Err(end) => end,
    };
    if end.outcome.colour().is_none() {
        tracing::warn!(queue = %queue.settings.name, request = %request.number, cause = %end.detail, "an attempt has no result");
    }
    queue.submit_until_decided(Action::Finish { attempt: remote.build.id(), end }).await
}

/// The pause before the next attempt: 0, 1, 3 and 7 poll intervals after as many attempts without a result.
fn backoff(runner: &dyn Runner, request: &Request) -> Duration {
    let outcomes = request.attempts.iter().rev().filter_map(|attempt| attempt.outcome());
    let missed = outcomes.take_while(|outcome| outcome.colour().is_none()).take(3).count();
    runner.poll_interval() * ((1 << missed) - 1)
}

struct RemoteBuild<'a> {
    queue: &'a QueueHandle,
    runner: &'a dyn Runner,
    build: Build,
}

impl RemoteBuild<'_> {
    async fn start(&self) -> Result<Run, AttemptEnd> {
        let since = Instant::now();
        loop {
            match self.runner.start(&self.build).await {
                Ok(Some(run)) => return Ok(run),
                Err(RunnerError::OutcomeUnknown(_)) if planted::has(Bug::BuildStartedTwice) => {}
                Ok(None) | Err(RunnerError::OutcomeUnknown(_)) => return self.find().await,
                Err(RunnerError::Refused(cause)) => {
                    return Err(AttemptEnd::new(AttemptOutcome::NotStarted, cause.as_str()));
                }
                Err(error) => self.wait_after(&error, since, AttemptOutcome::NotStarted).await?,
            }
        }
    }

    async fn find(&self) -> Result<Run, AttemptEnd> {
        let (since, mut lookups) = (Instant::now(), 0);
        while lookups < LOOKUPS_MAX {
            match self.runner.find(&self.build).await {
                Ok(Some(run)) => return Ok(run),
                Ok(None) => {
                    lookups += 1;
                    sleep(self.runner.poll_interval()).await;
                }
                Err(error) => self.wait_after(&error, since, AttemptOutcome::Lost).await?,
            }
        }
        Err(AttemptEnd::new(AttemptOutcome::NotStarted, "no run has the mark of the attempt in its name"))
    }

    /// Polls a run until it ends. It has one deadline to start, and one to run.
    async fn follow(&self, run: &Run) -> Result<AttemptEnd, QueueError> {
        let progress = |has_started| Action::Progress { attempt: self.build.id(), run: Some(run.clone()), has_started };
        self.queue.submit_until_decided(progress(false)).await?;
        let (mut since, mut has_started, deadline) = (Instant::now(), false, self.queue.settings.deadline);
        let overdue =
            |outcome, state: &str| AttemptEnd::new(outcome, &format!("{state} after {} s", deadline.as_secs()));
        let end = loop {
            // Taken before the question: a slow answer does not prove that the build ran past its deadline.
            let is_in_time = since.elapsed() < deadline;
            match self.runner.status(&self.build, run).await {
                Ok(RunStatus::Ended(outcome, detail)) => return Ok(AttemptEnd { outcome, detail, log: None }),
                Ok(RunStatus::Running) if !has_started => {
                    (since, has_started) = (Instant::now(), true);
                    self.queue.submit_until_decided(progress(true)).await?;
                }
                Ok(_) if is_in_time => {}
                Ok(RunStatus::Running) => break overdue(AttemptOutcome::TimedOut, "still running"),
                Ok(RunStatus::Queued) => break overdue(AttemptOutcome::NotStarted, "still queued"),
                Ok(RunStatus::Finishing) => break overdue(AttemptOutcome::Lost, "no result"),
                Err(error) => match self.wait_after(&error, since, AttemptOutcome::Lost).await {
                    Ok(()) => continue,
                    Err(end) => break end,
                },
            }
            sleep(self.runner.poll_interval()).await;
        };
        if let Err(error) = self.runner.cancel(run).await {
            tracing::warn!(queue = %self.build.queue, run = %run.id, %error, "cannot cancel a run that is past its deadline");
        }
        Ok(end)
    }

    async fn log(&self, run: &Run, end: &AttemptEnd) -> String {
        if end.outcome.colour().is_none() {
            return String::new();
        }
        self.runner.log(&self.build, run).await.unwrap_or_else(|error| {
            tracing::warn!(queue = %self.build.queue, run = %run.id, %error, "cannot fetch the log of a run");
            String::new()
        })
    }

    /// Waits before a failed call is repeated. After the deadline the attempt ends with `outcome`, but never because of a rate limit.
    async fn wait_after(&self, error: &RunnerError, since: Instant, outcome: AttemptOutcome) -> Result<(), AttemptEnd> {
        tracing::warn!(queue = %self.build.queue, runner = self.runner.name(), %error, "a call to the CI system has failed");
        match error {
            RunnerError::RateLimited(wait) => sleep(self.runner.poll_interval().max(*wait)).await,
            _ if since.elapsed() >= self.queue.settings.deadline => {
                return Err(AttemptEnd::new(outcome, &error.to_string()));
            }
            _ => sleep(3 * self.runner.poll_interval()).await,
        }
        Ok(())
    }
}

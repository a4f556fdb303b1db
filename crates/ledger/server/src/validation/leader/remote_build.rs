//! Runs one attempt at a CI system: takes it, starts its build, and follows that to the end.
//!
//! An attempt has at most one build. Only the task whose `Take` was committed starts one, and it repeats that call only if the call surely
//! had no effect. After a lost answer or a failover the mark is looked up. If it is not found, the attempt has not started, and the next
//! one has a new mark.

use std::time::Duration;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::validation::{
    Action, Attempt, AttemptEnd, AttemptId, AttemptOutcome, BuildId, Label, Request, Run,
};
use plimsoll_ledger_wire::http::v1::BuildResults;
use tokio::time::{Instant, sleep, timeout};

use crate::validation::error::QueueError;
use crate::validation::logs;
use crate::validation::queue_handle::{QueueHandle, RETRY_PAUSE, own_actor};
use crate::validation::results::{self, Origin};
use crate::validation::runner::{Build, RunStatus, Runner, RunnerError};

/// How often in a row a call is tried at least. One error at the deadline must not cost a verdict.
const TRIES_MIN: usize = 3;

/// How long a verdict waits for the results of its run.
const RESULTS_TIME_MAX: Duration = Duration::from_mins(2);

/// Starts the next attempt of a request, or continues its open one.
pub(super) async fn run(queue: &QueueHandle, runner: &dyn Runner, mut request: Request) -> Result<(), QueueError> {
    let mark = queue.ledger.draw_mark();
    if request.awaits_runner() {
        sleep(backoff(runner, &request)).await;
        let attempt = AttemptId { request: request.number, mark };
        let runner = Label::new(runner.name());
        queue.submit_until_decided(Action::Take { attempt, runner, lease: None }).await?;
        request = queue.read(|state| state.known_request(attempt.request)).await?;
    }
    let Some(open) = request.open_attempt() else { return Ok(()) };
    let remote = RemoteBuild { queue, runner, build: Build::new(&queue.settings.name, &request, open) };
    let found = match &open.run {
        Some(run) => Ok(run.clone()),
        None if open.mark == mark => remote.start().await,
        None => remote.find("the leader has changed").await,
    };
    match found {
        Ok(run) => remote.follow(&run, open).await,
        Err(end) => remote.finish(end).await,
    }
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

/// The reason why a run is no longer polled.
enum Polled {
    Ended(AttemptEnd),
    /// It is past its deadline, and may still run.
    Overdue(AttemptEnd),
}

impl RemoteBuild<'_> {
    async fn start(&self) -> Result<Run, AttemptEnd> {
        let start = || async {
            match self.runner.start(&self.build).await {
                Err(error @ (RunnerError::RateLimited(_) | RunnerError::Unreachable(_))) => Err(error),
                Err(error @ RunnerError::OutcomeUnknown(_)) if planted::has(Bug::BuildStartedTwice) => Err(error),
                not_to_repeat => Ok(not_to_repeat),
            }
        };
        match self.retry(self.deadline_from_now(), start).await.flatten() {
            Ok(Some(run)) => Ok(run),
            Ok(None) => self.find("the build was accepted").await,
            Err(RunnerError::OutcomeUnknown(cause)) => self.find(cause.as_str()).await,
            Err(error) => Err(AttemptEnd::new(AttemptOutcome::NotStarted, &error.to_string())),
        }
    }

    /// Looks the mark up. `cause` says why the run is not known.
    async fn find(&self, cause: &str) -> Result<Run, AttemptEnd> {
        // The time of an outage does not count: a CI system that recovers lists its runs late.
        let deadline = self.deadline_from_now();
        let mut waited = Duration::ZERO;
        loop {
            match self.retry(deadline, || self.runner.find(&self.build)).await {
                Ok(Some(run)) => return Ok(run),
                Ok(None) if waited < self.runner.listing_delay() => {}
                Ok(None) => {
                    let detail = format!("{cause}, and no run has the mark of the attempt in its name");
                    return Err(AttemptEnd::new(AttemptOutcome::NotStarted, &detail));
                }
                Err(error) => return Err(AttemptEnd::new(AttemptOutcome::Lost, &error.to_string())),
            }
            sleep(self.runner.poll_interval()).await;
            waited += self.runner.poll_interval();
        }
    }

    async fn follow(&self, run: &Run, attempt: &Attempt) -> Result<(), QueueError> {
        match self.poll(run, attempt).await? {
            Polled::Ended(end) => {
                // Before the outcome, because the next leader continues only open attempts. A run that has timed out may have left a
                // part of its results, so those do not count.
                if matches!(end.outcome, AttemptOutcome::Succeeded | AttemptOutcome::Failed)
                    && let Some(file) = self.results_of(run).await?
                {
                    self.record_results(&file).await;
                }
                self.finish(self.with_log(run, end).await).await?;
                Ok(())
            }
            Polled::Overdue(end) => {
                // In the other order, the next leader could take the cancellation for a user's, and a timeout would not be red.
                self.finish(self.with_log(run, end).await).await?;
                if let Err(error) = self.retry(Instant::now(), || self.runner.cancel(run)).await {
                    tracing::warn!(queue = %self.build.queue, run = %run.id, %error, "cannot cancel a run that is past its deadline");
                }
                Ok(())
            }
        }
    }

    /// Polls a run until it ends. It has one deadline to start, and one to run.
    async fn poll(&self, run: &Run, attempt: &Attempt) -> Result<Polled, QueueError> {
        let progress = |has_started| Action::Progress { attempt: self.build.id(), run: Some(run.clone()), has_started };
        self.queue.submit_until_decided(progress(false)).await?;
        let mut deadline = self.deadline_from_now();
        let mut has_started = attempt.started_at.is_some();
        let listed_by = Instant::now() + self.runner.listing_delay();
        let (outcome, state) = loop {
            // Taken before the question: a slow answer does not prove that the build ran past its deadline.
            let asked_at = Instant::now();
            match self.retry(deadline, || self.runner.status(&self.build, run)).await {
                Ok(RunStatus::Ended(outcome, detail)) => {
                    return Ok(Polled::Ended(AttemptEnd { outcome, detail, log: None }));
                }
                Ok(RunStatus::Missing) if asked_at < listed_by => {}
                Ok(RunStatus::Missing) => {
                    return Ok(Polled::Ended(AttemptEnd::new(AttemptOutcome::Lost, "the run was deleted")));
                }
                Ok(RunStatus::Running) if !has_started => {
                    deadline = self.deadline_from_now();
                    has_started = true;
                    self.queue.submit_until_decided(progress(true)).await?;
                }
                Ok(_) if asked_at < deadline => {}
                Ok(RunStatus::Running) => break (AttemptOutcome::TimedOut, "still running"),
                // A lack of machines says nothing about the commit.
                Ok(RunStatus::Queued) if has_started => break (AttemptOutcome::Lost, "a later job is still queued"),
                Ok(RunStatus::Queued) => break (AttemptOutcome::NotStarted, "still queued"),
                Ok(RunStatus::Finishing) => break (AttemptOutcome::Lost, "no result"),
                Err(error) => return Ok(Polled::Overdue(AttemptEnd::new(AttemptOutcome::Lost, &error.to_string()))),
            }
            sleep(self.runner.poll_interval()).await;
        };
        let detail = format!("{state} after {} s", self.queue.settings.deadline.as_secs());
        Ok(Polled::Overdue(AttemptEnd::new(outcome, &detail)))
    }

    async fn results_of(&self, run: &Run) -> Result<Option<BuildResults>, QueueError> {
        let fetch = || self.runner.results(&self.build, run);
        // A queue that has never had projects probably has no results now, and must not wait for them.
        if !self.queue.has_projects().await? {
            return Ok(fetch().await.unwrap_or_else(|error| {
                let Build { queue, head, .. } = &self.build;
                tracing::warn!(%queue, commit = %head, %error, "cannot look for the results of a run");
                None
            }));
        }
        let cause = match timeout(RESULTS_TIME_MAX, self.retry(Instant::now(), fetch)).await {
            Ok(Ok(file)) => return Ok(file),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("it was slow or rate limited for {} s", RESULTS_TIME_MAX.as_secs()),
        };
        Ok(Some(BuildResults::Error(format!("the CI system did not deliver them: {cause}"))))
    }

    async fn record_results(&self, file: &BuildResults) {
        let Build { queue, mark, head, base, .. } = &self.build;
        let origin = Origin { build: BuildId::of_attempt(*mark), commit: head, base: base.as_ref() };
        while let Err(error) = results::record(self.queue, &own_actor(), &origin, file).await {
            tracing::warn!(%queue, commit = %head, %error, "cannot record the results of a run");
            if !matches!(error, QueueError::Submit(SubmitError::NoMajority | SubmitError::OutcomeUnknown)) {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Adds the log of a build that ran. There is one try, because the verdict waits for it.
    async fn with_log(&self, run: &Run, mut end: AttemptEnd) -> AttemptEnd {
        if end.outcome.colour().is_some() {
            match self.runner.log(&self.build, run).await {
                Ok(log) => end.log = logs::store(self.queue, self.build.id(), &log).await,
                Err(error) => {
                    tracing::warn!(queue = %self.build.queue, run = %run.id, %error, "cannot fetch the log of a run");
                }
            }
        }
        end
    }

    async fn finish(&self, end: AttemptEnd) -> Result<(), QueueError> {
        if end.outcome.colour().is_none() {
            tracing::warn!(queue = %self.build.queue, request = %self.build.request, cause = %end.detail, "an attempt has no result");
        }
        self.queue.submit_until_decided(Action::Finish { attempt: self.build.id(), end }).await
    }

    /// Repeats a call that fails, until the deadline. A rate limit is waited out, however long it lasts.
    async fn retry<Value, Call>(&self, deadline: Instant, call: impl Fn() -> Call) -> Result<Value, RunnerError>
    where
        Call: Future<Output = Result<Value, RunnerError>>,
    {
        let mut failures = 0;
        loop {
            let error = match call().await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            tracing::warn!(queue = %self.build.queue, runner = self.runner.name(), %error, "a call to the CI system has failed");
            if let RunnerError::RateLimited(wait) = error {
                sleep(self.runner.poll_interval().max(wait)).await;
                continue;
            }
            failures += 1;
            if failures >= TRIES_MIN && Instant::now() >= deadline {
                return Err(error);
            }
            sleep(3 * self.runner.poll_interval()).await;
        }
    }

    fn deadline_from_now(&self) -> Instant {
        Instant::now() + self.queue.settings.deadline
    }
}

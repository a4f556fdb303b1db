//! The node's side of a worker's calls. Each may be repeated at any node.

use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::Actor;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::Refusal;
use plimsoll_ledger_domain::validation::{
    Action, Attempt, AttemptEnd, AttemptId, AttemptOutcome, BuildId, Label, Request, RequestNumber, Results, Run,
};
use plimsoll_ledger_wire::http::v1::BuildResults;
use plimsoll_ledger_wire::peer::LeaseCall;
use tokio::time::{Instant, sleep_until};

use super::error::QueueError;
use super::logs;
use super::queue_handle::{LocalState, QueueHandle};
use super::results::{self, Origin};
use super::runner::Build;

/// How long the machine whose attempt has failed leaves the next one to others. An idle worker needs two round trips to take it.
const HEAD_START_OF_OTHERS: Duration = Duration::from_secs(2);

/// An authenticated worker.
pub(crate) struct Worker<'a> {
    pub(crate) queue: &'a QueueHandle,
    pub(crate) actor: &'a Actor,
    /// The digest of the secret of its lease.
    pub(crate) lease: Digest,
}

/// An attempt as clients name it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NamedAttempt {
    pub(crate) request: RequestNumber,
    /// The index among the attempts of the request.
    pub(crate) index: usize,
}

/// The content of a heartbeat.
pub(crate) struct Renewal<'a> {
    pub(crate) has_started: bool,
    pub(crate) run: Option<Run>,
    pub(crate) output: &'a str,
    pub(crate) output_offset: u64,
}

impl NamedAttempt {
    pub(crate) async fn read(self, queue: &QueueHandle) -> Result<Option<Attempt>, QueueError> {
        let request = queue.read(|state| state.request(self.request)).await?;
        Ok(request.and_then(|request| request.attempts.into_iter().nth(self.index)))
    }
}

/// Whether the last attempt of a request has failed on the machine of a worker. Workers are named `host/1`, `host/2` by default.
fn has_failed_at(request: &Request, worker: &Label) -> bool {
    request.attempts.last().is_some_and(|last| {
        let has_failed = matches!(
            last.outcome(),
            Some(AttemptOutcome::Failed | AttemptOutcome::TimedOut | AttemptOutcome::NotStarted)
        );
        has_failed && machine(&last.runner) == machine(worker)
    })
}

/// Whether a worker on another machine is building a request.
fn is_built_elsewhere(request: &Request, worker: &Label) -> bool {
    request.open_attempt().is_some_and(|open| machine(&open.runner) != machine(worker))
}

fn machine(worker: &Label) -> &str {
    let numbered = worker.as_str().rsplit_once('/').filter(|(_, number)| number.parse::<u32>().is_ok());
    numbered.map_or(worker.as_str(), |(host, _)| host)
}

impl Worker<'_> {
    /// Takes the next attempt of the oldest request that needs one. If there is none, this waits up to `wait` for one, but does not take
    /// it: the worker may have gone meanwhile, which a connection does not reliably show. A worker that is alive asks again.
    pub(crate) async fn take(&self, name: &Label, wait: Duration) -> Result<Option<Build>, QueueError> {
        let queue = self.queue;
        let until = Instant::now() + wait;
        let mut changes = queue.subscribe();
        let mut has_waited = false;
        let others_first_until = until.min(Instant::now() + HEAD_START_OF_OTHERS);
        // A node that is cut off would never see new work. An error sends the worker to another one.
        queue.ledger.catch_up_with_latest().await?;
        loop {
            let processing =
                |state: &LocalState<'_>| state.known_requests(&state.queue()?.unwrap_or_default().processing);
            let requests = queue.read(processing).await?;
            for request in &requests {
                if let Some(open) = request.open_attempt().filter(|open| open.lease == Some(self.lease)) {
                    return Ok(Some(Build::new(&queue.settings.name, request, open)));
                }
            }
            let has_work = requests.iter().any(Request::awaits_runner);
            if has_work && has_waited {
                return Ok(None);
            }
            let is_head_start = Instant::now() < others_first_until;
            // A machine that is busy now will ask for work when its build ends.
            let is_other_busy = requests.iter().any(|request| is_built_elsewhere(request, name));
            let others_go_first = is_head_start || is_other_busy;
            let may_take = |request: &Request| !(others_go_first && has_failed_at(request, name));
            if let Some(request) = requests.iter().find(|request| request.awaits_runner() && may_take(request)) {
                let attempt = AttemptId { request: request.number, mark: queue.ledger.draw_mark() };
                match queue
                    .submit(self.actor, Action::Take { attempt, runner: name.clone(), lease: Some(self.lease) })
                    .await
                {
                    // The next read shows whether another worker was faster.
                    Ok(_) | Err(SubmitError::Refused(Refusal::LeaseLost)) => continue,
                    Err(error) => return Err(error.into()),
                }
            }
            tokio::select! {
                biased;
                () = queue.stopped() => return Ok(None),
                // When a busy machine is done, this worker has to ask again, which gives that one its head start.
                () = changes.next() => has_waited = !has_work || is_other_busy,
                () = sleep_until(others_first_until), if has_work && is_head_start => {}
                () = sleep_until(until) => return Ok(None),
            }
        }
    }

    pub(crate) async fn renew(&self, path: NamedAttempt, renewal: Renewal<'_>) -> Result<(), QueueError> {
        let Renewal { has_started, run, output, output_offset } = renewal;
        let (id, attempt) = self.own_attempt(path).await?;
        if attempt.end.is_some() {
            return Err(Refusal::LeaseLost.into());
        }
        let is_misplaced = output_offset == 0 && !output.is_empty() && !self.begins_log(id, output).await?;
        // The lease is renewed all the same: the build is not at fault.
        let output = if is_misplaced { "" } else { output };
        let tail = logs::tail(output);
        let offset = output_offset.saturating_add((output.len() - tail.len()) as u64);
        self.queue.ledger.call_lease(id.mark, LeaseCall::Renew { offset, output: tail.into() }).await?;
        if (has_started && attempt.started_at.is_none()) || (run.is_some() && attempt.run.is_none()) {
            self.queue.submit(self.actor, Action::Progress { attempt: id, run, has_started }).await?;
        }
        if is_misplaced { Err(QueueError::OutputMisplaced) } else { Ok(()) }
    }

    /// Whether the log so far and an output can both begin at offset 0.
    async fn begins_log(&self, attempt: AttemptId, output: &str) -> Result<bool, QueueError> {
        let log = logs::streamed(self.queue, attempt.mark).await?;
        Ok(log.starts_with(output) || output.starts_with(&log) || output.ends_with(&log))
    }

    pub(crate) async fn finish(&self, path: NamedAttempt, mut end: AttemptEnd, output: &str) -> Result<(), QueueError> {
        let (id, attempt) = self.own_attempt(path).await?;
        if attempt.end.is_none() {
            // Without a leader this fails early, and the worker sends its log again.
            let streamed = logs::streamed(self.queue, id.mark).await?;
            end.log = logs::store(self.queue, id, if output.is_empty() { &streamed } else { output }).await;
        }
        self.queue.submit(self.actor, Action::Finish { attempt: id, end }).await?;
        Ok(())
    }

    /// The secret stays valid for this after the attempt has ended.
    pub(crate) async fn record_results(&self, path: NamedAttempt, file: &BuildResults) -> Result<Results, QueueError> {
        let (id, _) = self.own_attempt(path).await?;
        let request = self.queue.read(|state| state.known_request(id.request)).await?;
        let origin =
            Origin { build: BuildId::of_attempt(id.mark), commit: &request.commit, base: request.base.as_ref() };
        results::record(self.queue, self.actor, &origin, file).await?;
        Ok(self.queue.read(|state| state.results(origin.build)).await?.ok_or(Refusal::NotThere)?)
    }

    /// An attempt that was granted to this worker, perhaps a moment ago at another node.
    async fn own_attempt(&self, path: NamedAttempt) -> Result<(AttemptId, Attempt), QueueError> {
        let mut attempt = path.read(self.queue).await?;
        if attempt.is_none() {
            self.queue.ledger.catch_up_with_latest().await?;
            attempt = path.read(self.queue).await?;
        }
        let attempt = attempt.filter(|attempt| attempt.lease == Some(self.lease));
        let attempt = attempt.ok_or(Refusal::LeaseLost)?;
        Ok((AttemptId { request: path.request, mark: attempt.mark }, attempt))
    }
}

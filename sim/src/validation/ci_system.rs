//! One CI system for all nodes. It loses requests and answers, lists runs late, and rate-limits. Like a real one, it starts a new run for
//! every call, also with a mark that it knows. The product's fake runner decides the outcomes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{AttemptOutcome, Label, Run};
use plimsoll_ledger_wire::http::v1::BuildResults;
use plimsoll_node::validation::{Build, FakeRunner, RunStatus, Runner, RunnerError};

use super::queue::SimulatedQueue;
use crate::workload::now;

/// The nodes expect a run to be listed within this time. A few runs take longer.
const LISTING_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct CiSystem {
    queue: Arc<SimulatedQueue>,
    outcomes: FakeRunner,
    /// The id of a run is its index, here and among the builds of the history.
    runs: Mutex<Vec<CiRun>>,
}

#[derive(Debug, Clone)]
struct CiRun {
    build: Build,
    listed_at: Duration,
    running_at: Duration,
    /// The earliest end. A marker in the commit's title can delay it.
    ends_at: Duration,
    is_cancelled: bool,
}

impl CiSystem {
    pub(super) fn new(queue: &Arc<SimulatedQueue>) -> Self {
        Self { queue: Arc::clone(queue), outcomes: FakeRunner::new(Arc::new(own_clock)), runs: Mutex::default() }
    }

    fn runs(&self) -> MutexGuard<'_, Vec<CiRun>> {
        self.runs.lock()
    }

    /// Serves a call, unless something goes wrong before or after it.
    async fn serve<Value>(&self, call: impl Future<Output = Result<Value, RunnerError>>) -> Result<Value, RunnerError> {
        let (queue, timeout) = (&self.queue, RunnerError::OutcomeUnknown(Label::new("timed out")));
        let unreliable = async {
            if queue.fails(0.03) {
                return Err(RunnerError::RateLimited(Duration::from_secs(1)));
            }
            if queue.fails(0.03) {
                return Err(RunnerError::Unreachable(Label::new("connection refused")));
            }
            if queue.fails(0.03) {
                return Err(timeout);
            }
            let answer = call.await;
            if queue.fails(0.1) { Err(timeout) } else { answer }
        };
        queue.with_latency(unreliable).await
    }

    fn add_run(&self, build: &Build) -> Run {
        let (queue, mut build) = (&self.queue, build.clone());
        let index = queue.history().start_build(build.mark.to_string(), build.head.to_string(), now());
        // The fake runner times slow builds from this, and the leader's clock may be wrong.
        build.taken_at = own_clock();
        let listed_at = now() + if queue.fails(0.05) { 3 * LISTING_DELAY } else { queue.random_millis(0..800) };
        let running_at = now() + queue.random_millis(0..400);
        let ends_at = running_at + queue.random_millis(50..1_000);
        self.runs().push(CiRun { build, listed_at, running_at, ends_at, is_cancelled: false });
        run_at(index)
    }

    async fn status_of(&self, run: &Run) -> Result<RunStatus, RunnerError> {
        let index = index_of(run);
        let CiRun { build, listed_at, running_at, ends_at, is_cancelled } = self.runs()[index].clone();
        let status = match now() {
            now if now < listed_at => RunStatus::Missing,
            _ if is_cancelled => RunStatus::Ended(AttemptOutcome::Cancelled, Label::new("cancelled by a node")),
            now if now < running_at => RunStatus::Queued,
            now if now < ends_at => RunStatus::Running,
            _ => self.outcomes.status(&build, run).await?,
        };
        match status {
            RunStatus::Ended(outcome, _) => self.queue.history().report_build(index, outcome, now()),
            RunStatus::Running if now() >= running_at + self.queue.limits.deadline => {
                self.queue.history().builds[index].is_overdue = true;
            }
            _ => {}
        }
        Ok(status)
    }
}

#[async_trait]
impl Runner for CiSystem {
    fn name(&self) -> &'static str {
        self.outcomes.name()
    }

    fn poll_interval(&self) -> Duration {
        self.outcomes.poll_interval()
    }

    fn listing_delay(&self) -> Duration {
        LISTING_DELAY
    }

    async fn start(&self, build: &Build) -> Result<Option<Run>, RunnerError> {
        let start = async {
            self.outcomes.start(build).await?;
            // Some answers do not name the run.
            let run = self.add_run(build);
            Ok((!self.queue.fails(0.3)).then_some(run))
        };
        self.serve(start).await
    }

    async fn find(&self, build: &Build) -> Result<Option<Run>, RunnerError> {
        let is_listed = |run: &CiRun| run.build.mark == build.mark && run.listed_at <= now();
        self.serve(async { Ok(self.runs().iter().position(is_listed).map(run_at)) }).await
    }

    async fn status(&self, _: &Build, run: &Run) -> Result<RunStatus, RunnerError> {
        self.serve(self.status_of(run)).await
    }

    async fn cancel(&self, run: &Run) -> Result<(), RunnerError> {
        let cancel = async {
            self.runs()[index_of(run)].is_cancelled = true;
            Ok(())
        };
        self.serve(cancel).await
    }

    async fn log(&self, build: &Build, _: &Run) -> Result<String, RunnerError> {
        self.serve(async { Ok(format!("the output of {}", build.mark)) }).await
    }

    async fn results(&self, _: &Build, run: &Run) -> Result<Option<BuildResults>, RunnerError> {
        Ok(Some(self.queue.history().builds[index_of(run)].results.file()))
    }
}

fn own_clock() -> UnixNanos {
    UnixNanos::new(0).after(now())
}

fn run_at(index: usize) -> Run {
    Run { id: Label::new(&index.to_string()), url: None }
}

fn index_of(run: &Run) -> usize {
    run.id.as_str().parse().expect("nodes only know ids that `run_at` has made")
}

//! The results of an attempt for projects: those that its build has written, or else those of `--analyze`.
//!
//! Nothing here fails the attempt or the worker. Without results, the projects of a red commit have no verdict.

use std::ffi::OsStr;
use std::path::Path;
use std::time::Duration;

use plimsoll_client::wire::http::v1::{Assignment, AttemptResults, BuildResults, ResultsSummary};
use plimsoll_client::{Client, Error};
use tokio::time::{Instant, sleep_until, timeout};

use super::Worker;
use super::build_command::build_command;
use super::outage;
use super::output::Output;
use super::process_group::ProcessGroup;
use crate::failure::Failure;
use crate::validation::results;

/// How long the outcome of a build waits for its results to be recorded first.
const HEAD_START: Duration = Duration::from_secs(10);

/// The longest outage of the nodes that results outlast. The worker could not take an attempt during it anyway.
const RETRY_BUDGET: Duration = Duration::from_mins(10);

pub(super) struct ProjectResults<'a> {
    client: &'a Client,
    assignment: &'a Assignment,
    secret: &'a str,
    file: Option<BuildResults>,
    recorded: Option<ResultsSummary>,
}

impl<'a> ProjectResults<'a> {
    /// Reads what a build that ran has written.
    pub(super) fn of_build(worker: &Worker<'a>, assignment: &'a Assignment, secret: &'a str) -> Self {
        let file = results::read_if_written(&worker.work_tree.results_file());
        Self { client: worker.client, assignment, secret, file, recorded: None }
    }

    /// Tries to record them before the outcome, so that readers and webhooks get both at once.
    pub(super) async fn send_early(&mut self) {
        if let Some(file) = &self.file {
            self.recorded = timeout(HEAD_START, self.send(file.clone())).await.ok().and_then(Result::ok);
        }
    }

    /// Does the rest before the outcome of a build that has passed. Until its results arrive, such a build counts as green for every
    /// project. The attempt is still open, so the analysis has to end by its `deadline`. Returns `false` if the worker was stopped first.
    pub(super) async fn complete_before_success(mut self, worker: &mut Worker<'_>, deadline: Instant) -> bool {
        // After a green build, there may be nothing to analyze.
        if let Some(script) = worker.arguments.analyze.as_ref().filter(|_| self.file.is_none()) {
            self.file = match self.analyze(worker, script, deadline).await {
                Ok(file) => file,
                Err(_) if worker.shutdown.is_requested() => return false,
                Err(cause) => Some(failed(&cause)),
            };
        }
        self.record(worker).await;
        true
    }

    /// Does the rest after any other outcome. A build that is repeated gets no analysis, because the verdict would have to wait for it.
    pub(super) async fn complete_after_failure(mut self, worker: &mut Worker<'_>, has_verdict: bool) {
        if let Some(script) = worker.arguments.analyze.as_ref().filter(|_| has_verdict && self.file.is_none()) {
            let deadline = Instant::now() + Duration::from_secs(self.assignment.deadline_s);
            self.file = Some(match self.analyze(worker, script, deadline).await {
                Ok(file) => file.unwrap_or_else(|| failed("has not written $STOVEPIPE_RESULTS")),
                Err(cause) => failed(&cause),
            });
        }
        self.record(worker).await;
    }

    async fn record(mut self, worker: &mut Worker<'_>) {
        let recorded = match (self.recorded.take(), &self.file) {
            (Some(recorded), _) => Ok(recorded),
            (None, Some(file)) => self.send_patiently(worker, file).await,
            (None, None) => return,
        };
        worker.printer.remark(match recorded {
            Ok(ResultsSummary { error: Some(cause), .. }) => format!("plimsoll: the results cannot be read: {cause}"),
            Ok(ResultsSummary { listed, broken, .. }) => format!("plimsoll: broken projects: {broken} of {listed}"),
            Err(failure) => format!("plimsoll: {}", failure.summary()),
        });
    }

    /// The file of an analysis that has failed does not count: it may lack projects, which would pass as unaffected.
    async fn analyze(
        &self,
        worker: &mut Worker<'_>,
        script: &OsStr,
        deadline: Instant,
    ) -> Result<Option<BuildResults>, String> {
        let mut command = build_command(Path::new("sh"), &worker.work_tree, self.assignment);
        command.arg("-c").arg(script);
        let notices = worker.printer.notices();
        let group =
            ProcessGroup::spawn(command, move |pipe| Output::default().capture(pipe, |text| notices.echo(text)));
        let mut group = group.map_err(|error| format!("cannot start: {error}"))?;
        let deadline_s = self.assignment.deadline_s;
        let exited = tokio::select! {
            biased;
            // A shutdown may be the cause of an exit.
            () = worker.shutdown.requested() => Err("was stopped with its worker".to_owned()),
            exited = group.wait() => exited.map_err(|error| format!("was lost: {error}")),
            () = sleep_until(deadline) => Err(format!("was still running after {deadline_s} s")),
        };
        group.terminate().await;
        let status = exited?;
        if !status.success() {
            return Err(format!("has failed ({status})"));
        }
        Ok(results::read_if_written(&worker.work_tree.results_file()))
    }

    async fn send_patiently(&self, worker: &mut Worker<'_>, file: &BuildResults) -> Result<ResultsSummary, Failure> {
        let tried = "report the results for projects";
        let call = async || results::send(file, async |file| self.send(file).await).await;
        tokio::select! {
            biased;
            // Results that have arrived count.
            sent = outage::outlast(tried, RETRY_BUDGET, worker.printer, call) => sent.map_err(Failure::request(tried)),
            () = worker.shutdown.forced() => Err(Failure::Passing { detail: format!("cannot {tried} before the worker stops") }),
        }
    }

    async fn send(&self, file: BuildResults) -> Result<ResultsSummary, Error> {
        self.client.report_results(self.assignment, &AttemptResults::new(self.secret, file)).await
    }
}

fn failed(cause: &str) -> BuildResults {
    BuildResults::Error(format!("--analyze {cause}"))
}

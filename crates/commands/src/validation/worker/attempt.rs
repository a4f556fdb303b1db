//! One attempt at a worker: checkout, build and report, with heartbeats throughout.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::{Assignment, FinishAttempt, ValidationRequest};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{AttemptOutcome, CommitId, Error};
use plimsoll_scm::{Checkout, ScmError};
use rustix::io::Errno;
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::build_command::{build_command, is_path};
use super::heartbeat::Heartbeat;
use super::output::{CHUNK_BYTES_MAX, KEPT_BYTES_MAX, Output};
use super::process_group::ProcessGroup;
use super::project_results::ProjectResults;
use super::{Worker, outage};
use crate::failure::Failure;
use crate::printer::Printer;
use crate::printer::table::short;

/// A service manager signals the build and the worker one after the other, and a build that handles the signal may exit with any code.
/// So an exit counts only if the worker is not told to stop within this time.
const SHUTDOWN_LAG: Duration = Duration::from_millis(100);

/// The same after a signal has ended the build, which makes a shutdown likely.
const SHUTDOWN_LAG_AFTER_SIGNAL: Duration = Duration::from_secs(2);

/// An attempt that the worker has the lease on.
pub(super) struct Attempt<'a, 'worker> {
    worker: &'a mut Worker<'worker>,
    assignment: &'a Assignment,
    secret: &'a str,
    output: Output,
    heartbeat: Heartbeat<'a>,
    /// A build that was killed may have written only a part of its results, so those do not count.
    has_exited_by_itself: bool,
    /// When the build has to end. It is set when the build starts.
    deadline: Instant,
}

/// How an attempt has ended.
pub(super) struct Ending {
    pub(super) outcome: AttemptOutcome,
    pub(super) detail: String,
}

impl<'a, 'worker> Attempt<'a, 'worker> {
    pub(super) fn new(worker: &'a mut Worker<'worker>, assignment: &'a Assignment, secret: &'a str) -> Self {
        let output = Output::default();
        let heartbeat = Heartbeat::new(worker.client, assignment, secret, output.clone());
        Self { worker, assignment, secret, output, heartbeat, has_exited_by_itself: false, deadline: Instant::now() }
    }

    /// Returns when the nodes have the outcome.
    pub(super) async fn run(mut self) -> Result<Ending, Failure> {
        let Assignment { queue, request, attempt, head, .. } = self.assignment;
        let name = format!("{} (request {request}, attempt {attempt})", short(head));
        self.worker.printer.remark(format!("plimsoll: building {name}"));
        let mut ending = self.build().await.map_err(Failure::request(format!("continue to build {name}")))?;
        let mut results =
            self.has_exited_by_itself.then(|| ProjectResults::of_build(self.worker, self.assignment, self.secret));
        if let Some(results) = results.take_if(|_| ending.outcome == AttemptOutcome::Succeeded) {
            if !self.heartbeat.during(results.complete_before_success(self.worker, self.deadline)).await {
                ending = Ending::returned();
            }
        } else if let Some(results) = &mut results {
            self.heartbeat.during(results.send_early()).await;
        }
        let ValidationRequest { state, degree, .. } =
            self.report(&ending, &format!("report the outcome of {name}")).await?;
        let outcome = ending.outcome.name();
        let detail = &ending.detail;
        let value = json!({
            "queue": queue, "request": request, "attempt": attempt, "commit": head, "outcome": outcome, "detail": detail,
            "request_state": state,
        });
        self.worker.printer.answer(&value, || format!("{name} {}: {detail}", outcome.replace('_', " ")))?;
        self.worker.printer.flush()?;
        if let Some(results) = results {
            results.complete_after_failure(self.worker, degree.is_some()).await;
        }
        Ok(ending)
    }

    /// The error is `lease-lost`.
    async fn build(&mut self) -> Result<Ending, Error> {
        let Worker { arguments, work_tree, shutdown, printer, .. } = &mut *self.worker;
        let location = arguments.git.as_ref().unwrap_or(&self.assignment.git);
        let checkout = Checkout::new(location, work_tree.path.clone(), arguments.git_token_file.clone());
        let checked_out = tokio::select! {
            biased;
            // No build starts after a reason to stop it.
            lost = self.heartbeat.until_lost() => return Err(lost),
            () = shutdown.requested() => return Ok(Ending::returned()),
            result = check_out(&checkout, self.assignment, printer) => result,
        };
        let started = match checked_out {
            Ok(()) => self.start(&checkout).await,
            Err(error) => {
                let is_fault_of_commit = matches!(error.downcast_ref(), Some(ScmError::BrokenCommit { .. }));
                Err(Ending::without_build(is_fault_of_commit, format!("cannot check out the commit: {error:#}")))
            }
        };
        let mut group = match started {
            Ok(group) => group,
            Err(ending) => {
                self.output.push(&format!("plimsoll: {}\n", ending.detail));
                return Ok(ending);
            }
        };
        self.heartbeat.announce_start();
        let ending = self.supervise(&mut group).await;
        self.heartbeat.during(group.terminate()).await;
        ending
    }

    /// A commit is red if the command is one of its files, and it has broken or removed that file.
    async fn start(&self, checkout: &Checkout) -> Result<ProcessGroup, Ending> {
        let work_tree = &self.worker.work_tree;
        work_tree.remove_results().map_err(|error| {
            Ending::without_build(false, format!("cannot remove {}: {error}", work_tree.results_file().display()))
        })?;
        let program = Path::new(&self.worker.arguments.command[0]);
        let error = match self.spawn(program) {
            Ok(group) => return Ok(group),
            Err(error) => error,
        };
        let mut is_fault_of_commit = false;
        let is_shortage =
            [Errno::AGAIN, Errno::NOMEM, Errno::MFILE, Errno::NFILE].map(Some).contains(&Errno::from_io_error(&error));
        if is_path(program) && program.is_relative() && !is_shortage {
            let base = self.assignment.base.as_deref().and_then(|base| CommitId::parse(base).ok());
            if let Ok(head) = CommitId::parse(&self.assignment.head) {
                is_fault_of_commit = checkout.has_broken(program, &head, base.as_ref()).await;
            }
        }
        Err(Ending::without_build(is_fault_of_commit, format!("cannot run {}: {error}", program.display())))
    }

    fn spawn(&self, program: &Path) -> io::Result<ProcessGroup> {
        let mut command = build_command(program, &self.worker.work_tree, self.assignment);
        command.args(&self.worker.arguments.command[1..]);
        let output = self.output.clone();
        let notices = self.worker.printer.notices();
        ProcessGroup::spawn(command, move |pipe| output.capture(pipe, |text| notices.echo(text)))
    }

    /// Waits until the command exits, or has to be stopped.
    async fn supervise(&mut self, group: &mut ProcessGroup) -> Result<Ending, Error> {
        let shutdown = &mut self.worker.shutdown;
        let deadline_s = self.assignment.deadline_s;
        self.deadline = Instant::now() + Duration::from_secs(deadline_s);
        let exited = tokio::select! {
            biased;
            lost = self.heartbeat.until_lost() => return Err(lost),
            // A shutdown may be the cause of an exit, and a build that has exited is not overdue.
            () = shutdown.requested() => return Ok(Ending::returned()),
            exited = group.wait() => exited,
            () = sleep_until(self.deadline) => {
                return Ok(Ending { outcome: AttemptOutcome::TimedOut, detail: format!("still running after {deadline_s} s") });
            }
        };
        let status = match exited {
            Ok(status) => status,
            Err(error) => {
                return Ok(Ending {
                    outcome: AttemptOutcome::Lost,
                    detail: format!("cannot wait for the command: {error}"),
                });
            }
        };
        // Shells report a signal as 128 plus its number.
        let is_killed = status.code().is_none_or(|code| code > 128);
        let lag = if is_killed { SHUTDOWN_LAG_AFTER_SIGNAL } else { SHUTDOWN_LAG };
        let is_shutdown = self.heartbeat.during(shutdown.is_requested_within(lag)).await;
        self.has_exited_by_itself = !is_killed && !is_shutdown;
        Ok(if is_shutdown { Ending::returned() } else { Ending::of_exit(status) })
    }

    /// Retries for as long as the worker runs: the outcome may have cost hours.
    async fn report(&mut self, ending: &Ending, tried: &str) -> Result<ValidationRequest, Failure> {
        let Worker { client, shutdown, printer, .. } = &mut *self.worker;
        let finish = async |log_bytes| {
            client.finish_attempt(self.assignment, &ending.report(self.secret, self.output.last(log_bytes))).await
        };
        let began = Instant::now();
        let lease = Duration::from_secs(self.assignment.lease_s);
        // A reverse proxy may refuse a large body, and a slow link may never deliver it.
        let may_be_too_large =
            |error: &Error| error.kind() != Some(Kind::LeaseLost) && (!error.is_transient() || began.elapsed() > lease);
        let call = async || match finish(KEPT_BYTES_MAX).await {
            Err(error) if may_be_too_large(&error) => finish(CHUNK_BYTES_MAX).await,
            result => result,
        };
        tokio::select! {
            biased;
            // A report that has arrived counts.
            result = self.heartbeat.during(outage::outlast(tried, Duration::MAX, printer, call)) => result.map_err(Failure::request(tried)),
            () = shutdown.forced() => {
                Err(Failure::Passing { detail: format!("cannot {tried} before the worker stops: the attempt is repeated when its lease expires") })
            }
        }
    }
}

async fn check_out(checkout: &Checkout, assignment: &Assignment, printer: &mut Printer) -> anyhow::Result<()> {
    let head = CommitId::parse(&assignment.head).context("head")?;
    let base = assignment.base.as_deref().map(CommitId::parse).transpose().context("base")?;
    if let Some(aside) = checkout.clean().await? {
        let aside = aside.display();
        printer.remark(format!(
            "plimsoll: a build has left files that this user cannot remove. They are now in {aside}: remove it as root"
        ));
    }
    Ok(checkout.update(&format!("refs/heads/{}", assignment.branch), &head, base.as_ref()).await?)
}

impl Ending {
    pub(super) fn returned() -> Self {
        Self { outcome: AttemptOutcome::Returned, detail: "the worker was stopped".to_owned() }
    }

    fn without_build(is_fault_of_commit: bool, detail: String) -> Self {
        Self { outcome: if is_fault_of_commit { AttemptOutcome::Failed } else { AttemptOutcome::NotStarted }, detail }
    }

    fn of_exit(status: ExitStatus) -> Self {
        let detail = match status.code() {
            Some(code) => format!("exit code {code}"),
            None => format!("killed by signal {}", status.signal().unwrap_or_default()),
        };
        Self { outcome: if status.success() { AttemptOutcome::Succeeded } else { AttemptOutcome::Failed }, detail }
    }

    pub(super) fn report(&self, secret: &str, output: String) -> FinishAttempt {
        FinishAttempt {
            lease: secret.to_owned(),
            outcome: self.outcome.name().to_owned(),
            detail: self.detail.clone(),
            output,
        }
    }
}

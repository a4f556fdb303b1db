//! `plimsoll validation worker`: takes attempts and builds them, one at a time.
//!
//! Only the nodes decide that a lease is lost. A worker that cannot reach them keeps building and keeps its result, because a new leader
//! gives every lease its whole duration again.
//!
//! Builds are not sandboxed: they run with the permissions of the worker's user.

mod attempt;
mod build_command;
mod heartbeat;
mod outage;
mod output;
mod process_group;
mod project_results;
mod work_tree;

use std::fs::File;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use plimsoll_client::wire::http::v1::{Assignment, TakeAttempt};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{AttemptOutcome, BackOff, Client, draw_lease_secret};
use serde_json::json;
use tokio::time::{sleep, timeout};

use self::attempt::{Attempt, Ending};
use self::work_tree::WorkTree;
use super::arguments::WorkerArguments;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::processes::Shutdown;

/// The long poll of a take. With the client's timeout it is half the default lease, so a grant whose response is lost is found in time.
const TAKE_WAIT: Duration = Duration::from_secs(20);

/// The least time between two empty takes. A node that is stopping answers without waiting.
const TAKE_PAUSE: Duration = Duration::from_millis(20);

/// How long `--once` tries to take an attempt, as long as other commands retry.
const ONCE_BUDGET: Duration = Duration::from_mins(1);

/// How long an idle worker that stops looks for a grant that it has missed.
const RETURN_TIME_MAX: Duration = Duration::from_secs(2);

/// The pause after a build that could not start. It leaves the request's remaining attempts to other workers, or to a better moment.
const BACK_OFF: BackOff = BackOff::new(Duration::from_secs(10), Duration::from_mins(5));

struct Worker<'a> {
    client: &'a Client,
    arguments: &'a WorkerArguments,
    name: String,
    work_tree: WorkTree,
    shutdown: Shutdown,
    printer: &'a mut Printer,
}

pub(super) async fn run(client: &Client, arguments: &WorkerArguments, printer: &mut Printer) -> Result<(), Failure> {
    let shutdown = Shutdown::listen().context("cannot listen for signals")?;
    if let Some(file) = &arguments.git_token_file {
        let unreadable =
            |error| Failure::Config { detail: format!("--git-token-file: cannot open {}: {error}", file.display()) };
        File::open(file).map_err(unreadable)?;
    }
    let work_tree = WorkTree::claim(arguments.dir.as_deref(), &arguments.queue)?;
    let name = arguments.name.clone().unwrap_or_else(|| format!("{}/{}", host_name(), work_tree.number));
    printer.remark(format!("plimsoll: worker {name} builds {} in {}", arguments.queue, work_tree.path.display()));
    let mut worker = Worker { client, arguments, name, work_tree, shutdown, printer };
    if arguments.once { worker.run_once().await } else { worker.run_until_stopped().await }
}

impl Worker<'_> {
    async fn run_once(&mut self) -> Result<(), Failure> {
        match self.next_attempt(Duration::ZERO, ONCE_BUDGET).await? {
            Some(Ending { outcome: AttemptOutcome::NotStarted, detail }) => Err(Failure::Other(anyhow!(detail))),
            None if !self.shutdown.is_requested() => {
                let queue = &self.arguments.queue;
                self.printer
                    .answer(&json!({"queue": queue, "outcome": null}), || format!("{queue} has nothing to build"))
            }
            _ => Ok(()),
        }
    }

    async fn run_until_stopped(&mut self) -> Result<(), Failure> {
        let mut back_off = BACK_OFF;
        while !self.shutdown.is_requested() {
            let pause = sleep(TAKE_PAUSE);
            match self.next_attempt(TAKE_WAIT, Duration::MAX).await {
                Ok(None) => pause.await,
                Ok(Some(Ending { outcome: AttemptOutcome::NotStarted, .. })) => {
                    let wait = back_off.failed();
                    self.printer.remark(format!("plimsoll: waiting {} s before the next attempt", wait.as_secs()));
                    self.shutdown.is_requested_within(wait).await;
                }
                Ok(Some(_)) => back_off.reset(),
                Err(failure) if is_lease_lost(&failure) => self.printer.failure(&failure),
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    /// Takes an attempt, builds it and reports it. `None` if there was none within `wait`, or the worker stops.
    async fn next_attempt(&mut self, wait: Duration, retry_budget: Duration) -> Result<Option<Ending>, Failure> {
        let take = TakeAttempt { lease: draw_lease_secret(), worker: self.name.clone() };
        let Some(assignment) = self.take(&take, wait, retry_budget).await? else { return Ok(None) };
        Attempt::new(self, &assignment, &take.lease).run().await.map(Some)
    }

    async fn take(
        &mut self,
        take: &TakeAttempt,
        wait: Duration,
        retry_budget: Duration,
    ) -> Result<Option<Assignment>, Failure> {
        let client = self.client;
        let queue = &self.arguments.queue;
        let tried = format!("take an attempt of {queue:?}");
        let call = async || client.take_attempt(queue, take, wait).await;
        tokio::select! {
            biased;
            // A grant that has arrived must not be dropped.
            taken = outage::outlast(&tried, retry_budget, self.printer, call) => return taken.map_err(Failure::request(&tried)),
            () = self.shutdown.requested() => {}
        }
        // If this fails, the lease expires by itself.
        let _ = timeout(RETURN_TIME_MAX, self.return_missed_grant(take)).await;
        Ok(None)
    }

    /// A take that was cancelled may have been granted all the same. Repeating it finds the attempt.
    async fn return_missed_grant(&self, take: &TakeAttempt) -> Result<(), plimsoll_client::Error> {
        if let Some(assignment) = self.client.take_attempt(&self.arguments.queue, take, Duration::ZERO).await? {
            self.client.finish_attempt(&assignment, &Ending::returned().report(&take.lease, String::new())).await?;
        }
        Ok(())
    }
}

fn is_lease_lost(failure: &Failure) -> bool {
    matches!(failure, Failure::Request { error, .. } if error.kind() == Some(Kind::LeaseLost))
}

fn host_name() -> String {
    let output = Command::new("uname").arg("-n").output().ok().filter(|output| output.status.success());
    output.map_or_else(|| "worker".to_owned(), |output| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

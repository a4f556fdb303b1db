//! `plimsoll artifacts watch`: prints the change feed, or runs a [job] for a selection.

mod command;
mod entry;
mod follower;
mod job;
mod lost;
mod selection;
mod state;
mod worker;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use clap::{ArgGroup, Args, value_parser};
use plimsoll_client::wire::http::v1::Attributes;
use plimsoll_client::{Cause, Changes, ChangesQuery, Client, Error, ListQuery};
use serde_json::json;

use self::command::Command;
use self::follower::Follower;
use self::job::Job;
use self::selection::Selection;
use self::worker::Worker;
use super::conflicts::with_lost;
use super::filters::FieldFilters;
use super::read::attribute_text;
use super::staleness::FeedWarnings;
use crate::failure::Failure;
use crate::printer::{Notices, Printer};
use crate::processes::Shutdown;
use crate::tokens::lifetime_in_seconds;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("start").args(["state", "existing"]).multiple(true)))]
pub(crate) struct WatchArguments {
    #[command(flatten)]
    filters: FieldFilters,
    /// Resume after this position, printed by an earlier `watch` with the same prefix on any member. A job uses --state instead.
    #[arg(long, value_name = "POSITION")]
    from: Option<String>,
    /// Record in this file what is done, so that a restart misses nothing. It is created if it is missing.
    #[arg(long, value_name = "FILE")]
    state: Option<PathBuf>,
    /// At the first start, also act on the artifacts that are selected already.
    #[arg(long)]
    existing: bool,
    /// Do what is due, and exit. The exit code is 1 if the command has failed for an artifact.
    #[arg(long, requires = "start")]
    once: bool,
    /// Run the command for at most this many artifacts at a time.
    #[arg(long, value_name = "COUNT", default_value_t = 4, value_parser = value_parser!(u16).range(1..=64))]
    parallel: u16,
    /// End a command that runs for longer than this. That counts as a failure.
    #[arg(long, value_name = "DURATION", default_value = "15m", requires = "command")]
    #[arg(value_parser = |text: &str| lifetime_in_seconds(text).map(Duration::from_secs))]
    run_timeout: Duration,
    /// The program to run for each artifact that enters the selection, with its arguments. No shell is used.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

pub(crate) async fn watch(client: &Client, arguments: &WatchArguments, printer: &mut Printer) -> Result<(), Failure> {
    let query = arguments.filters.query();
    let has_conditions = !query.attributes.is_empty() || !query.conditions.is_empty();
    if !has_conditions && arguments.state.is_none() && !arguments.existing && arguments.command.is_empty() {
        return print_changes(client, query.prefix.unwrap_or_default(), arguments.from.clone(), printer).await;
    }
    if arguments.from.is_some() {
        let detail =
            "--from works only with --prefix. To resume with other filters or a command, use --state".to_owned();
        return Err(Failure::Config { detail });
    }
    run_job(client, query, arguments, printer).await
}

async fn run_job(
    client: &Client,
    query: ListQuery,
    arguments: &WatchArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let command = Command::new(&arguments.command, arguments.run_timeout)?;
    // Without a command, a signal may end the process at any moment, even while it waits for the reader of a full pipe.
    let shutdown = command.as_ref().map(|_| Shutdown::listen()).transpose().context("cannot listen for signals")?;
    let job = Job::open(Selection::new(query)?, arguments.state.as_deref(), printer.notices())?;
    let worker = Worker::new(&job, arguments, command, printer);
    let following = async {
        Follower::new(&job, client, arguments).run().await?;
        std::future::pending().await
    };
    let signalled = async {
        match shutdown {
            Some(mut shutdown) => shutdown.requested().await,
            None => std::future::pending().await,
        }
    };
    let mut working = std::pin::pin!(worker.run());
    let reason = tokio::select! {
        biased;
        // The worker comes last, so that it starts nothing after a reason to stop.
        () = signalled => Ok(()),
        failure = following => failure,
        worked = &mut working => return worked,
    };
    job.is_stopping.send_replace(true);
    let worked = working.await;
    reason.and(worked)
}

/// Prints each change until it is stopped, or the feed is refused. A gap is printed among the changes, so that their reader cannot miss it.
async fn print_changes(
    client: &Client,
    prefix: String,
    from: Option<String>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut has_position = from.is_some();
    let mut changes = client.changes(ChangesQuery { prefix, position: from });
    let mut warnings = FeedWarnings::new(printer.notices());
    let mut last_trouble = String::new();
    loop {
        let next = async {
            if !has_position {
                warnings.begin(&mut changes).await?;
                announce_position(&changes, &printer.notices());
                has_position = true;
            }
            warnings.next(&mut changes).await
        };
        match next.await {
            Ok(event) => {
                last_trouble.clear();
                let change = &event.change;
                let mut value = json!({
                    "position": event.position,
                    "artifact_id": change.artifact_id,
                    "committed_version": change.committed_version,
                    "status": change.status,
                    "since": change.since,
                    "title": change.title,
                    "url": change.url,
                    "attributes": change.attributes,
                    "retired_version": change.retired_version,
                });
                if !change.lost.is_empty() {
                    value["lost"] = json!(change.lost);
                }
                printer.answer(&value, || {
                    // Scripts match this word, which the help promises.
                    let version = change.committed_version.as_deref().unwrap_or("retired");
                    let start = format!("{}  {}  {version}", event.position, change.artifact_id);
                    with_lost(artifact_line(start, change.status.as_ref(), &change.attributes), &change.lost)
                })?;
                // The reader of a pipe needs the change at once.
                printer.flush()?;
            }
            Err(error) if error.is_transient() => {
                let text = format!("plimsoll: cannot follow the changes at the moment ({error}); still trying");
                if text != last_trouble {
                    printer.remark(text.clone());
                    last_trouble = text;
                }
            }
            Err(error) => {
                moved(error, printer)?;
                printer.flush()?;
            }
        }
    }
}

fn moved(error: Error, printer: &mut Printer) -> Result<(), Failure> {
    let Cause::FeedMoved { from, to } = error.cause() else {
        return Err(Failure::request("follow the changes")(error));
    };
    printer.answer(&json!({"moved": {"from": from.as_deref(), "to": to.as_ref()}}), || {
        format!("moved to {to}: changes since the line before are missing; read the list again (plimsoll list --all)")
    })
}

fn announce_position(changes: &Changes, notices: &Notices) {
    let position = changes.position().unwrap_or_default();
    notices.remark_or(&json!({"position": position}), || format!("{position}  following from here"));
}

/// Appends the status and the attributes of an artifact to the start of its line.
fn artifact_line(start: String, status: Option<&String>, attributes: &Attributes) -> String {
    let attributes = attributes.iter().map(|(name, value)| attribute_text(name, value));
    status.cloned().into_iter().chain(attributes).fold(start, |line, part| line + "  " + &part)
}

//! `plimsoll track`: an emitter for documents in git, on the public API.
//!
//! It keeps no state. Each run derives all transitions from the history, with ids and times that every run derives alike, and posts them
//! again. The node recognises the repeats and orders by time, so runs may come in any order, or at once.
//!
//! [`document`] finds the status in a text, [`timeline`] the changes of each artifact, and [`plan`] the transitions for them. These are
//! pure. [`store`] asks the node, and [`report`] tells the user.

mod document;
mod markup;
mod plan;
mod report;
mod store;
mod timeline;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use plimsoll_client::Client;
use plimsoll_node::platform::system_time;
use plimsoll_scm::{FileLog, ScmError};

use self::document::{Field, TOP_BYTES};
use self::plan::{Difference, Remedy, Stored, Transition};
use self::report::{Report, Totals};
use self::store::Store;
use self::timeline::{Timeline, Timelines};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::options::AckArguments;
use crate::printer::{Printer, shell_word};

#[derive(Debug, Args)]
pub(crate) struct TrackArguments {
    /// The files, as pathspecs of git. Quote them, so that they also match deleted files.
    #[arg(required = true, value_name = "PATHSPEC")]
    pathspecs: Vec<OsString>,
    /// A folder of a clone, or a bare repository. Pathspecs are relative to it.
    #[arg(long, default_value = ".", value_name = "PATH")]
    repository: PathBuf,
    /// The branch, tag or commit whose first-parent line is read.
    #[arg(long, default_value = "HEAD", value_name = "NAME")]
    branch: String,
    /// What each artifact id begins with, such as web/.
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// The name of the field, heading or table row that has the status.
    #[arg(long, default_value = "status", value_name = "NAME", value_parser = Field::parse)]
    field: Field,
    /// Correct artifacts that have another status from an earlier run, as after a force push.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    replication: AckArguments,
    /// Show what would be posted, and post nothing.
    #[arg(long)]
    dry_run: bool,
    /// Also name the files without a status, and the new transitions.
    #[arg(long)]
    verbose: bool,
}

pub(crate) async fn track(client: &Client, arguments: &TrackArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut report = Report::begin(arguments, printer);
    let Timelines { artifacts, without_status, skipped } = read(arguments, &mut report).await?;
    report.files(&without_status, &skipped);
    let client = &client.with_ack(arguments.replication.ack);
    let store = Store { client, progress: report.progress() };
    let is_read_first = |timeline: &&Timeline| arguments.dry_run || timeline.is_shallow;
    let stored = store.read(artifacts.iter().filter(is_read_first).map(|timeline| timeline.artifact.as_str())).await?;
    let mut run = Run { arguments, store, stored, report, new: 0 };
    run.confirm_stored().await?;
    let unsettled = run.post_history(&artifacts).await?;
    let differences = run.settle(&unsettled).await?;
    let totals = Totals {
        artifacts: artifacts.len(),
        transitions: artifacts.iter().map(|timeline| timeline.changes.len()).sum(),
        new: run.new,
        without_status: without_status.len(),
        skipped: skipped.len(),
        different: differences.len(),
    };
    run.report.conclude(&differences, &totals)?;
    if skipped.is_empty() { Ok(()) } else { Err(Failure::Lines(Exit::Other)) }
}

async fn read(arguments: &TrackArguments, report: &mut Report<'_>) -> Result<Timelines, Failure> {
    let TrackArguments { repository, pathspecs, branch, field, prefix, .. } = arguments;
    let cannot = |error: ScmError| Failure::Config {
        detail: format!("cannot read the repository at {:?}: {error}", repository.display().to_string()),
    };
    let progress = report.progress();
    progress.begin("reading the log", 0);
    let log = FileLog::open(repository, branch).await.map_err(cannot)?;
    if log.is_shallow() {
        report.shallow();
    }
    let commits = log.commits(pathspecs).await.map_err(cannot)?;
    let versions = commits.iter().flat_map(|commit| &commit.changes).filter(|change| change.blob.is_some()).count();
    if versions == 0 {
        let pathspecs: Vec<String> = pathspecs.iter().map(|pathspec| shell_word(&pathspec.to_string_lossy())).collect();
        let detail = format!("no file in the history of {branch} matches {}", pathspecs.join(" "));
        return Err(Failure::Missing { detail });
    }
    progress.begin("reading files", versions);
    let mut statuses = BTreeMap::new();
    let reading = log.read_tops(&commits, TOP_BYTES, |blob, top| {
        statuses.extend(document::status(top, field).map(|status| (blob, status)));
        progress.advance(1);
    });
    reading.await.map_err(cannot)?;
    Ok(Timelines::of(&commits, &statuses, prefix.as_deref().unwrap_or_default(), system_time()))
}

struct Run<'a> {
    arguments: &'a TrackArguments,
    store: Store<'a>,
    /// What was read from the node, by artifact. A dry run adds its transitions here instead of posting them.
    stored: BTreeMap<String, Stored>,
    report: Report<'a>,
    new: usize,
}

impl Run<'_> {
    /// Returns the artifacts that may have another status than their file now.
    async fn post_history<'a>(&mut self, artifacts: &'a [Timeline]) -> Result<Vec<&'a Timeline>, Failure> {
        let plan = |timeline: &Timeline| plan::transitions(timeline, self.stored.get(&timeline.artifact));
        let transitions: Vec<Transition> = artifacts.iter().flat_map(plan).collect();
        let mut statuses = self.post(&transitions).await?;
        for (artifact, stored) in &self.stored {
            if let Some(winner) = stored.winner() {
                statuses.entry(artifact.clone()).or_insert_with(|| Some(winner.status.clone()));
            }
        }
        let is_settled = |timeline: &Timeline| {
            statuses.get(&timeline.artifact).and_then(Option::as_deref) == Some(timeline.status())
        };
        Ok(artifacts.iter().filter(|timeline| !is_settled(timeline)).collect())
    }

    /// Corrects the artifacts that this run may correct, and returns the others that differ from their files.
    async fn settle(&mut self, artifacts: &[&Timeline]) -> Result<Vec<Difference>, Failure> {
        if !self.arguments.dry_run {
            self.stored = self.store.read(artifacts.iter().map(|timeline| timeline.artifact.as_str())).await?;
            self.confirm_stored().await?;
        }
        let (mut corrections, mut differences) = (Vec::new(), Vec::new());
        for timeline in artifacts {
            let Some(difference) = plan::difference(timeline, &self.stored[&timeline.artifact]) else { continue };
            match difference.remedy {
                Remedy::Reorder(correction) => corrections.push(correction),
                Remedy::Force(correction) if self.arguments.force => corrections.push(correction),
                _ => differences.push(difference),
            }
        }
        self.post(&corrections).await?;
        Ok(differences)
    }

    /// With `--ack`, repeats the transitions of earlier runs that were read from the node, which then waits for their replicas. The plan
    /// leaves out corrections and what a shallow clone finds stored, although an earlier run may have got no acknowledgement for them.
    async fn confirm_stored(&self) -> Result<(), Failure> {
        if self.arguments.replication.ack.is_none() || self.arguments.dry_run {
            return Ok(());
        }
        let transitions: Vec<Transition> = self.stored.values().flat_map(Stored::own_transitions).cloned().collect();
        self.store.post(&transitions).await.map(drop)
    }

    /// Returns the status of each artifact that was posted to, or `None` if its last transition here does not give it.
    async fn post(&mut self, transitions: &[Transition]) -> Result<BTreeMap<String, Option<String>>, Failure> {
        let answers = if self.arguments.dry_run {
            let pretend = |one: &Transition| self.stored.entry(one.artifact.clone()).or_default().accept(one);
            transitions.iter().map(pretend).collect()
        } else {
            self.store.post(transitions).await?
        };
        let mut statuses = BTreeMap::new();
        for (transition, answer) in transitions.iter().zip(answers) {
            if answer.is_new {
                self.new += 1;
                self.report.new_transition(transition);
            }
            statuses.insert(transition.artifact.clone(), (!answer.is_superseded).then(|| transition.status.clone()));
        }
        Ok(statuses)
    }
}

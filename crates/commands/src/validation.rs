//! `plimsoll validation`.

mod arguments;
mod log;
mod results;
mod status;
mod wait;
mod worker;

use std::path::Path;

use plimsoll_client::wire::http::v1::{Colour, CommitState, PostIngest, PutQueue, ValidationWhy, VerdictReport};
use plimsoll_client::{Client, Consistency, PageQuery};

pub(crate) use self::arguments::ValidationCommand;
use self::arguments::{ProjectArgument, QueueArgument, ReportArguments};
use crate::checkout;
use crate::failure::Failure;
use crate::input::is_standard_input;
use crate::printer::{Lines, Notices, Printer, shell_word};

/// How many queues an error message names.
const SUGGESTIONS_MAX: u32 = 10;

pub(crate) async fn run(client: &Client, command: &ValidationCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        ValidationCommand::Status { queue: None, project: ProjectArgument { project: None }, consistency } => {
            status::all_queues(client, (*consistency).into(), printer).await
        }
        ValidationCommand::Status { queue, project, consistency } => {
            let queue = QueueArgument { queue: queue.clone() }.resolve(client).await?;
            status::queue(client, &queue, project.project.as_deref(), (*consistency).into(), printer).await
        }
        ValidationCommand::Why { queue, commit, project, consistency } => {
            why(client, &queue.resolve(client).await?, project, commit.as_deref(), (*consistency).into(), printer).await
        }
        ValidationCommand::Requests { queue, pages, consistency } => {
            status::requests(client, &queue.resolve(client).await?, pages, (*consistency).into(), printer).await
        }
        ValidationCommand::Log(arguments) => log::log(client, arguments, printer).await,
        ValidationCommand::Wait(arguments) => wait::wait(client, arguments, printer).await,
        ValidationCommand::Ingest { queue, force_full } => {
            ingest(client, &queue.resolve(client).await?, &PostIngest { force_full: *force_full }, printer).await
        }
        ValidationCommand::Report(arguments) => report(client, arguments, printer).await,
        ValidationCommand::Worker(arguments) => worker::run(client, arguments, printer).await,
        ValidationCommand::Pause { queue } => put(client, queue, &PutQueue { paused: true }, printer).await,
        ValidationCommand::Resume { queue } => put(client, queue, &PutQueue { paused: false }, printer).await,
    }
}

impl QueueArgument {
    /// The queue that was named, or else the tenant's only one.
    async fn resolve(&self, client: &Client) -> Result<String, Failure> {
        if let Some(queue) = &self.queue {
            return Ok(queue.clone());
        }
        let query = PageQuery { limit: Some(SUGGESTIONS_MAX), page: None };
        let page =
            client.validation_queues(&query, Consistency::Local).await.map_err(Failure::request("list the queues"))?;
        let names: Vec<String> = page.items.into_iter().map(|queue| queue.name).collect();
        match &names[..] {
            [] => Err(Failure::Missing { detail: NO_QUEUES.to_owned() }),
            [only] => Ok(only.clone()),
            _ => {
                let more = if page.next.is_some() { ", and more" } else { "" };
                Err(Failure::Config { detail: format!("name one of the queues: {}{more}", names.join(", ")) })
            }
        }
    }
}

impl ProjectArgument {
    async fn why(
        &self,
        client: &Client,
        queue: &str,
        commit: Option<&str>,
        consistency: Consistency,
    ) -> Result<ValidationWhy, plimsoll_client::Error> {
        match &self.project {
            Some(project) => client.project_why(queue, project, commit, consistency).await,
            None => client.validation_why(queue, commit, consistency).await,
        }
    }
}

fn warn(notices: &Notices, warning: Option<&str>) {
    if let Some(warning) = warning {
        notices.remark(format!("warning: {warning}"));
    }
}

const NO_QUEUES: &str = "this tenant has no queues: add [[validation.queues]] to the configuration file of the nodes";

async fn why(
    client: &Client,
    queue: &str,
    project: &ProjectArgument,
    commit: Option<&str>,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let why = project.why(client, queue, commit, consistency).await;
    let why = why.map_err(Failure::request(format!("explain {} of {queue:?}", commit.unwrap_or("the head"))))?;
    warn(&printer.notices(), why.warning.as_deref());
    printer.answer(&why, || std::iter::once(why.message.clone()).chain(log_hint(queue, &why)).collect::<Lines>())
}

/// The command that shows the log of a commit that is not green.
fn log_hint(queue: &str, why: &ValidationWhy) -> Option<String> {
    let request = why.request.as_ref().filter(|_| why.log.is_some() && why.reason() != CommitState::Green)?;
    Some(format!("  See the log: plimsoll validation log {} --request {}", shell_word(queue), request.number))
}

async fn report(client: &Client, arguments: &ReportArguments, printer: &mut Printer) -> Result<(), Failure> {
    let ReportArguments { words, commit, link, at, results } = arguments;
    let (queue, colour) = match words.split_last().map(|(last, before)| (before, Colour::of(last))) {
        Some((queue @ ([] | [_]), colour @ (Colour::Green | Colour::Red))) => {
            (QueueArgument { queue: queue.first().cloned() }, colour)
        }
        _ => return Err(Failure::Config { detail: "give the queue, and then green or red".to_owned() }),
    };
    let commit = checkout::named_or_checked_out(commit.as_deref()).await?;
    let queue = queue.resolve(client).await?;
    let mut report = VerdictReport::new(&commit, colour);
    // An unset variable must not cost the verdict.
    report.link = link.clone().filter(|link| !link.is_empty());
    report.finished_at.clone_from(at);
    let send = async |results| {
        let mut report = report.clone();
        report.results = results;
        client.report_verdict(&queue, &report).await
    };
    let mut results = results.as_ref().filter(|file| !file.is_empty()).map(Path::new);
    // A build that had nothing to test may write no file.
    let is_missing = |file: &Path| !is_standard_input(file) && matches!(file.try_exists(), Ok(false));
    if let Some(file) = results.take_if(|file| colour == Colour::Green && is_missing(file)) {
        printer.remark(format!("There is no {}, so the report has no results for projects.", file.display()));
    }
    let why = match results {
        Some(file) => results::send(&results::read(file), async |results| send(Some(results)).await).await,
        None => send(None).await,
    };
    let why = why.map_err(Failure::request(format!("report {commit} to {queue:?}")))?;
    if (why.reason() == CommitState::Green) != (colour == Colour::Green) {
        printer.remark("This report does not count, as the commit has a newer result.");
    }
    let unreadable = why.request.as_ref().and_then(|request| request.results.as_ref()?.error.as_ref());
    let warning = unreadable.map(|cause| format!("the results cannot be read: {cause}"));
    warn(&printer.notices(), warning.as_deref());
    printer.answer(&why, || why.message.as_str())
}

async fn ingest(client: &Client, queue: &str, options: &PostIngest, printer: &mut Printer) -> Result<(), Failure> {
    let ingested = client.ingest_head(queue, options).await;
    let ingested = ingested.map_err(Failure::request(format!("ingest the head of {queue:?}")))?;
    printer.answer(&ingested, || format!("{} {}", ingested.id, ingested.commit))
}

async fn put(client: &Client, queue: &str, put: &PutQueue, printer: &mut Printer) -> Result<(), Failure> {
    let (verb, done) = if put.paused { ("pause", "paused") } else { ("resume", "resumed") };
    let state = client.put_validation_queue(queue, put).await.map_err(Failure::request(format!("{verb} {queue:?}")))?;
    printer.answer(&state, || format!("{done} {queue}"))
}

//! `plimsoll validation status` and `requests`.

use std::iter::once;

use plimsoll_client::wire::http::v1::{Colour, RequestState, ValidationQueue, ValidationRequest};
use plimsoll_client::{Client, Consistency, PageQuery};

use super::{NO_QUEUES, warn};
use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::pagination::{Layout, all_items, print_pages};
use crate::printer::table::{NOTHING, short, table, to_the_second};
use crate::printer::{Format, Lines, Printer};

/// How many broken projects the status of a queue names.
const BROKEN_PROJECTS_MAX: u32 = 20;

pub(super) async fn queue(
    client: &Client,
    name: &str,
    project: Option<&str>,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let queue = match project {
        Some(project) => client.project_status(name, project, consistency).await,
        None => client.validation_queue(name, consistency).await,
    };
    let queue = queue.map_err(Failure::request(format!("read the queue {name:?}")))?;
    warn(&printer.notices(), queue.warning.as_deref());
    print_details(client, &queue, consistency, printer).await
}

async fn print_details(
    client: &Client,
    queue: &ValidationQueue,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let causes = match printer.format() {
        Format::Json => Ok(Vec::new()),
        _ => causes(client, queue, consistency).await,
    };
    let causes = causes.map_err(Failure::request(format!("explain the state of {:?}", queue.name)))?;
    printer.answer(queue, || details(queue, causes))
}

/// The rows that say why the queue, or its project, is not green.
async fn causes(
    client: &Client,
    queue: &ValidationQueue,
    consistency: Consistency,
) -> Result<Vec<(&'static str, String)>, plimsoll_client::Error> {
    if let Some(project) = queue.project.as_ref().filter(|_| queue.head.is_some()) {
        return Ok(vec![("why", client.project_why(&queue.name, project, None, consistency).await?.message)]);
    }
    if queue.colour() != Some(Colour::Red) {
        return Ok(Vec::new());
    }
    let requests = client.validation_requests(&queue.name, &PageQuery::default(), consistency).await?.items;
    let Some(failed) = requests.iter().find(|request| request.state() == RequestState::Failed) else {
        return Ok(Vec::new());
    };
    let detail = failed.attempts.last().and_then(|attempt| attempt.detail.as_deref());
    let mut rows = vec![("last red", format!("{}: {}", request_name(failed), detail.unwrap_or("its build failed")))];
    if let Some(results) = &failed.results {
        let query = PageQuery { limit: Some(BROKEN_PROJECTS_MAX), page: None };
        let page = client.project_verdicts(&queue.name, failed.number, Some(Colour::Red), &query, consistency).await?;
        let names = page.items.iter().map(|project| &*project.name).chain(page.next.map(|_| "and more"));
        rows.extend((!page.items.is_empty()).then(|| ("broken", names.collect::<Vec<_>>().join(", "))));
        rows.extend(results.error.iter().map(|error| ("error", format!("its results cannot be read: {error}"))));
    }
    Ok(rows)
}

/// Prints a table of the queues, or the details of the only one.
pub(super) async fn all_queues(
    client: &Client,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch =
        async |query: &_| client.validation_queues(query, consistency).await.map(|page| (page.items, page.next));
    let queues = all_items(None, fetch).await.map_err(Failure::request("list the queues"))?;
    if queues.is_empty() {
        printer.remark(NO_QUEUES);
    }
    if queues.len() <= 1 || printer.format() == Format::Json {
        for queue in &queues {
            print_details(client, queue, consistency, printer).await?;
        }
        return Ok(());
    }
    let header = ["queue", "state", "last green", "behind", "building", "waiting"].map(str::to_owned);
    printer.answer(&(), || Lines::of(&table(once(header).chain(queues.iter().map(queue_row)))))
}

pub(super) async fn requests(
    client: &Client,
    queue: &str,
    pages: &PageArguments,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch = async |query: &_| {
        let page = client.validation_requests(queue, query, consistency).await;
        page.map_err(Failure::request(format!("list the requests of {queue:?}")))
    };
    let layout = Layout::Table(["request", "commit", "state", "since", "attempts", "title"], request_row);
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await
}

fn details(queue: &ValidationQueue, causes: Vec<(&'static str, String)>) -> Lines {
    let head = queue.head.as_ref().map(|head| format!("{} {}", short(&head.commit), head.title));
    let mut rows = vec![
        ("queue", format!("{} (branch {}, runner {})", queue.name, queue.branch, queue.runner)),
        ("state", state(queue)),
        ("head", head.unwrap_or_else(|| "not ingested yet".to_owned())),
        ("last green", last_green(queue)),
    ];
    if let Some(project) = &queue.project {
        rows.insert(1, ("project", project.clone()));
    }
    rows.extend(causes);
    rows.extend(queue.building.iter().map(|request| ("building", building(request))));
    rows.extend(queue.waiting.iter().map(|request| {
        ("waiting", format!("{}, since {}", request_name(request), to_the_second(&request.state_since)))
    }));
    rows.extend(queue.promotion.iter().map(|promotion| {
        let (reference, commit) = (&promotion.reference, short(&promotion.commit));
        match &promotion.error {
            Some(error) => ("error", format!("cannot move {reference} to {commit}: {error}")),
            None => ("promoted", format!("{commit} to {reference}")),
        }
    }));
    rows.extend(queue.source_error.iter().map(|error| ("error", format!("cannot read the branch: {error}"))));
    Lines::of(&table(rows.into_iter().map(|(label, text)| [label.to_owned(), text])))
}

/// The colour, with everything that may keep it from being current.
fn state(queue: &ValidationQueue) -> String {
    let mut parts = vec![queue.colour.as_deref().unwrap_or("not validated")];
    parts.extend(queue.paused.then_some("paused"));
    parts.extend(queue.source_error.as_ref().map(|_| "branch unreadable"));
    parts.extend(queue.promotion.iter().filter(|promotion| promotion.error.is_some()).map(|_| "promotion failed"));
    parts.join(", ")
}

fn last_green(queue: &ValidationQueue) -> String {
    let Some(green) = &queue.last_green else { return "none".to_owned() };
    let distance = match queue.commits_since_green {
        None | Some(0) => String::new(),
        Some(1) => ", 1 commit behind the head".to_owned(),
        Some(commits) => format!(", {commits} commits behind the head"),
    };
    format!("{} since {}{distance}", short(&green.commit), to_the_second(&green.since))
}

fn building(request: &ValidationRequest) -> String {
    let name = request_name(request);
    match request.attempts.last().filter(|attempt| attempt.outcome.is_none()) {
        Some(attempt) => {
            let runner = attempt.url.as_ref().unwrap_or(&attempt.runner);
            format!("{name}, attempt {} on {runner} since {}", attempt.number, to_the_second(&attempt.taken_at))
        }
        None => format!("{name}, no runner has taken attempt {} yet", request.attempts.len() + 1),
    }
}

fn request_name(request: &ValidationRequest) -> String {
    format!("{} in request {}", short(&request.commit), request.number)
}

fn queue_row(queue: &ValidationQueue) -> [String; 6] {
    [
        queue.name.clone(),
        state(queue),
        queue.last_green.as_ref().map_or(NOTHING, |green| short(&green.commit)).to_owned(),
        queue.commits_since_green.map_or_else(|| NOTHING.to_owned(), |commits| commits.to_string()),
        queue.building.len().to_string(),
        queue.waiting.len().to_string(),
    ]
}

fn request_row(request: &ValidationRequest) -> [String; 6] {
    [
        request.number.to_string(),
        short(&request.commit).to_owned(),
        format!("{}{}", request.state, if request.flaky { ", flaky" } else { "" }),
        to_the_second(&request.state_since),
        request.attempts.len().to_string(),
        request.title.clone(),
    ]
}

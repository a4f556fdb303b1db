//! `plimsoll validation status` and `requests`.

use std::iter::once;

use plimsoll_client::wire::http::v1::{Colour, RequestState, ValidationQueue, ValidationRequest};
use plimsoll_client::{Client, Consistency, PageQuery};

use super::NO_QUEUES;
use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::{NOTHING, short, table, to_the_second};
use crate::printer::{Format, Lines, Printer};

pub(super) async fn queue(
    client: &Client,
    name: &str,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let queue = client
        .validation_queue(name, consistency)
        .await
        .map_err(Failure::request(format!("read the queue {name:?}")))?;
    print_details(client, &queue, consistency, printer).await
}

async fn print_details(
    client: &Client,
    queue: &ValidationQueue,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut failed = None;
    if queue.colour() == Some(Colour::Red) && printer.format() != Format::Json {
        let requests = client.validation_requests(&queue.name, &PageQuery::default(), consistency).await;
        let requests = requests.map_err(Failure::request(format!("list the requests of {:?}", queue.name)))?;
        failed = requests.items.into_iter().find(|request| request.state() == RequestState::Failed);
    }
    printer.answer(queue, || details(queue, failed.as_ref()))
}

/// Prints a table of the queues, or the details of the only one.
pub(super) async fn all_queues(
    client: &Client,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut query = PageQuery::default();
    let mut queues = Vec::new();
    loop {
        let page = client.validation_queues(&query, consistency).await.map_err(Failure::request("list the queues"))?;
        queues.extend(page.items);
        query.page = page.next;
        if query.page.is_none() {
            break;
        }
    }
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
    print_pages(pages, fetch, |page| (page.items, page.next), layout, printer).await
}

/// `failed` is the latest request with a red verdict, while the queue is red.
fn details(queue: &ValidationQueue, failed: Option<&ValidationRequest>) -> Lines {
    let head = queue.head.as_ref().map(|head| format!("{} {}", short(&head.commit), head.title));
    let mut rows = vec![
        ("queue", format!("{} (branch {}, runner {})", queue.name, queue.branch, queue.runner)),
        ("state", state(queue)),
        ("head", head.unwrap_or_else(|| "not ingested yet".to_owned())),
        ("last green", last_green(queue)),
    ];
    rows.extend(failed.map(|request| {
        let detail = request.attempts.last().and_then(|attempt| attempt.detail.as_deref());
        ("last red", format!("{}: {}", request_name(request), detail.unwrap_or("its build failed")))
    }));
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

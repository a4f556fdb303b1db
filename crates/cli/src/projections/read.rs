//! `plimsoll get`, `cursor`, `history` and `list`.

use std::time::Duration;

use plimsoll_client::wire::http::v1::{HistoryEntry, ProducedRef, Projection, ProjectionSummary};
use plimsoll_client::{Client, CursorQuery, CursorState, PageQuery};
use serde_json::json;

use super::arguments::{CursorArguments, HistoryArguments};
use super::retired::{self, count_refs, when_and_who};
use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::{Format, Lines, Printer};

/// How far `get` looks for the author of the status: only callbacks precede that transition in the history.
const AUTHOR_ROWS: u32 = 16;

pub(crate) async fn get(client: &Client, artifact_id: &str, printer: &mut Printer) -> Result<(), Failure> {
    let projection = match client.projection(artifact_id).await {
        Ok(projection) => projection,
        Err(error) => return Err(retired::failure(client, artifact_id, format!("read {artifact_id:?}"), error).await),
    };
    let author = if printer.format() == Format::Text { author(client, &projection).await } else { None };
    printer.answer(&projection, || projection_text(&projection, author.as_ref()))
}

/// The author of the status, if it can be read.
async fn author(client: &Client, projection: &Projection) -> Option<String> {
    let query = PageQuery { limit: Some(AUTHOR_ROWS), page: None };
    let history = client.history(&projection.artifact_id, &query).await.ok()?;
    history.items.into_iter().find(|entry| entry.transition_id == projection.transition_id)?.author
}

pub(crate) async fn cursor(client: &Client, arguments: &CursorArguments, printer: &mut Printer) -> Result<(), Failure> {
    let artifact_id = &arguments.artifact_id;
    let wait = arguments.wait.unwrap_or(Duration::ZERO);
    if !wait.is_zero() && arguments.if_none_match.is_none() && arguments.contains.is_none() {
        return Err(Failure::Config { detail: "--wait needs --if-none-match or --contains".to_owned() });
    }
    let query =
        CursorQuery { wait, if_none_match: arguments.if_none_match.clone(), contains: arguments.contains.clone() };
    let state = client
        .cursor(artifact_id, &query)
        .await
        .map_err(Failure::request(format!("read the version of {artifact_id:?}")))?;
    match state {
        CursorState::Current(cursor) => printer.answer(&cursor, || cursor.committed_version.clone()),
        CursorState::Unchanged => {
            printer.answer(&json!({"artifact_id": artifact_id, "unchanged": true}), || "unchanged".to_owned())
        }
    }
}

pub(crate) async fn history(
    client: &Client,
    arguments: &HistoryArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let HistoryArguments { artifact_id, pages, .. } = arguments;
    let notices = printer.notices();
    let fetch = async |query: &PageQuery| {
        let page = match arguments.retired {
            true => client.history_even_if_retired(artifact_id, query).await,
            false => client.history(artifact_id, query).await,
        };
        let tried = format!("read the history of {artifact_id:?}");
        let page = match page {
            Ok(page) => page,
            Err(error) => return Err(retired::failure(client, artifact_id, tried, error).await),
        };
        if let Some(retirement) = page.retirement.as_ref().filter(|_| query.page == pages.page) {
            let purged = if page.items.is_empty() { ", and its transitions are purged" } else { "" };
            notices.remark(format!("{artifact_id} was retired {}{purged}.", when_and_who(retirement)));
        }
        Ok(page)
    };
    print_pages(pages, fetch, |page| (page.items, page.next), Layout::<_, 0>::Lines(history_line), printer).await
}

pub(crate) async fn list(
    client: &Client,
    prefix: &str,
    status: Option<&str>,
    pages: &PageArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch = async |query: &_| {
        client.list_with_prefix(prefix, status, query).await.map_err(Failure::request("list the artifacts"))
    };
    print_pages(pages, fetch, |page| (page.items, page.next), Layout::<_, 0>::Lines(summary_line), printer).await
}

fn summary_line(summary: &ProjectionSummary) -> String {
    format!("{}  {:<16}  {}", summary.updated_at, summary.status, summary.artifact_id)
}

fn history_line(entry: &HistoryEntry) -> String {
    let notes = [
        entry.callback.then(|| "callback".to_owned()),
        (!entry.produced_refs.is_empty()).then(|| count_refs(entry.produced_refs.len())),
        entry.occurred_at.as_ref().map(|time| format!("occurred at {time}")),
        entry.author.as_ref().map(|author| format!("by {author}")),
    ];
    let columns = format!("{}  {:<16}  {}", entry.stamp, entry.status, entry.transition_id);
    notes.into_iter().flatten().fold(columns, |line, note| format!("{line}  {note}"))
}

fn projection_text(projection: &Projection, author: Option<&String>) -> Lines {
    let fields = [
        ("artifact", Some(&projection.artifact_id)),
        ("status", Some(&projection.status)),
        ("transition", Some(&projection.transition_id)),
        ("author", author),
        ("occurred", projection.occurred_at.as_ref()),
        ("version", Some(&projection.committed_version)),
        ("updated", Some(&projection.updated_at)),
    ];
    let refs = projection.produced_refs.iter().map(|produced| match produced {
        ProducedRef::Pending { target_repo, idempotency_key } => {
            format!("pending     {target_repo}  {idempotency_key}")
        }
        ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at } => {
            format!("resolved    {target_repo}  {idempotency_key}  #{number}  {url}  {created_at}")
        }
    });
    fields.into_iter().filter_map(|(name, value)| Some(format!("{name:<10}  {}", value?))).chain(refs).collect()
}

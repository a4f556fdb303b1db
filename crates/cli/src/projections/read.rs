//! `plimsoll get`, `cursor`, `history` and `list`.

use std::time::Duration;

use plimsoll_client::wire::http::v1::{HistoryEntry, ProducedRef, Projection, ProjectionSummary};
use plimsoll_client::{Client, CursorQuery, CursorState};
use serde_json::json;

use super::arguments::CursorArguments;
use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::{Lines, Printer};

pub(crate) async fn get(client: &Client, artifact_id: &str, printer: &mut Printer) -> Result<(), Failure> {
    let projection = client.projection(artifact_id).await.map_err(Failure::request(format!("read {artifact_id:?}")))?;
    printer.answer(&projection, || projection_text(&projection))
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
    artifact_id: &str,
    pages: &PageArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch = async |query: &_| {
        client
            .history(artifact_id, query)
            .await
            .map_err(Failure::request(format!("read the history of {artifact_id:?}")))
    };
    print_pages(pages, fetch, |page| (page.items, page.next), Layout::<_, 0>::Lines(history_line), printer).await
}

pub(crate) async fn list(
    client: &Client,
    status: Option<&str>,
    pages: &PageArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch = async |query: &_| client.list(status, query).await.map_err(Failure::request("list the artifacts"));
    print_pages(pages, fetch, |page| (page.items, page.next), Layout::<_, 0>::Lines(summary_line), printer).await
}

fn summary_line(summary: &ProjectionSummary) -> String {
    format!("{}  {:<16}  {}", summary.updated_at, summary.status, summary.artifact_id)
}

fn history_line(entry: &HistoryEntry) -> String {
    let refs = match entry.produced_refs.len() {
        0 => String::new(),
        1 => "  1 ref".to_owned(),
        count => format!("  {count} refs"),
    };
    format!("{}  {:<16}  {}{refs}", entry.stamp, entry.status, entry.transition_id)
}

fn projection_text(projection: &Projection) -> Lines {
    let fields = [
        ("artifact", &projection.artifact_id),
        ("status", &projection.status),
        ("transition", &projection.transition_id),
        ("version", &projection.committed_version),
        ("updated", &projection.updated_at),
    ];
    let refs = projection.produced_refs.iter().map(|produced| match produced {
        ProducedRef::Pending { target_repo, idempotency_key } => {
            format!("pending     {target_repo}  {idempotency_key}")
        }
        ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at } => {
            format!("resolved    {target_repo}  {idempotency_key}  #{number}  {url}  {created_at}")
        }
    });
    fields.into_iter().map(|(name, value)| format!("{name:<10}  {value}")).chain(refs).collect()
}

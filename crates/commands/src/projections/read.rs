//! `plimsoll get` and `cursor`.

use std::time::Duration;

use plimsoll_client::wire::http::v1::{LoggedWrite, ProducedRef, Projection, RefName, WriteSelection};
use plimsoll_client::{Client, CursorQuery, CursorState, HistoryQuery, PageQuery, UnixNanos, WriteOrder};
use serde_json::{Value, json};

use super::arguments::CursorArguments;
use super::times::exact_text;
use super::{conflicts, past, retired, staleness};
use crate::failure::Failure;
use crate::printer::table::to_the_second;
use crate::printer::{Format, Lines, Printer};

/// How far `get` looks for the author of the status: only callbacks precede that transition in the history.
const AUTHOR_ROWS: u32 = 16;

pub(crate) async fn get(
    client: &Client,
    artifact_id: &str,
    as_of: Option<UnixNanos>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let print = async |client: &Client, printer: &mut Printer| match as_of {
        Some(time) => print_past(client, artifact_id, time, printer).await,
        None => print_artifact(client, artifact_id, printer).await,
    };
    staleness::with_warning(client, printer, print).await
}

async fn print_past(
    client: &Client,
    artifact_id: &str,
    as_of: UnixNanos,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let time = exact_text(as_of);
    let projection = client.projection_as_of(artifact_id, &time).await;
    let projection = projection.map_err(|error| past::failure(artifact_id, &time, error))?;
    let (mut author, mut backdated) = (None, None);
    if printer.format() == Format::Text {
        author = logged_status(client, &projection).await.and_then(|write| write.author);
        backdated = backdated_line(client, artifact_id, as_of).await;
    }
    printer.answer(&projection, || {
        let mut lines = projection_text(&projection, author.as_ref(), Some(&time));
        lines.extend(backdated);
        lines
    })
}

/// The write that gave a past status, which may be far down in the history, or hidden by a deletion.
pub(super) async fn logged_status(client: &Client, projection: &Projection) -> Option<LoggedWrite> {
    let mut selection = WriteSelection::default();
    selection.artifact_id = Some(projection.artifact_id.clone());
    selection.transition_id = Some(projection.transition_id.clone());
    client.writes(&selection, WriteOrder::OldestFirst).next_page().await.ok()??.pop()
}

/// Tells of the writes that were posted after a time, and count for it because of their dates. Nobody could see them at that time.
async fn backdated_line(client: &Client, artifact_id: &str, as_of: UnixNanos) -> Option<String> {
    let mut selection = WriteSelection::default();
    selection.artifact_id = Some(artifact_id.to_owned());
    selection.since = Some(as_of.after(Duration::from_nanos(1)).to_text());
    let date = |write: &LoggedWrite| UnixNanos::from_rfc3339(write.occurred_at.as_ref()?);
    let counts =
        |write: &LoggedWrite| write.amendments.undone.is_none() && date(write).is_some_and(|date| date <= as_of);
    let mut log = client.writes(&selection, WriteOrder::OldestFirst);
    let (mut count, mut latest) = (0, None);
    while let Some(writes) = log.next_page().await.ok()? {
        count += writes.iter().filter(|write| counts(write)).count();
        latest = writes.into_iter().filter(counts).chain(latest).max_by_key(date);
    }
    let LoggedWrite { transition_id, accepted_at, author, .. } = latest?;
    let by = author.map(|author| format!(" by {author}")).unwrap_or_default();
    let others = if count > 1 { format!(", and {} more after that time", count - 1) } else { String::new() };
    Some(format!("backdated   {} was posted at {}{by}{others}", transition_id?, to_the_second(&accepted_at)))
}

async fn print_artifact(client: &Client, artifact_id: &str, printer: &mut Printer) -> Result<(), Failure> {
    let projection = match client.projection(artifact_id).await {
        Ok(projection) => projection,
        Err(error) => return Err(retired::failure(client, artifact_id, format!("read {artifact_id:?}"), error).await),
    };
    let author = if printer.format() == Format::Text { author(client, &projection).await } else { None };
    printer.answer(&projection, || projection_text(&projection, author.as_ref(), None))
}

/// The author of the status, if it can be read.
async fn author(client: &Client, projection: &Projection) -> Option<String> {
    let query = PageQuery { limit: Some(AUTHOR_ROWS), page: None };
    let history = client.history(&projection.artifact_id, &HistoryQuery::default(), &query).await.ok()?;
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

/// The version is always the present one, so the past is shown without it.
fn projection_text(projection: &Projection, author: Option<&String>, as_of: Option<&String>) -> Lines {
    let fields = [
        ("artifact", Some(&projection.artifact_id)),
        ("as of", as_of),
        ("title", projection.title.as_ref()),
        ("link", projection.url.as_ref()),
        ("status", Some(&projection.status)),
        ("transition", Some(&projection.transition_id)),
        ("author", author),
        ("since", Some(&projection.since)),
        ("version", as_of.is_none().then_some(&projection.committed_version)),
        ("updated", as_of.is_none().then_some(&projection.updated_at)),
    ];
    let fields = fields.into_iter().filter_map(|(name, value)| Some(format!("{name:<10}  {}", value?)));
    let attributes =
        projection.attributes.iter().map(|(name, value)| format!("attribute   {}", attribute_text(name, value)));
    let refs = projection.produced_refs.iter().map(|produced| ref_line(produced, &projection.removed_refs));
    let lost = projection.lost.iter().map(|decision| format!("lost        {}", conflicts::details(decision)));
    let advice = conflicts::settling_advice(&projection.artifact_id, &projection.status, &projection.lost);
    fields.chain(attributes).chain(refs).chain(lost).chain(advice).collect()
}

fn ref_line(produced: &ProducedRef, removed: &[RefName]) -> String {
    let line = match produced {
        ProducedRef::Pending { target_repo, idempotency_key } => {
            format!("pending     {target_repo}  {idempotency_key}")
        }
        ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at } => {
            format!("resolved    {target_repo}  {idempotency_key}  #{number}  {url}  {created_at}")
        }
    };
    if removed.contains(&RefName::from(produced)) { format!("{line}  (removed)") } else { line }
}

/// `owner=ann`, `labels=[api, search]`, or `owner removed` for `null`.
pub(super) fn attribute_text(name: &str, value: &Value) -> String {
    match value {
        Value::Null => format!("{name} removed"),
        Value::Array(_) => format!("{name}=[{}]", value_text(value)),
        _ => format!("{name}={}", value_text(value)),
    }
}

/// The value of an attribute without quotes or brackets.
pub(super) fn value_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => Vec::from_iter(items.iter().map(value_text)).join(", "),
        _ => value.to_string(),
    }
}

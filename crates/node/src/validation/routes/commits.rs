//! The commits of a queue: their verdicts, the nearest green one, and why one is not green.

use axum::extract::State;
use axum::response::Response;
use http::request::Parts;
use plimsoll_domain::ledger::validation::{CommitId, LinePosition, Queue};
use plimsoll_domain::whereabouts::CommitRef;
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;

use super::{PREFIX, PageParameters, QueueParameter, ReadHeaders, begin_read, segment, tagged};
use crate::app::App;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{Query, segment_text};
use crate::http::ledger::Reading;
use crate::http::page::{self, List};
use crate::http::problems::OfLedgerRead;
use crate::validation::queue_handle::QueueHandle;
use crate::validation::views;

const COMMIT_ON_BRANCH: &str = "commit on the branch";

/// List the commits of a queue
///
/// The newest 10,000 commits on the first-parent line of the branch, with their verdicts.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/commits",
    tag = "validation",
    params(QueueParameter, PageParameters, ReadHeaders),
    responses(
        (status = 200, description = "A page of the list, newest first.", body = v1::ValidationCommitPage),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn list_commits(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    let query = Query::parse(&head.uri, &["limit", "page"])?;
    let limit = page::limit(&query)?;
    let floor = reading.epochs()?.floor();
    let before = page::numbered(&query, List::Commits, |_| floor)?;
    let page = queue.read(|state| {
        let line = state.queue()?.and_then(|queue| queue.line);
        let (first, end) = line.map_or((0, 0), |line| (line.first.number(), line.last.next().number()));
        let mut items = Vec::new();
        for position in (first..end.min(before.unwrap_or(end))).rev().take(limit) {
            items.extend(views::commit(state, LinePosition::new(position))?);
        }
        let last = items.last().map(|last| last.position).filter(|last| *last > first);
        Ok(v1::ValidationCommitPage { items, next: last.map(|last| page::encode_numbered(List::Commits, last, floor)) })
    });
    tagged(&reading, &head, &page.await?)
}

/// Read a commit
///
/// For a commit that was merged into the branch, this is the merge commit.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/commits/{commit}",
    tag = "validation",
    params(
        QueueParameter,
        ("commit" = String, Path, description = "The id of a commit, 7 or more of its first digits, or a URI that ends in the id."),
        ReadHeaders,
    ),
    responses(
        (status = 200, description = "The commit.", body = v1::ValidationCommit),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn get_commit(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    Query::none(&head.uri)?;
    let commit = resolve(&reading, queue, "commit", &segment_text(segment(&head.uri, 2)).unwrap_or_default())?;
    let found = queue.read(|state| state.location(&commit)?.map_or(Ok(None), |at| views::commit(state, at.position)));
    tagged(&reading, &head, &found.await?.ok_or_else(|| reading.not_found(COMMIT_ON_BRANCH))?)
}

/// Find the earliest green commit that contains a commit
///
/// A commit contains itself, its ancestors on the first-parent line, and the commits that those have merged.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/green",
    tag = "validation",
    params(
        QueueParameter,
        ("contains" = String, Query, description = "The id of a commit, 7 or more of its first digits, or a URI that ends in the id."),
        ReadHeaders,
    ),
    responses(
        (status = 200, description = "The green commit, if there is one yet.", body = v1::NearestGreen),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn get_green(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    let query = Query::parse(&head.uri, &["contains"])?;
    let commit = resolve(&reading, queue, "contains", query.required("contains")?)?;
    let found =
        queue.read(|state| state.location(&commit)?.map(|at| views::first_green(queue, at.position)).transpose());
    let green = found.await?.ok_or_else(|| reading.not_found(COMMIT_ON_BRANCH))?;
    tagged(&reading, &head, &v1::NearestGreen { green: green.map(|green| views::green(&queue.settings.name, &green)) })
}

/// Explain why a commit is not green
///
/// Without `commit`, this explains the head of the branch.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/why",
    tag = "validation",
    params(
        QueueParameter,
        ("commit" = Option<String>, Query, description = "The id of a commit, 7 or more of its first digits, or a URI that ends in the id."),
        ReadHeaders,
    ),
    responses(
        (status = 200, description = "The explanation.", body = v1::ValidationWhy),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn get_why(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let (reading, queue) = begin_read(&app, &head).await?;
    let commit = match Query::parse(&head.uri, &["commit"])?.get("commit") {
        Some(text) => resolve(&reading, queue, "commit", text)?,
        None => head_of(queue.state().await?).map_err(|error| reading.aged(error))?,
    };
    let path = format!("{PREFIX}{}", segment(&head.uri, 0));
    tagged(&reading, &head, &queue.read(|state| views::why(queue, state, &commit, &path)).await?)
}

fn head_of(queue: Queue) -> Result<CommitId, ApiError> {
    let cause = queue.source_error.map(|error| format!(": {error}")).unwrap_or_default();
    queue
        .line
        .map(|line| line.head)
        .ok_or_else(|| ApiError::new(Kind::NotFound, format!("no head was ingested yet{cause}")))
}

/// The commit that a client names by its id, a URI, or its first digits.
fn resolve(reading: &Reading<'_>, queue: &QueueHandle, field: &str, text: &str) -> Result<CommitId, ApiError> {
    let rule = "must be a commit id, 7 or more of its first digits, or a URI that ends in /<commit id>";
    if let Ok(commit) = CommitId::parse(text) {
        return Ok(commit);
    }
    let named = CommitRef::parse(text).ok_or_else(|| invalid(field, rule))?;
    let digits = named.digits();
    if let Ok(commit) = CommitId::parse(digits) {
        return Ok(commit);
    }
    match &reading.ledger.ledger().commits_by_prefix(&reading.tenant, &queue.settings.name, digits, 2)?[..] {
        [] => Err(reading.not_found(COMMIT_ON_BRANCH)),
        [commit] => Ok(commit.clone()),
        [one, other, ..] => Err(invalid(field, format_args!("is ambiguous: it matches {one} and {other}"))),
    }
}

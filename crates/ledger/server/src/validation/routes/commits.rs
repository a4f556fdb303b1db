//! The commits of a queue: their verdicts, the nearest green one, and why one is not green.

use axum::response::Response;
use http::Uri;
use plimsoll_ledger_domain::validation::{CommitId, LinePosition, Queue};
use plimsoll_ledger_domain::whereabouts::CommitRef;
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{Query, any_text};
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;

use super::{ForProject, NamedQueue, QueuePath};
use crate::ledger::documented_problems::OfTaggedRead;
use crate::ledger::requests::Reading;
use crate::ledger::tagged_reads::TaggedReading;
use crate::validation::queue_handle::QueueHandle;
use crate::validation::state::Validation;
use crate::validation::views;

const COMMITS_LIST: List = List::with_letter(b'c');

const COMMIT_ON_BRANCH: &str = "commit on the branch";

/// List the commits of a queue
///
/// The newest 10,000 commits on the first-parent line of the branch, with their verdicts.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/commits",
    params(QueuePath, Paging, ForProject, TaggedReading),
    responses((status = 200, description = "A page of the list, newest first.", body = v1::ValidationCommitPage), OfTaggedRead),
)]
pub(super) async fn list_commits(
    reading: TaggedReading,
    named: NamedQueue,
    Query((paging, ForProject { project })): Query<(Paging, ForProject)>,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let limit = paging.limit();
    let floor = reading.epochs()?.floor();
    let before = paging.after_number(COMMITS_LIST, |_| floor)?;
    let page = queue.read_verdicts(project.as_ref(), |verdicts| {
        let line = verdicts.state.queue()?.and_then(|queue| queue.line);
        let (first, end) = line.map_or((0, 0), |line| (line.first.number(), line.last.next().number()));
        let mut items = Vec::new();
        for position in (first..end.min(before.unwrap_or(end))).rev().take(limit) {
            items.extend(views::commit(verdicts, LinePosition::new(position))?);
        }
        let last = items.last().map(|last| last.position).filter(|last| *last > first);
        Ok(v1::ValidationCommitPage { items, next: last.map(|last| page::encode_numbered(COMMITS_LIST, last, floor)) })
    });
    reading.tagged(&page.await?)
}

parameters! {
    pub(super) struct CommitPath in Path {
        /// The id of a commit, 7 or more of its first digits, a URI that ends in the id, or a tag.
        commit: String = any_text,
    }
}

/// Read a commit
///
/// For a commit that was merged into the branch, this is the merge commit.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/commits/{commit}",
    params(QueuePath, CommitPath, ForProject, TaggedReading),
    responses((status = 200, description = "The commit.", body = v1::ValidationCommit), OfTaggedRead),
)]
pub(super) async fn get_commit(
    reading: TaggedReading,
    named: NamedQueue,
    CommitPath { commit }: CommitPath,
    Query(ForProject { project }): Query<ForProject>,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let commit = resolve(&named.validation, &reading, queue, "commit", &commit).await?;
    let found = queue.read_verdicts(project.as_ref(), |verdicts| {
        verdicts.state.location(&commit)?.map_or(Ok(None), |at| views::commit(verdicts, at.position))
    });
    reading.tagged(&found.await?.ok_or_else(|| reading.not_found(COMMIT_ON_BRANCH))?)
}

parameters! {
    pub(super) struct Contains in Query {
        /// The id of a commit, 7 or more of its first digits, a URI that ends in the id, or a tag.
        contains: String = any_text,
    }
}

/// Find the earliest green commit that contains a commit
///
/// A commit contains itself, its ancestors on the first-parent line, and the commits that those have merged.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/green",
    params(QueuePath, Contains, ForProject, TaggedReading),
    responses((status = 200, description = "The green commit, if there is one yet.", body = v1::NearestGreen), OfTaggedRead),
)]
pub(super) async fn get_green(
    reading: TaggedReading,
    named: NamedQueue,
    Query((Contains { contains }, ForProject { project })): Query<(Contains, ForProject)>,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let commit = resolve(&named.validation, &reading, queue, "contains", &contains).await?;
    let found = queue.read_verdicts(project.as_ref(), |verdicts| views::nearest_green(verdicts, &commit));
    reading.tagged(&found.await?.ok_or_else(|| reading.not_found(COMMIT_ON_BRANCH))?)
}

parameters! {
    pub(super) struct Explained in Query {
        /// The id of a commit, 7 or more of its first digits, a URI that ends in the id, or a tag.
        commit: Option<String> = any_text,
    }
}

/// Explain why a commit is not green
///
/// Without `commit`, this explains the head of the branch.
#[utoipa::path(
    get,
    path = "/validation/queues/{queue}/why",
    params(QueuePath, Explained, ForProject, TaggedReading),
    responses((status = 200, description = "The explanation.", body = v1::ValidationWhy), OfTaggedRead),
)]
pub(super) async fn get_why(
    reading: TaggedReading,
    named: NamedQueue,
    Query((Explained { commit }, ForProject { project })): Query<(Explained, ForProject)>,
    uri: Uri,
) -> Result<Response, ApiError> {
    let queue = named.find(&reading.tenant)?;
    let commit = match commit.as_deref() {
        Some(text) => resolve(&named.validation, &reading, queue, "commit", text).await?,
        None => head_of(queue.state().await?).map_err(|error| reading.aged(error))?,
    };
    let queue_path = uri.path().strip_suffix("/why").unwrap_or_default();
    reading.tagged(&queue.read_verdicts(project.as_ref(), |verdicts| views::why(verdicts, &commit, queue_path)).await?)
}

fn head_of(queue: Queue) -> Result<CommitId, ApiError> {
    let cause = queue.source_error.map(|error| format!(": {error}")).unwrap_or_default();
    queue
        .line
        .map(|line| line.head)
        .ok_or_else(|| ApiError::new(Kind::NotFound, format!("no head was ingested yet{cause}")))
}

/// The commit that a client names by its id, a URI, its first digits, or a tag.
pub(super) async fn find_commit(
    validation: &Validation,
    queue: &QueueHandle,
    field: &str,
    text: &str,
) -> Result<Option<CommitId>, ApiError> {
    let tenant = &queue.settings.tenant;
    let Some(named) = CommitRef::parse(text) else {
        let rule = "must be a commit id, 7 or more of its first digits, a URI that ends in /<commit id>, or a tag of the repository";
        return validation.tags.fetch(queue, text).await?.ok_or_else(|| invalid(field, rule)).map(Some);
    };
    let digits = named.digits();
    match &queue.ledger.ledger().commits_by_prefix(tenant, &queue.settings.name, digits, 2)?[..] {
        [] => {}
        [commit] => return Ok(Some(commit.clone())),
        [one, other, ..] => return Err(invalid(field, format_args!("is ambiguous: it matches {one} and {other}"))),
    }
    Ok(validation.tags.find(queue, text, digits).await?.or_else(|| CommitId::parse(digits).ok()))
}

/// The same, with 404 for first digits that match no commit.
async fn resolve(
    validation: &Validation,
    reading: &Reading,
    queue: &QueueHandle,
    field: &str,
    text: &str,
) -> Result<CommitId, ApiError> {
    find_commit(validation, queue, field, text).await?.ok_or_else(|| reading.not_found(COMMIT_ON_BRANCH))
}

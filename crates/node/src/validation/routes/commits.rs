//! The commits of a queue: their verdicts, the nearest green one, and why one is not green.

use std::sync::Arc;

use axum::response::Response;
use http::Uri;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::validation::{CommitId, LinePosition, Queue};
use plimsoll_domain::whereabouts::{CommitRef, TagRef};
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::{ForProject, QueuePath, SOURCE_RETRY};
use crate::http::app::App;
use crate::http::documented_problems::OfTaggedRead;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{Query, any_text, parameters};
use crate::http::ledger::Reading;
use crate::http::page::{self, List, Paging};
use crate::http::tagged_reads::TaggedReading;
use crate::repositories::followed::{Followed, WAIT_MAX};
use crate::validation::queue_handle::QueueHandle;
use crate::validation::views;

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
    app: App,
    reading: TaggedReading,
    path: QueuePath,
    Query((paging, ForProject { project })): Query<(Paging, ForProject)>,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let limit = paging.limit();
    let floor = reading.epochs()?.floor();
    let before = paging.after_number(List::Commits, |_| floor)?;
    let page = queue.read_verdicts(project.as_ref(), |verdicts| {
        let line = verdicts.state.queue()?.and_then(|queue| queue.line);
        let (first, end) = line.map_or((0, 0), |line| (line.first.number(), line.last.next().number()));
        let mut items = Vec::new();
        for position in (first..end.min(before.unwrap_or(end))).rev().take(limit) {
            items.extend(views::commit(verdicts, LinePosition::new(position))?);
        }
        let last = items.last().map(|last| last.position).filter(|last| *last > first);
        Ok(v1::ValidationCommitPage { items, next: last.map(|last| page::encode_numbered(List::Commits, last, floor)) })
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
    app: App,
    reading: TaggedReading,
    path: QueuePath,
    CommitPath { commit }: CommitPath,
    Query(ForProject { project }): Query<ForProject>,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let commit = resolve(&app, &reading, queue, "commit", &commit).await?;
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
    app: App,
    reading: TaggedReading,
    path: QueuePath,
    Query((Contains { contains }, ForProject { project })): Query<(Contains, ForProject)>,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let commit = resolve(&app, &reading, queue, "contains", &contains).await?;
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
    app: App,
    reading: TaggedReading,
    path: QueuePath,
    Query((Explained { commit }, ForProject { project })): Query<(Explained, ForProject)>,
    uri: Uri,
) -> Result<Response, ApiError> {
    let queue = path.find(&app, &reading.tenant)?;
    let commit = match commit.as_deref() {
        Some(text) => resolve(&app, &reading, queue, "commit", text).await?,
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
    app: &App,
    queue: &QueueHandle,
    field: &str,
    text: &str,
) -> Result<Option<CommitId>, ApiError> {
    let tenant = &queue.settings.tenant;
    let has_queue =
        |followed: &&Arc<Followed>| followed.queues.iter().any(|own| own.settings.name == queue.settings.name);
    let followed = app.repositories.of(tenant).iter().find(has_queue);
    let tag = followed.and_then(|followed| tag_in(app, tenant, followed, text.trim()));
    let Some(named) = CommitRef::parse(text) else {
        let rule = "must be a commit id, 7 or more of its first digits, a URI that ends in /<commit id>, or a tag of the repository";
        let (followed, tag) = followed.zip(tag).ok_or_else(|| invalid(field, rule))?;
        return tagged(followed, &tag).await?.ok_or_else(|| invalid(field, rule)).map(Some);
    };
    let digits = named.digits();
    match &queue.ledger.ledger().commits_by_prefix(tenant, &queue.settings.name, digits, 2)?[..] {
        [] => {}
        [commit] => return Ok(Some(commit.clone())),
        [one, other, ..] => return Err(invalid(field, format_args!("is ambiguous: it matches {one} and {other}"))),
    }
    if let Some(followed) = followed {
        let history = followed.view(Instant::now()).await?.history;
        if let Some(commit) = tag.and_then(|tag| history.tagged(&tag)).or_else(|| history.annotated(digits)) {
            return Ok(Some(commit));
        }
    }
    Ok(CommitId::parse(digits).ok())
}

/// The same, with 404 for first digits that match no commit.
async fn resolve(
    app: &App,
    reading: &Reading,
    queue: &QueueHandle,
    field: &str,
    text: &str,
) -> Result<CommitId, ApiError> {
    find_commit(app, queue, field, text).await?.ok_or_else(|| reading.not_found(COMMIT_ON_BRANCH))
}

/// The name of the tag that a text would be in this repository.
fn tag_in(app: &App, tenant: &TenantId, followed: &Arc<Followed>, text: &str) -> Option<String> {
    let is_own = |named: &TagRef| match app.repositories.named(tenant, &named.repository) {
        Some(other) => Arc::ptr_eq(other, followed),
        None => followed.name.is_none() && named.repository.as_str().contains('/'),
    };
    let tag = TagRef::parse(text)
        .filter(is_own)
        .map_or_else(|| text.trim_start_matches("refs/tags/").to_owned(), |named| named.tag);
    (!tag.is_empty() && !tag.contains([':', ' '])).then_some(tag)
}

/// The commit of a tag, which may have been pushed a moment ago.
async fn tagged(followed: &Followed, tag: &str) -> Result<Option<CommitId>, ApiError> {
    let deadline = Instant::now() + WAIT_MAX;
    let mut commit = followed.view(deadline).await?.history.tagged(tag);
    if commit.is_some() || followed.upstream.is_none() {
        return Ok(commit);
    }
    followed.fetch_missing(deadline).await;
    // Read before the history, as the first reading may end in between.
    let is_reading = followed.status().state == v1::RepositoryState::Reading;
    commit = followed.view(deadline).await?.history.tagged(tag);
    if commit.is_none() && is_reading {
        let detail = "this node is still reading the repository, and does not know its tags yet";
        return Err(ApiError::new(Kind::NotReady, detail).retry_after(SOURCE_RETRY));
    }
    Ok(commit)
}

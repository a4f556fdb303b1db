//! Resolves the head of a branch, brings the queue's line up to it, and makes sure that it has a request.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::Actor;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::validation::{
    Action, Cause, CommitId, LINE_COMMITS_MAX, Label, LinePosition, LineUpdate, Request, through_merged_commits,
};
use plimsoll_ledger_domain::{CommandId, Refusal, Sequence};
use plimsoll_scm::ScmError;
use tokio::time::timeout;

use super::error::{QueueError, is_same_cause};
use super::queue_handle::{QueueHandle, own_actor};

/// How long a caller waits. GitHub gives up on a webhook after ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(8);

/// How often the branch is read while it, or the line, moves in between.
const TRIES_MAX: usize = 8;

/// Most pushes have fewer first-parent commits than this, so the whole line is seldom listed.
const PUSH_COMMITS_USUAL: usize = 64;

/// The size of the commits in one event: half of an entry of the log.
const UPDATE_BYTES_MAX: usize = 128 << 10;

/// A call to ingest the head.
pub(crate) struct Ingest {
    pub(crate) actor: Actor,
    pub(crate) id: CommandId,
    pub(crate) force_full: bool,
}

impl Ingest {
    /// An ordinary ingest that the node makes by itself.
    pub(crate) fn own(queue: &QueueHandle) -> Self {
        Self { actor: own_actor(), id: queue.ledger.draw_command_id(), force_full: false }
    }
}

/// Returns the request of the head.
pub(crate) async fn ingest(queue: &Arc<QueueHandle>, call: Ingest) -> Result<Request, QueueError> {
    ingest_detached(queue, call).await?.ok_or(QueueError::BuildsNothing)
}

/// Brings a queue of any kind up to its branch.
pub(crate) async fn refresh(queue: &Arc<QueueHandle>) -> Result<(), QueueError> {
    ingest_detached(queue, Ingest::own(queue)).await.map(drop)
}

/// The request of the head; `None` if the queue builds nothing.
type Ingested = Result<Option<Request>, QueueError>;

/// The ingest continues without its caller: the first fetch of a large repository takes longer than any client waits.
async fn ingest_detached(queue: &Arc<QueueHandle>, call: Ingest) -> Ingested {
    let queue = Arc::clone(queue);
    let ingesting = async move {
        let permit = Arc::clone(&queue.pending_ingests).acquire_owned().await;
        let task = tokio::spawn(async move {
            let _permit = permit;
            tokio::select! {
                biased;
                () = queue.stopped() => None,
                request = ingest_and_report(&queue, &call) => Some(request),
            }
        });
        task.await.inspect_err(|error| tracing::error!(%error, "the task of an ingest has failed")).ok().flatten()
    };
    timeout(WAIT_MAX, ingesting).await.ok().flatten().unwrap_or(Err(QueueError::StillFetching))
}

/// An ingest of the poller, which waits as long as it takes.
pub(super) async fn ingest_without_timeout(queue: &QueueHandle) -> Ingested {
    let _guard = queue.ingesting.lock().await;
    with_retries(queue, &Ingest::own(queue)).await
}

async fn ingest_and_report(queue: &QueueHandle, call: &Ingest) -> Ingested {
    let _guard = queue.ingesting.lock().await;
    let ingested = with_retries(queue, call).await;
    // The caller may be gone, and no poller would find the error.
    if queue.settings.poll.is_none() {
        report_source(queue, ingested.as_ref().err()).await;
    }
    ingested
}

/// Records in the ledger why the branch cannot be read, or that it can, so that every node shows it. Other errors are logged.
pub(super) async fn report_source(queue: &QueueHandle, error: Option<&QueueError>) {
    let warn =
        |error: &QueueError| tracing::warn!(queue = %queue.settings.name, %error, "cannot ingest the head of a branch");
    let cause = match error {
        None | Some(QueueError::Submit(SubmitError::Refused(_))) => None,
        Some(error @ (QueueError::Source(_) | QueueError::BranchNotFound(_))) => Some(Label::new(&error.to_string())),
        Some(error) => return warn(error),
    };
    if let Err(error) = record_source_error(queue, cause).await {
        warn(&error);
    }
}

async fn record_source_error(queue: &QueueHandle, error: Option<Label>) -> Result<(), QueueError> {
    if is_same_cause(error.as_ref(), queue.state().await?.source_error.as_ref()) {
        return Ok(());
    }
    match &error {
        Some(error) => tracing::warn!(queue = %queue.settings.name, %error, "cannot read the branch of a queue"),
        None => tracing::info!(queue = %queue.settings.name, "the branch of a queue can be read again"),
    }
    queue.create().await?;
    queue.submit(&own_actor(), Action::ReportSource(error)).await?;
    Ok(())
}

async fn with_retries(queue: &QueueHandle, call: &Ingest) -> Ingested {
    queue.create().await?;
    for _ in 1..TRIES_MAX {
        match try_once(queue, call).await {
            Err(
                QueueError::Submit(SubmitError::Refused(Refusal::HeadMoved))
                | QueueError::Source(ScmError::CommitNotFound(_)),
            ) => {}
            outcome => return outcome,
        }
    }
    try_once(queue, call).await
}

async fn try_once(queue: &QueueHandle, call: &Ingest) -> Ingested {
    // The line is read before the branch, so the head is at least as new as the line that it replaces.
    let line = queue.state().await?.line;
    let branch = queue.settings.branch_ref();
    let head = queue.source.refs(&[&branch]).await?.remove(&branch);
    let head = head.ok_or_else(|| QueueError::BranchNotFound(queue.settings.branch.clone()))?;
    if line.as_ref().is_none_or(|line| line.head != head) {
        let (keep, new) = fork_point(queue, &head).await?;
        let commits = queue.source.describe(&new).await?.into_iter().rev().collect();
        let update = LineUpdate { keep, commits };
        let update = queue.read(|state| through_merged_commits(state, &update)).await?.unwrap_or(update);
        let mut expected: Option<Sequence> = line.map(|line| line.changed_by);
        for update in in_parts(update) {
            expected = Some(queue.submit(&call.actor, Action::UpdateLine { expected, update }).await?);
        }
    }
    if queue.settings.is_external {
        return Ok(None);
    }
    let command = queue.command(Action::Ingest { head, force_full: call.force_full });
    let by = queue.submit_as(&call.actor, call.id.clone(), command).await?;
    let Cause::Ingested(number) = queue.event(by)?.cause else { return Err(Refusal::KeyReused.into()) };
    Ok(Some(queue.read(|state| state.known_request(number)).await?))
}

/// The newest first-parent ancestor of `head` that the line has, and the commits after it, newest first.
async fn fork_point(queue: &QueueHandle, head: &CommitId) -> Result<(Option<LinePosition>, Vec<CommitId>), QueueError> {
    let mut commits = Vec::new();
    for limit in [PUSH_COMMITS_USUAL, LINE_COMMITS_MAX] {
        commits = queue.source.first_parents(&queue.settings.branch_ref(), head, limit).await?;
        for (newer, commit) in commits.iter().enumerate() {
            if let Some(position) = queue.read(|state| state.position(commit)).await? {
                return Ok((Some(position), commits[..newer].to_vec()));
            }
            tokio::task::consume_budget().await;
        }
        if commits.len() < limit {
            break;
        }
    }
    Ok((None, commits))
}

/// Splits an update so that each part fits into an event.
fn in_parts(LineUpdate { keep, commits }: LineUpdate) -> Vec<LineUpdate> {
    let mut parts = Vec::new();
    let mut part = LineUpdate { keep, commits: Vec::new() };
    let mut bytes = 0;
    for commit in commits {
        if bytes + commit.event_bytes() > UPDATE_BYTES_MAX {
            let keep = Some(LinePosition::new(part.keep.unwrap_or_default().number() + part.commits.len() as u64));
            parts.push(mem::replace(&mut part, LineUpdate { keep, commits: Vec::new() }));
            bytes = 0;
        }
        bytes += commit.event_bytes();
        part.commits.push(commit);
    }
    parts.push(part);
    parts
}

//! Reads what is left of a retired artifact, and puts it into words.

use std::time::Duration;

use plimsoll_client::wire::http::v1::{LoggedWrite, Projection, Retirement, WriteSelection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, HistoryQuery, PageQuery, UnixNanos, WriteOrder};

use crate::failure::Failure;
use crate::printer::table::to_the_second;
use crate::printer::{shell_argument, shell_option};

/// The most that a node puts on a page.
pub(super) const PAGE_ITEMS: u32 = 1_000;

/// What a node knows of a deleted artifact.
pub(super) enum State {
    Known(Box<Life>),
    /// All its statuses are undone.
    Undone(Retirement),
    /// The node cannot know what the deletion has hidden.
    Purged(Retirement),
}

/// What an artifact was until it was deleted.
pub(super) struct Life {
    pub(super) last: Projection,
    /// The latest deletion.
    pub(super) retirement: Retirement,
    /// The other deletions since its last status, the latest first. Two regions can each delete an artifact.
    pub(super) earlier: Vec<Retirement>,
}

impl State {
    /// `None` if the artifact is not deleted.
    pub(super) async fn read(client: &Client, artifact_id: &str) -> Result<Option<Self>, Error> {
        let Some(retirement) = applying_deletion(client, artifact_id).await? else { return Ok(None) };
        let mut deletions = deletions_before(client, &retirement).await?;
        let mut earlier = Vec::new();
        loop {
            let deleted_at = UnixNanos::from_rfc3339(&earlier.last().unwrap_or(&retirement).retired_at);
            let just_before = deleted_at.unwrap_or_default().before(Duration::from_nanos(1));
            match client.projection_as_of(artifact_id, &just_before.to_text()).await {
                Ok(last) => return Ok(Some(Self::Known(Box::new(Life { last, retirement, earlier })))),
                Err(error) if error.kind() == Some(Kind::PastUnknown) => return Ok(Some(Self::Purged(retirement))),
                Err(error) if error.kind() != Some(Kind::NotProjected) => return Err(error),
                Err(_) => match deletions.pop() {
                    Some(deletion) => earlier.push(deletion),
                    None => return Ok(Some(Self::Undone(retirement))),
                },
            }
        }
    }
}

async fn applying_deletion(client: &Client, artifact_id: &str) -> Result<Option<Retirement>, Error> {
    let retired = HistoryQuery { retired: true, ..HistoryQuery::default() };
    Ok(client.history(artifact_id, &retired, &PageQuery { limit: Some(1), page: None }).await?.retirement)
}

/// The earlier deletions of the same artifact that are not undone, the latest last.
async fn deletions_before(client: &Client, latest: &Retirement) -> Result<Vec<Retirement>, Error> {
    let mut selection = WriteSelection::default();
    selection.artifact_id = Some(latest.artifact_id.clone());
    selection.deletions = true;
    let mut log = client.writes(&selection, WriteOrder::OldestFirst);
    let mut deletions = Vec::new();
    while let Some(writes) = log.next_page().await? {
        for LoggedWrite { artifact_id, accepted_at, stamp, author, amendments, .. } in writes {
            if amendments.undone.is_none() && stamp < latest.stamp {
                deletions.push(Retirement {
                    artifact_id,
                    retired_at: accepted_at,
                    stamp,
                    author,
                    revived: false,
                    purged: false,
                });
            }
        }
    }
    deletions.sort_by(|one, other| one.stamp.cmp(&other.stamp));
    Ok(deletions)
}

/// The failure of a read. If the artifact was not found because it is retired or undone, its hint says so.
pub(super) async fn failure(client: &Client, artifact_id: &str, tried: String, error: Error) -> Failure {
    let hint = if error.kind() == Some(Kind::NotProjected) { why_absent(client, artifact_id).await } else { None };
    Failure::Request { tried, error: Box::new(error), hint: hint.map(Into::into) }
}

async fn why_absent(client: &Client, artifact_id: &str) -> Option<String> {
    let deletion = applying_deletion(client, artifact_id).await.ok().flatten().as_ref().map(when_and_who);
    match (deletion, is_undone(client, artifact_id).await) {
        (Some(deletion), true) => Some(format!(
            "It was deleted {deletion}, and its later statuses were undone. See: plimsoll artifacts log {}",
            shell_option("artifact", artifact_id)
        )),
        (Some(deletion), false) => {
            Some(format!("It was deleted {deletion}. See: {}", command_for("artifacts explain", artifact_id)))
        }
        (None, true) => Some(format!("Its statuses were undone. {}", redo_advice(artifact_id))),
        (None, false) => None,
    }
}

/// Whether an artifact that looks deleted has undone transitions.
async fn is_undone(client: &Client, artifact_id: &str) -> bool {
    let page = client
        .history(artifact_id, &HistoryQuery { undone: true, ..HistoryQuery::default() }, &PageQuery::default())
        .await;
    page.is_ok_and(|page| page.items.iter().any(|entry| entry.amendments.undone.is_some()))
}

pub(super) fn redo_advice(artifact_id: &str) -> String {
    format!("To bring them back, run: plimsoll artifacts redo {}", shell_option("artifact", artifact_id))
}

/// `at 2026-12-24T18:30:00Z by ci`.
pub(super) fn when_and_who(retirement: &Retirement) -> String {
    let by = retirement.author.as_ref().map(|author| format!(" by {author}")).unwrap_or_default();
    format!("at {}{by}", to_the_second(&retirement.retired_at))
}

/// A command about an artifact, to copy into a shell.
pub(super) fn command_for(command: &str, artifact_id: &str) -> String {
    format!("plimsoll {command} {}", shell_argument(artifact_id))
}

//! Reads what is left of a retired artifact, and puts it into words.

use std::time::Duration;

use plimsoll_client::wire::http::v1::{LoggedWrite, Projection, Retirement, WriteSelection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, HistoryQuery, PageQuery, UnixNanos, WriteOrder};

use super::conflicts::{lost_to_deletion, names};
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
        if retirement.purged {
            return Ok(Some(Self::Purged(retirement)));
        }
        let mut deletions = deletions_before(client, &retirement).await?;
        let mut earlier = Vec::new();
        loop {
            let deleted_at = UnixNanos::from_rfc3339(&earlier.last().unwrap_or(&retirement).retired_at);
            let just_before = deleted_at.unwrap_or_default().before(Duration::from_nanos(1));
            match client.projection_as_of(artifact_id, &just_before.to_text()).await {
                Ok(last) => return Ok(Some(Self::Known(Box::new(Life { last, retirement, earlier })))),
                Err(error) if error.kind() == Some(Kind::PastUnknown) => {
                    // If only an earlier life is purged, the statuses since then are undone.
                    return Ok(Some(if earlier.is_empty() {
                        Self::Purged(retirement)
                    } else {
                        Self::Undone(retirement)
                    }));
                }
                Err(error) if error.kind() != Some(Kind::NotProjected) => return Err(error),
                Err(_) => match deletions.pop() {
                    Some(deletion) => earlier.push(deletion),
                    None => return Ok(Some(Self::Undone(retirement))),
                },
            }
        }
    }
}

pub(super) async fn is_deleted(client: &Client, artifact_id: &str) -> bool {
    applying_deletion(client, artifact_id).await.is_ok_and(|deletion| deletion.is_some())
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
    let Some(deletion) = deletion else {
        return redo_advice(client, artifact_id).await.map(|advice| format!("Its statuses were undone. {advice}"));
    };
    let lost = lost_to_deletion(client, artifact_id).await.unwrap_or_default();
    Some(if !lost.is_empty() {
        format!(
            "It was deleted {deletion}, without knowledge of a decision that is now lost: {}. To bring it back, run: {}",
            names(&lost),
            command_for("artifacts undelete", artifact_id)
        )
    } else if latest_undone(client, artifact_id, HistoryQuery::default()).await.is_some() {
        format!(
            "It was deleted {deletion}, and its later statuses were undone. See: plimsoll artifacts log {}",
            shell_option("artifact", artifact_id)
        )
    } else {
        format!("It was deleted {deletion}. See: {}", command_for("artifacts explain", artifact_id))
    })
}

/// The id of the latest undone status after the artifact's deletion, or with `retired` before it.
async fn latest_undone(client: &Client, artifact_id: &str, query: HistoryQuery) -> Option<String> {
    let query = HistoryQuery { undone: true, ..query };
    let page = client.history(artifact_id, &query, &PageQuery { limit: Some(PAGE_ITEMS), page: None }).await.ok()?;
    let undone = page.items.into_iter().find(|entry| entry.amendments.undone.is_some() && !entry.callback)?;
    Some(undone.transition_id)
}

/// How to bring back an artifact whose statuses are all undone. A redo of the whole artifact would also redo its deletions.
pub(super) async fn redo_advice(client: &Client, artifact_id: &str) -> Option<String> {
    let command = if let Some(id) = latest_undone(client, artifact_id, HistoryQuery::default()).await {
        redo_command(artifact_id, &id)
    } else {
        let id = latest_undone(client, artifact_id, HistoryQuery { retired: true, ..HistoryQuery::default() }).await?;
        format!("{} && {}", redo_command(artifact_id, &id), command_for("artifacts undelete", artifact_id))
    };
    Some(format!("To bring back the latest one, run: {command}"))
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

pub(super) fn redo_command(artifact_id: &str, transition_id: &str) -> String {
    format!(
        "plimsoll artifacts redo {} {}",
        shell_option("artifact", artifact_id),
        shell_option("transition", transition_id)
    )
}

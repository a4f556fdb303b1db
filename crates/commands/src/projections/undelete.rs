//! `plimsoll artifacts undelete`: undoes the deletions that hide an artifact.
//!
//! Unlike `undo --deletions`, it leaves an artifact alone that a later post has brought back. The node decides which deletions count.

use std::collections::BTreeSet;

use futures_util::{StreamExt as _, stream};
use plimsoll_client::wire::http::v1::{Retirement, UndeleteOutcome, UndeleteRequest, Undeleted, UndoRequest};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Repair, UnixNanos};
use serde_json::{Value, json};

use super::arguments::UndeleteArguments;
use super::repair_access::{catch_up, restorable};
use super::retired::{PAGE_ITEMS, command_for, redo_advice, when_and_who};
use super::staleness;
use super::times::exact_text;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::pagination::all_items;
use crate::printer::{Printer, counted, shell_option};

/// Enough for the node to sync several undos together.
const ARTIFACTS_AT_ONCE: usize = 16;

pub(crate) async fn undelete(
    client: &Client,
    arguments: &UndeleteArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let deletions = look_for_deletions(client, arguments).await?;
    let targets = match arguments.since {
        Some(since) => retired_since(client, since, arguments.author.as_deref()).await?,
        None => arguments.artifact_ids.iter().cloned().collect(),
    };
    let outcomes =
        stream::iter(&targets).map(async |artifact_id| (artifact_id, restore(client, artifact_id, arguments).await));
    let mut outcomes = outcomes.buffered(ARTIFACTS_AT_ONCE);
    let (mut all, mut restored, mut exit) = (0_usize, 0_usize, Exit::Done);
    let mut come_back = 0;
    while let Some((artifact_id, outcome)) = outcomes.next().await {
        let outcome = outcome.or_else(Outcome::of_failure).inspect_err(|_| {
            printer.remark("plimsoll: stopped; the same command continues.");
        })?;
        if matches!(outcome, Outcome::NotRetired | Outcome::CameBack(_)) && arguments.since.is_some() {
            come_back += u64::from(matches!(outcome, Outcome::CameBack(_)));
            continue;
        }
        all += 1;
        restored += usize::from(matches!(outcome, Outcome::Restored(_) | Outcome::WouldRestore(_)));
        if exit == Exit::Done {
            exit = outcome.exit();
        }
        // The reader of the output may leave, as `head` does. The other artifacts are still to be restored.
        match printer.answer(&outcome.value(artifact_id), || outcome.text(artifact_id)).and_then(|()| printer.flush()) {
            Err(Failure::ClosedPipe) => {}
            printed => printed?,
        }
    }
    match (all, arguments.dry_run) {
        (0, _) => printer.remark("No artifact that is still deleted matches."),
        (1, _) => {}
        (all, true) => printer.remark(format!("{restored} of {all} artifacts would be restored.")),
        (all, false) => printer.remark(format!("{restored} of {all} artifacts were restored.")),
    }
    if let Some(since) = arguments.since.filter(|_| come_back > 0) {
        let shared = if arguments.shared_author { " --shared-author" } else { "" };
        let author = arguments.author.as_ref().map(|author| format!(" {}{shared}", shell_option("author", author)));
        let author = author.unwrap_or_default();
        let command = format!("plimsoll artifacts undo --deletions --since {}{author}", exact_text(since));
        printer.remark_or(&json!({"came_back": come_back, "command": command}), || {
            let artifacts = counted(come_back, "artifact");
            format!(
                "Left {artifacts} alone that came back by a later post. To get back the earlier values, run: {command}"
            )
        });
    }
    check_current(client, deletions.as_ref(), printer).await?;
    if arguments.since.is_some() && deletions.is_some_and(|deletions| deletions.none_selected) {
        let detail =
            "no deletion matches the options. Check them against `plimsoll artifacts log --deletions`".to_owned();
        return Err(Failure::Missing { detail });
    }
    match exit {
        Exit::Done => Ok(()),
        _ if restored > 0 && !arguments.dry_run => Err(Failure::Lines(Exit::Incomplete)),
        _ => Err(Failure::Lines(exit)),
    }
}

/// A dry run of an undo, before which the node fetches the writes of the other members. With `--since`, it also checks the options.
///
/// `None` if the token cannot undo. It may still be able to undelete.
async fn look_for_deletions(client: &Client, arguments: &UndeleteArguments) -> Result<Option<Repair>, Failure> {
    let looked = match arguments.since {
        None => catch_up(client, None).await,
        Some(since) => {
            let mut request = UndoRequest::default();
            request.selection.since = Some(since.to_text());
            request.selection.author.clone_from(&arguments.author);
            request.selection.shared_author = arguments.shared_author;
            request.selection.deletions = true;
            request.dry_run = true;
            client.undo(&request).await
        }
    };
    match looked {
        Err(error) if error.kind() == Some(Kind::Forbidden) => Ok(None),
        looked => looked.map(Some).map_err(Failure::request("look for deletions")),
    }
}

/// Another region may have deleted any of the artifacts, even one that is restored here.
async fn check_current(client: &Client, deletions: Option<&Repair>, printer: &mut Printer) -> Result<(), Failure> {
    let Some(deletions) = deletions else {
        return staleness::fail_if_stale(
            client.freshness().await.unwrap_or_default(),
            "a deletion may be missing",
            printer,
        );
    };
    if deletions.current {
        return Ok(());
    }
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)?;
    let members = staleness::regions(&deletions.regions_missing).unwrap_or_else(|| "other members".to_owned());
    Err(Failure::Passing {
        detail: format!("the node may lack deletions from {members}. Repeat the command once it has them"),
    })
}

async fn retired_since(client: &Client, since: UnixNanos, author: Option<&str>) -> Result<BTreeSet<String>, Failure> {
    let since = since.to_text();
    let fetch =
        async |query: &_| client.retirements(Some(&since), author, query).await.map(|page| (page.items, page.next));
    let retirements = all_items(Some(PAGE_ITEMS), fetch).await;
    let retirements = retirements.map_err(Failure::request("list the deleted artifacts"))?;
    let within = restorable(&client.rights().await.map_err(Failure::request("list the deleted artifacts"))?);
    Ok(retirements.into_iter().map(|retirement| retirement.artifact_id).filter(|id| within.covers(id)).collect())
}

async fn restore(client: &Client, artifact_id: &str, arguments: &UndeleteArguments) -> Result<Outcome, Failure> {
    let mut request = UndeleteRequest::default();
    request.since = arguments.since.map(UnixNanos::to_text);
    request.author.clone_from(&arguments.author);
    request.dry_run = arguments.dry_run;
    let answer = match client.undelete(artifact_id, &request).await {
        Err(error) if error.kind() == Some(Kind::NotProjected) => return Ok(Outcome::Unknown),
        answer => answer.map_err(Failure::request(format!("restore {artifact_id:?}")))?,
    };
    Ok(match (answer.outcome(), answer.retirement.clone()) {
        (UndeleteOutcome::Restored, _) if arguments.dry_run => Outcome::WouldRestore(answer),
        (UndeleteOutcome::Restored, _) => Outcome::Restored(answer),
        (UndeleteOutcome::NotRetired, Some(retirement)) if !retirement.purged => Outcome::CameBack(retirement),
        (UndeleteOutcome::NotRetired, _) => Outcome::NotRetired,
        (UndeleteOutcome::Undone, _) => Outcome::Undone(redo_advice(client, artifact_id).await.unwrap_or_default()),
        (UndeleteOutcome::Purged, Some(retirement)) => Outcome::Purged(retirement),
        (UndeleteOutcome::NotSelected, Some(retirement)) => Outcome::NotSelected(retirement),
        _ => {
            Outcome::Rejected(Failure::Refused { detail: format!("cannot restore {artifact_id}: {}", answer.outcome) })
        }
    })
}

/// The command that undoes this deletion, and none before it.
fn undo_command(Retirement { artifact_id, retired_at, .. }: &Retirement) -> String {
    let since = UnixNanos::from_rfc3339(retired_at).map_or_else(|| retired_at.clone(), exact_text);
    format!("plimsoll artifacts undo {} --deletions --since {since}", shell_option("artifact", artifact_id))
}

/// What became of one artifact.
enum Outcome {
    Restored(Undeleted),
    WouldRestore(Undeleted),
    /// It never was, or it is restored already, or it has come back and its earlier values are purged.
    NotRetired,
    /// Another post has brought it back, without the values that this retirement hides.
    CameBack(Retirement),
    /// All its statuses are undone, so undoing its deletion, if it has one, would not bring it back. It has the advice for that.
    Undone(String),
    Unknown,
    Purged(Retirement),
    /// This deletion hides it too, and `--since` or `--author` leaves it out.
    NotSelected(Retirement),
    /// The node has rejected a request about this artifact.
    Rejected(Failure),
}

impl Outcome {
    /// A failure that the other artifacts would meet too ends the command.
    fn of_failure(failure: Failure) -> Result<Self, Failure> {
        if matches!(failure.exit(), Exit::Conflict | Exit::Refused) {
            Ok(Self::Rejected(failure))
        } else {
            Err(failure)
        }
    }

    fn exit(&self) -> Exit {
        match self {
            Self::Restored(_) | Self::WouldRestore(_) | Self::NotRetired | Self::CameBack(_) => Exit::Done,
            Self::Unknown | Self::Undone(_) | Self::Purged(_) => Exit::Refused,
            Self::NotSelected(_) => Exit::Conflict,
            Self::Rejected(failure) => failure.exit(),
        }
    }

    fn value(&self, artifact_id: &str) -> Value {
        let of_life =
            |life: &Undeleted| json!({"status": life.status, "refs": life.refs, "retirement": life.retirement});
        let (name, mut value) = match self {
            Self::Restored(life) => ("restored", of_life(life)),
            Self::WouldRestore(life) => ("would_restore", of_life(life)),
            Self::NotRetired => ("not_retired", json!({})),
            Self::CameBack(retirement) => {
                ("not_retired", json!({"retirement": retirement, "command": undo_command(retirement)}))
            }
            Self::Undone(_) => ("undone", json!({"detail": self.text(artifact_id)})),
            Self::Unknown => ("unknown", json!({})),
            Self::Purged(retirement) => ("purged", json!({"retirement": retirement})),
            Self::NotSelected(retirement) => ("retired_again", json!({"retirement": retirement})),
            Self::Rejected(failure) => ("rejected", json!({"problem": failure.document()})),
        };
        value["artifact_id"] = artifact_id.into();
        value["outcome"] = name.into();
        value
    }

    fn text(&self, artifact_id: &str) -> String {
        let of_life = |Undeleted { status, refs, retirement, .. }: &Undeleted| {
            // The token may not be allowed to read the artifact.
            let Some(status) = status else { return artifact_id.to_owned() };
            let refs = counted(refs.unwrap_or(0), "ref");
            let retired = retirement.as_ref().map(when_and_who).unwrap_or_default();
            format!("{artifact_id}: {status}, with {refs} (deleted {retired})")
        };
        let cannot = |why: &str| format!("cannot restore {artifact_id}: {why}");
        match self {
            Self::Restored(life) => format!("restored {}", of_life(life)),
            Self::WouldRestore(life) => format!("would restore {}", of_life(life)),
            Self::NotRetired => format!("left {artifact_id} alone: it is not deleted"),
            Self::CameBack(retirement) => format!(
                "left {artifact_id} alone: it was deleted {}, and a later post has brought it back. To get back its earlier values, run: {}",
                when_and_who(retirement),
                undo_command(retirement)
            ),
            Self::Undone(advice) => cannot(&format!("its statuses were undone. {advice}")),
            Self::Unknown => cannot("this node has no such artifact, deleted or not"),
            Self::Purged(retirement) => cannot(&format!(
                "it was deleted {}, and its transitions are purged, so its last state is unknown. Give it a status again with `plimsoll set`, or take it from a backup",
                when_and_who(retirement)
            )),
            Self::NotSelected(retirement) => cannot(&format!(
                "it was also deleted {}, which the options do not select. To undo that too, run: {}",
                when_and_who(retirement),
                command_for("artifacts undelete", artifact_id)
            )),
            Self::Rejected(failure) => failure.summary(),
        }
    }
}

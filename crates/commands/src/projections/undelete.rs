//! `plimsoll artifacts undelete`.
//!
//! Unlike `undo`, it leaves the retirement in place. The artifact comes back by new transitions, which say again what the retirement
//! hides: see [`plan`]. The first is posted only if the artifact is still absent, so an artifact that came back by itself is left alone.

mod plan;

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, stream};
use plimsoll_client::wire::http::v1::{NewTransition, Retirement};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, CursorQuery, Error, PostOptions, Posted, Precondition, UnixNanos};
use serde_json::{Value, json};

use self::plan::Plan;
use super::arguments::UndeleteArguments;
use super::retired::{Life, PAGE_ITEMS, State, count_refs, is_undone, redo_advice, when_and_who};
use super::staleness;
use super::times::exact_text;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::pagination::all_items;
use crate::printer::{Printer, counted, shell_option};

/// Enough for the node to sync several posts together.
const ARTIFACTS_AT_ONCE: usize = 16;

/// The artifacts to restore. Those that `--since` has chosen have the stamp of the retirement that was listed.
type Targets = BTreeMap<String, Option<String>>;

pub(crate) async fn undelete(
    client: &Client,
    arguments: &UndeleteArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let undelete = Undelete { client, arguments };
    let targets = match arguments.since {
        Some(since) => undelete.retired_since(since).await?,
        None => arguments.artifact_ids.iter().map(|artifact_id| (artifact_id.clone(), None)).collect(),
    };
    let outcomes = stream::iter(&targets)
        .map(async |(artifact_id, listed)| (artifact_id, undelete.one(artifact_id, listed.as_deref()).await));
    let mut outcomes = outcomes.buffered(ARTIFACTS_AT_ONCE);
    let (mut all, mut restored, mut exit) = (0_usize, 0_usize, Exit::Done);
    let mut come_back = 0;
    let mut may_miss_deletions = arguments.since.is_some();
    while let Some((artifact_id, outcome)) = outcomes.next().await {
        let outcome = outcome.or_else(Outcome::of_failure).inspect_err(|_| {
            printer.remark("plimsoll: stopped; the same command continues.");
        })?;
        if matches!(outcome, Outcome::NotRetired | Outcome::CameBack(_)) && arguments.since.is_some() {
            come_back += u64::from(matches!(outcome, Outcome::CameBack(_)));
            continue;
        }
        all += 1;
        may_miss_deletions |= matches!(outcome, Outcome::NotRetired);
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
        let author =
            arguments.author.as_ref().map(|author| format!(" {}", shell_option("author", author))).unwrap_or_default();
        let command = format!("plimsoll artifacts undo --deletions --since {}{author}", exact_text(since));
        printer.remark_or(&json!({"came_back": come_back, "command": command}), || {
            let artifacts = counted(come_back, "artifact");
            format!(
                "Left {artifacts} alone that came back by a later post. To get back the earlier values, run: {command}"
            )
        });
    }
    if exit != Exit::Done {
        return Err(Failure::Lines(exit));
    }
    let freshness = if may_miss_deletions { client.freshness().await.unwrap_or_default() } else { None };
    staleness::fail_if_stale(freshness, "deletions may have been missed", printer)
}

struct Undelete<'a> {
    client: &'a Client,
    arguments: &'a UndeleteArguments,
}

impl Undelete<'_> {
    async fn retired_since(&self, since: UnixNanos) -> Result<Targets, Failure> {
        let (since, author) = (since.to_text(), self.arguments.author.as_deref());
        let fetch = async |query: &_| {
            self.client.retirements(Some(&since), author, query).await.map(|page| (page.items, page.next))
        };
        let retirements = all_items(Some(PAGE_ITEMS), fetch).await;
        let retirements = retirements.map_err(Failure::request("list the deleted artifacts"))?;
        Ok(retirements.into_iter().map(|retirement| (retirement.artifact_id, Some(retirement.stamp))).collect())
    }

    async fn one(&self, artifact_id: &str, listed: Option<&str>) -> Result<Outcome, Failure> {
        let life = match State::read(self.client, artifact_id).await? {
            State::Unknown if is_undone(self.client, artifact_id).await => return Ok(Outcome::Undone),
            State::Unknown => return Ok(Outcome::Unknown),
            State::NeverRetired | State::Purged(Retirement { revived: true, .. }) => return Ok(Outcome::NotRetired),
            State::Purged(retirement) => return Ok(Outcome::Purged(retirement)),
            State::Retired(life) => *life,
        };
        if life.retirement.revived {
            match self.earlier_run(&life).await? {
                EarlierRun::None => return Ok(Outcome::CameBack(life.retirement)),
                EarlierRun::Finished => return Ok(Outcome::NotRetired),
                EarlierRun::Interrupted => {}
            }
        }
        if listed.is_some_and(|stamp| stamp != life.retirement.stamp) {
            return Ok(Outcome::RetiredAgain);
        }
        if self.arguments.dry_run { Ok(Outcome::WouldRestore(life)) } else { self.restore(life).await }
    }

    async fn earlier_run(&self, life: &Life) -> Result<EarlierRun, Failure> {
        let has = async |NewTransition { artifact_id, transition_id, .. }: &NewTransition| {
            let query = CursorQuery { contains: Some(transition_id.clone()), ..CursorQuery::default() };
            match self.client.cursor(artifact_id, &query).await {
                Ok(_) => Ok(true),
                Err(error) if error.kind() == Some(Kind::NotYetReplicated) => Ok(false),
                Err(error) => Err(Failure::request(format!("read {artifact_id:?}"))(error)),
            }
        };
        let plan = Plan::of(life)?;
        if !has(&plan.first).await? {
            return Ok(EarlierRun::None);
        }
        Ok(match plan.rest.last() {
            Some(last) if !has(last).await? => EarlierRun::Interrupted,
            _ => EarlierRun::Finished,
        })
    }

    /// A node recognises a repeated transition before it checks the precondition. So this also continues an interrupted run.
    async fn restore(&self, life: Life) -> Result<Outcome, Failure> {
        let artifact_id = &life.retirement.artifact_id.clone();
        let failed = || Failure::request(format!("restore {artifact_id:?}"));
        let plan = Plan::of(&life)?;
        let posted = self.post(&plan.first, Precondition::NotProjected).await;
        if posted.as_ref().is_err_and(|error| error.kind() == Some(Kind::ProjectionMoved)) {
            return Ok(Outcome::CameBack(life.retirement));
        }
        let mut last = posted.map_err(failed())?;
        if last.body().undone {
            return Ok(Outcome::Undone);
        }
        for transition in &plan.rest {
            last = self.post(transition, Precondition::Always).await.map_err(failed())?;
        }
        if !last.body().superseded {
            return Ok(Outcome::Restored(life));
        }
        match self.client.projection(artifact_id).await {
            Ok(newer) => Ok(Outcome::Restored(Life { status: newer.status, ..life })),
            Err(error) if error.kind() == Some(Kind::NotProjected) => Ok(Outcome::RetiredAgain),
            Err(error) => Err(failed()(error)),
        }
    }

    async fn post(&self, transition: &NewTransition, precondition: Precondition) -> Result<Posted, Error> {
        self.client.post(transition, &PostOptions { precondition, ack: None }).await
    }
}

fn undo_command(artifact_id: &str) -> String {
    format!("plimsoll artifacts undo {} --deletions", shell_option("artifact", artifact_id))
}

/// How far this command has come with an artifact that is back.
enum EarlierRun {
    None,
    Interrupted,
    Finished,
}

/// What became of one artifact.
enum Outcome {
    Restored(Life),
    WouldRestore(Life),
    /// It never was, or it is restored already, or it has come back and its earlier values are purged.
    NotRetired,
    /// Another post has brought it back, without the values that this retirement hides.
    CameBack(Retirement),
    /// It looks deleted because its statuses are undone. Those of an earlier run of this command may be among them.
    Undone,
    Unknown,
    Purged(Retirement),
    /// It came back and was retired anew while the command ran.
    RetiredAgain,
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
            Self::Unknown | Self::Undone | Self::Purged(_) => Exit::Refused,
            Self::RetiredAgain => Exit::Conflict,
            Self::Rejected(failure) => failure.exit(),
        }
    }

    fn value(&self, artifact_id: &str) -> Value {
        let of_life =
            |life: &Life| json!({"status": life.status, "refs": life.refs.len(), "retirement": life.retirement});
        let (name, mut value) = match self {
            Self::Restored(life) => ("restored", of_life(life)),
            Self::WouldRestore(life) => ("would_restore", of_life(life)),
            Self::NotRetired => ("not_retired", json!({})),
            Self::CameBack(retirement) => {
                ("not_retired", json!({"retirement": retirement, "command": undo_command(artifact_id)}))
            }
            Self::Undone => ("undone", json!({"detail": self.text(artifact_id)})),
            Self::Unknown => ("unknown", json!({})),
            Self::Purged(retirement) => ("purged", json!({"retirement": retirement})),
            Self::RetiredAgain => ("retired_again", json!({})),
            Self::Rejected(failure) => ("rejected", json!({"problem": failure.document()})),
        };
        value["artifact_id"] = artifact_id.into();
        value["outcome"] = name.into();
        value
    }

    fn text(&self, artifact_id: &str) -> String {
        let of_life = |life: &Life| {
            let (refs, retired) = (count_refs(life.refs.len()), when_and_who(&life.retirement));
            format!("{artifact_id}: {}, with {refs} (deleted {retired})", life.status)
        };
        let cannot = |why: &str| format!("cannot restore {artifact_id}: {why}");
        match self {
            Self::Restored(life) => format!("restored {}", of_life(life)),
            Self::WouldRestore(life) => format!("would restore {}", of_life(life)),
            Self::NotRetired => format!("left {artifact_id} alone: it is not deleted"),
            Self::CameBack(retirement) => format!(
                "left {artifact_id} alone: it was deleted {}, and a later post has brought it back. To get back its earlier values, run: {}",
                when_and_who(retirement),
                undo_command(artifact_id)
            ),
            Self::Undone => cannot(&format!("its statuses were undone. {}", redo_advice(artifact_id))),
            Self::Unknown => cannot("this node has no such artifact, deleted or not"),
            Self::Purged(retirement) => cannot(&format!(
                "it was deleted {}, and its transitions are purged, or hidden by an earlier deletion. Post them again with new ids and without times, or use a backup",
                when_and_who(retirement)
            )),
            Self::RetiredAgain => cannot("it came back and was deleted again meanwhile"),
            Self::Rejected(failure) => failure.summary(),
        }
    }
}

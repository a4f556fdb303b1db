//! Deleting by filter: the guards, the question, and then the deletions.
//!
//! It deletes exactly the versions that it has listed. So an artifact that changes meanwhile is spared, however long the question takes.

use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use plimsoll_client::wire::http::v1::{ArtifactVersion, DeleteRequest, ProjectionSummary};
use plimsoll_client::{Client, Error, ListQuery, UnixNanos};
use plimsoll_domain::prefixes::ends_with_separator;
use plimsoll_domain::time_span::end_text;
use serde_json::json;

use super::selection::{Listed, Selection};
use crate::failure::Failure;
use crate::input::{can_ask, is_confirmed};
use crate::printer::table::to_the_second;
use crate::printer::{Lines, Printer, counted, shell_option};
use crate::projections::filters::FilterArguments;
use crate::projections::repair_access::{catch_up, repairable};
use crate::projections::staleness::regions;
use crate::projections::times::exact_text;

/// The most that a node deletes in one request.
const REQUEST_ARTIFACTS_MAX: usize = 1_000;

/// The text names this many of the spared artifacts. JSON has all.
const NAMED_SPARED_MAX: usize = 10;

const TRIED: &str = "delete the artifacts";

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(super) struct ByFilter {
    #[command(flatten)]
    filters: FilterArguments,
    /// Accept a --prefix that does not end with a separator such as /. The prefix web also selects web-payroll/.
    #[arg(long, requires = "prefix")]
    literal_prefix: bool,
    /// Show what the filters would delete, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Delete even if a filter gets a warning, an exclusion excludes nothing, or the node is not current.
    #[arg(long)]
    force: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Consent {
    Given,
    ToAsk,
}

impl ByFilter {
    pub(super) async fn delete(&self, client: &Client, consent: Consent, printer: &mut Printer) -> Result<(), Failure> {
        let query = self.filters.query();
        self.check_query(&query)?;
        let mut latest_write = self.require_current(client, printer).await?;
        let rights = client.rights().await.map_err(Failure::request(TRIED))?;
        let listed = self.list(&Selection { client, query, within: repairable(&rights) }, printer).await?;
        if listed.artifacts.is_empty() {
            return Err(Failure::Missing {
                detail: "no artifact that the token can delete matches the filters".to_owned(),
            });
        }
        if self.dry_run {
            let value = json!({
                "deleted": listed.artifacts.len(), "spared": [], "examples": listed.examples, "dry_run": true,
            });
            return printer.answer(&value, || preview(&listed));
        }
        printer.remark(preview(&listed));
        if consent == Consent::ToAsk {
            confirm(listed.artifacts.len(), printer)?;
            latest_write = self.require_current(client, printer).await?;
        }
        let mut done = Done::default();
        let sent = self.send(client, &listed.artifacts, &mut done, printer).await;
        let author = rights.author.unwrap_or_default();
        if let Err(error) = sent {
            let (deleted, command) =
                (counted(done.deleted, "artifact"), self.undo_command(&author, latest_write, None));
            let hint = format!(
                "It had deleted at least {deleted} by then. To finish, repeat the command. To reverse it, run: {command}"
            );
            return Err(Failure::Request { tried: TRIED.to_owned(), error: Box::new(error), hint: Some(hint.into()) });
        }
        let command = done.latest.map(|until| self.undo_command(&author, latest_write, Some(until)));
        let value = json!({
            "deleted": done.deleted, "spared": done.spared, "examples": listed.examples, "dry_run": false, "command": command,
        });
        let printed = printer.answer(&value, || done.lines()).and_then(|()| printer.flush());
        if let Some(command) = command {
            printer.remark(format!("To reverse this, run: {command}"));
        }
        printed
    }

    /// An empty value is refused, because it is usually an unset variable of a script.
    fn check_query(&self, query: &ListQuery) -> Result<(), Failure> {
        let detail = match (query.prefix.as_deref(), query.text.as_deref()) {
            _ if *query == ListQuery::default() => {
                "name the artifacts to delete, or select them with filters such as --prefix and --group".to_owned()
            }
            (Some(""), _) => "--prefix must not be empty".to_owned(),
            (_, Some(text)) if text.trim().is_empty() => "--search must have a word".to_owned(),
            (Some(prefix), _) if !ends_with_separator(prefix) && !self.literal_prefix => format!(
                "--prefix {prefix:?} does not end with a separator, so it also selects \"{prefix}-other/\". Write \"{prefix}/\", \
                 or add --literal-prefix"
            ),
            _ => return Ok(()),
        };
        Err(Failure::Config { detail })
    }

    /// Lets the node catch up. Returns the time of its latest write.
    async fn require_current(&self, client: &Client, printer: &mut Printer) -> Result<UnixNanos, Failure> {
        let node = catch_up(client, self.filters.fields.prefix.as_deref()).await.map_err(Failure::request(TRIED))?;
        if !node.current {
            let members = regions(&node.regions_missing).unwrap_or_else(|| "other members".to_owned());
            let risk =
                format!("the node may lack writes from {members}, and a deletion would hide their newer statuses");
            if !self.force {
                return Err(Failure::Passing { detail: format!("{risk}. Try again later, or add --force") });
            }
            printer.remark(format!("plimsoll: warning: {risk}"));
        }
        Ok(UnixNanos::from_rfc3339(&node.started_at).context("the node has sent no valid time")?)
    }

    /// Lists the artifacts, unless a filter looks like a mistake.
    async fn list(&self, selection: &Selection<'_>, printer: &mut Printer) -> Result<Listed, Failure> {
        let mut doubts = selection.warnings().await.map_err(Failure::request(TRIED))?;
        let listed = selection.list().await.map_err(Failure::request(TRIED))?;
        doubts.extend_from_slice(&listed.near_misses);
        if !listed.artifacts.is_empty() {
            doubts.extend(selection.idle_exclusions().await.map_err(Failure::request(TRIED))?);
        }
        if !doubts.is_empty() && !self.force {
            let doubts = doubts.join(" ");
            let detail = format!("a filter looks like a mistake. {doubts} To delete anyway, add --force");
            return Err(Failure::Refused { detail });
        }
        for doubt in doubts {
            printer.remark(format!("plimsoll: warning: {doubt}"));
        }
        Ok(listed)
    }

    async fn send(
        &self,
        client: &Client,
        artifacts: &[ArtifactVersion],
        done: &mut Done,
        printer: &Printer,
    ) -> Result<(), Error> {
        let bar = printer.progress_bar(None, "{pos} artifacts deleted");
        let sending = async {
            for artifacts in artifacts.chunks(REQUEST_ARTIFACTS_MAX) {
                let mut request = DeleteRequest::default();
                request.artifacts = artifacts.to_vec();
                request.allow_stale = self.force;
                let answer = client.delete_all(&request).await?;
                done.deleted += answer.deleted.len() as u64;
                done.spared.extend(answer.changed.into_iter().chain(answer.not_projected));
                done.latest = done.latest.max(answer.latest_retired_at.as_deref().and_then(UnixNanos::from_rfc3339));
                bar.set_position(done.deleted);
            }
            Ok(())
        };
        let result = sending.await;
        bar.finish_and_clear();
        result
    }

    /// The command that undoes the author's deletions after one time, and up to another. It must work even if other tokens have that name.
    fn undo_command(&self, author: &str, after: UnixNanos, until: Option<UnixNanos>) -> String {
        let prefix = self.filters.fields.prefix.as_deref().filter(|prefix| ends_with_separator(prefix));
        let options = [
            Some(format!("{} --shared-author", shell_option("author", author))),
            Some(format!("--since {}", exact_text(after.after(Duration::from_nanos(1))))),
            until.map(|until| format!("--until {}", end_text(until))),
            prefix.map(|prefix| shell_option("prefix", prefix)),
        ];
        format!("plimsoll artifacts undo --deletions {}", Vec::from_iter(options.into_iter().flatten()).join(" "))
    }
}

/// The sum of the node's responses.
#[derive(Default)]
struct Done {
    deleted: u64,
    /// The artifacts that have changed since they were listed.
    spared: Vec<String>,
    /// The time of the latest deletion.
    latest: Option<UnixNanos>,
}

impl Done {
    fn lines(&self) -> Lines {
        let mut lines = Lines::from(format!("Deleted {}.", counted(self.deleted, "artifact")));
        if !self.spared.is_empty() {
            let spared = counted(self.spared.len() as u64, "artifact");
            lines.extend([format!("Spared {spared} that changed after the list was read:")]);
            lines.extend(self.spared.iter().take(NAMED_SPARED_MAX).map(|id| format!("  {id}")));
            let omitted = self.spared.len().saturating_sub(NAMED_SPARED_MAX);
            lines.extend((omitted > 0).then(|| format!("  and {omitted} more")));
        }
        lines
    }
}

fn preview(Listed { artifacts, examples, .. }: &Listed) -> Lines {
    let mut lines =
        Lines::from(format!("This would delete {}. For example:", counted(artifacts.len() as u64, "artifact")));
    lines.extend(examples.iter().map(|ProjectionSummary { artifact_id, status, since, .. }| {
        format!("  {artifact_id}: {status} since {}", to_the_second(since))
    }));
    lines
}

fn confirm(count: usize, printer: &mut Printer) -> Result<(), Failure> {
    let artifacts = counted(count as u64, "artifact");
    if !can_ask(printer) {
        return Err(Failure::Refused { detail: format!("this would delete {artifacts}. Add --yes to confirm") });
    }
    if is_confirmed(&format!("Delete {artifacts}?"), printer)? {
        Ok(())
    } else {
        Err(Failure::Refused { detail: "nothing was changed".to_owned() })
    }
}

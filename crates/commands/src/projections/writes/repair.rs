//! `plimsoll artifacts undo`, `redo` and `erase`: a dry run, the question, and then the change.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::{ArgGroup, Args};
use plimsoll_client::wire::http::v1::{EraseRequest, UndoRequest};
use plimsoll_client::{Client, Error, Outcome, Repair, RepairRequest, UnixNanos};
use plimsoll_domain::projection::{Field, NotAField, as_it_looks};
use plimsoll_node::platform::system_time;

use super::report::{PREVIEWED_REMAINDERS_MAX, Report, advise_deletion};
use super::search_text;
use super::selection::Selection;
use crate::failure::Failure;
use crate::input::{can_ask, is_confirmed};
use crate::printer::{Printer, counted, shell_option};

/// The most cursors that a node reads at once.
const CURSORS_MAX: usize = 1_000;

/// To erase a shorter text from a whole tenant, the user has to see the preview and confirm it.
const UNSEEN_TEXT_BYTES_MIN: usize = 4;

#[derive(Debug, Args)]
pub(crate) struct RepairArguments {
    #[command(flatten)]
    selection: Selection,
    /// Accept a --prefix that does not end with a separator such as /. The prefix web also selects web-payroll/.
    #[arg(long, requires = "prefix")]
    literal_prefix: bool,
    /// Accept an --author that is the name of several tokens, and take the selected writes of all of them.
    #[arg(long, requires = "author")]
    shared_author: bool,
    /// Do not ask. This is required without a terminal.
    #[arg(long)]
    yes: bool,
    /// Show the effect, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

impl RepairArguments {
    fn checked_selection(&self, action: &Action<'_>) -> Result<Selection, Failure> {
        let selection = &self.selection;
        selection.check_times()?;
        if selection.is_empty() && !action.has_text() {
            let options = "--author, --since, --until, --prefix, --artifact or --transition";
            return Err(Failure::Config { detail: format!("select the writes to {} with {options}", action.verb()) });
        }
        if let Some(prefix) = selection.open_prefix().filter(|_| !self.literal_prefix) {
            return Err(Failure::Config {
                detail: format!(
                    "--prefix {prefix:?} does not end with a separator, so it also selects \"{prefix}-other/\". Write \"{prefix}/\", \
                     use --artifact for one artifact, or add --literal-prefix"
                ),
            });
        }
        Ok(if self.shared_author { selection.with_shared_author() } else { selection.clone() })
    }
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("values").args(["field", "containing_file"]).required(true).multiple(true))]
pub(crate) struct EraseArguments {
    /// The field to erase from every selected write: title, url or attribute:NAME. You can repeat this option.
    #[arg(long, value_name = "FIELD", value_parser = field)]
    field: Vec<Field>,
    /// Erase only values that contain the line of text in this file, or in standard input for -. It needs no other option.
    #[arg(long, value_name = "FILE")]
    containing_file: Option<PathBuf>,
    #[command(flatten)]
    repair: RepairArguments,
}

/// Other commands call the URL a link.
fn field(text: &str) -> Result<Field, NotAField> {
    if text == "link" { Ok(Field::Url) } else { Field::parse(text) }
}

/// It has no `Debug`, because the text of an erasure is usually a secret.
pub(super) enum Action<'a> {
    Undo,
    Redo,
    Erase { arguments: &'a EraseArguments, containing: Option<String> },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    DryRun,
    Apply,
}

pub(super) async fn erase(client: &Client, arguments: &EraseArguments, printer: &mut Printer) -> Result<(), Failure> {
    if arguments.repair.selection.deletions {
        return Err(Failure::Config {
            detail: "--deletions selects nothing to erase: a deletion has no values".to_owned(),
        });
    }
    let containing = arguments.containing_file.as_deref().map(search_text::read).transpose()?;
    let is_unseen = arguments.repair.yes && !arguments.repair.dry_run && arguments.repair.selection.is_empty();
    if is_unseen && containing.as_ref().is_some_and(|text| as_it_looks(text).len() < UNSEEN_TEXT_BYTES_MIN) {
        let detail = format!(
            "--containing-file: a text of fewer than {UNSEEN_TEXT_BYTES_MIN} bytes is in many harmless values. Select the writes, \
             for example with --artifact, or leave out --yes"
        );
        return Err(Failure::Config { detail });
    }
    repair(client, &Action::Erase { arguments, containing }, &arguments.repair, printer).await
}

pub(super) async fn repair(
    client: &Client,
    action: &Action<'_>,
    arguments: &RepairArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let selection = &arguments.checked_selection(action)?;
    let tried = format!("{} the writes", action.verb());
    let plan = action.send(client, selection, Mode::DryRun, printer).await.map_err(Failure::request(&tried))?;
    let started_at = UnixNanos::from_rfc3339(&plan.started_at).context("the node has sent no valid time")?;
    // The user may take hours to answer. Writes that arrive meanwhile are not in the preview, so they are left alone.
    let counted = selection.up_to(started_at);
    let rest = if plan.current { counted.clone() } else { action.after_partition(selection, &plan, started_at) };
    let planned = Report { action, selection: &rest, repair: &plan, mode: Mode::DryRun };
    if arguments.dry_run {
        return planned.conclude(printer);
    }
    if plan.changed == 0 && !action.marks_unchanged(&plan) {
        let result = Report { mode: Mode::Apply, ..planned }.conclude(printer);
        return action.follow_up(client, selection, &plan, printer).await.and(result);
    }
    if arguments.yes {
        // The result lists what stays, so it is not listed twice.
        printer.remark(planned.preview(0));
    } else {
        printer.remark(planned.preview(PREVIEWED_REMAINDERS_MAX));
        confirm(action, &plan, printer)?;
    }
    let mut done = action.send(client, &counted, Mode::Apply, printer).await.map_err(|error| {
        let is_partial = error.outcome() != Outcome::NotApplied;
        let hint = is_partial.then(|| format!("A part may be done. To finish, run: {}", action.command(&rest)).into());
        Failure::Request { tried, error: Box::new(error), hint }
    })?;
    done.examples = plan.examples;
    keep_only_absent(client, &mut done.left_without_status).await;
    // If the dry run lacked some writes, the repair may miss them even if they have arrived since, because it ends at `started_at`.
    if done.current && !plan.current {
        done.current = false;
        done.regions_missing = plan.regions_missing;
        done.members_reached = plan.members_reached;
    }
    let result = Report { action, selection: &rest, repair: &done, mode: Mode::Apply }.conclude(printer);
    let result = action.follow_up(client, selection, &done, printer).await.and(result);
    if matches!(action, Action::Undo) && done.changed > 0 {
        let writes = if done.unchanged == 0 {
            "To reverse this"
        } else {
            "To reverse this, and redo the selected writes that were undone before"
        };
        printer.remark(format!("{writes}, run: {}", Action::Redo.command(&counted)));
    }
    result
}

/// Keeps the artifacts that still have no status, because a later step of an undo may have given one back. If the node does not answer,
/// the rest is dropped, so that we never advise deleting an artifact with a status.
async fn keep_only_absent(client: &Client, artifact_ids: &mut BTreeSet<String>) {
    for ids in Vec::from_iter(std::mem::take(artifact_ids)).chunks(CURSORS_MAX) {
        let Ok(answer) = client.cursors(ids.to_vec()).await else { return };
        artifact_ids.extend(answer.retired_versions.into_keys());
    }
}

fn confirm(action: &Action<'_>, plan: &Repair, printer: &mut Printer) -> Result<(), Failure> {
    let marked = if action.marks_unchanged(plan) { plan.unchanged } else { 0 };
    let writes = counted(plan.changed + marked, "write");
    let (request, question) = match action {
        Action::Undo => (format!("undo {writes}"), format!("Undo {writes}?")),
        Action::Redo => (format!("redo {writes}"), format!("Redo {writes}?")),
        Action::Erase { .. } => (format!("erase values from {writes}"), "This is permanent. Erase them?".to_owned()),
    };
    if !can_ask(printer) {
        return Err(Failure::Refused { detail: format!("this would {request}. Add --yes to confirm") });
    }
    if is_confirmed(&question, printer)? {
        Ok(())
    } else {
        Err(Failure::Refused { detail: "nothing was changed".to_owned() })
    }
}

impl Action<'_> {
    pub(super) const fn verb(&self) -> &'static str {
        match self {
            Self::Undo => "undo",
            Self::Redo => "redo",
            Self::Erase { .. } => "erase",
        }
    }

    pub(super) const fn has_text(&self) -> bool {
        matches!(self, Self::Erase { containing: Some(_), .. })
    }

    /// The selection that finishes the job after a partition. The other side may accept bad writes until then, so it gets no end.
    ///
    /// People may correct the data on this side meanwhile, even under the same name. So those writes are left out, unless they have the
    /// text of an erasure.
    fn after_partition(&self, selection: &Selection, plan: &Repair, started_at: UnixNanos) -> Selection {
        if self.has_text() {
            selection.clone()
        } else {
            selection.except_after(started_at.max(system_time()), &plan.members_reached)
        }
    }

    /// Prints the command that deletes the emptied artifacts, and fails if `--except-after` has left writes of the selected author. It does
    /// neither if the node is not current, because another region may have given an artifact a status.
    async fn follow_up(
        &self,
        client: &Client,
        selection: &Selection,
        done: &Repair,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        if !done.current {
            return Ok(());
        }
        advise_deletion(&done.left_without_status, printer);
        let Some(whole) = selection.without_exception() else { return Ok(()) };
        let spared = self.send(client, &whole, Mode::DryRun, printer).await;
        let spared = spared.map_err(Failure::request("look for the author's later writes"))?.changed;
        if spared == 0 {
            return Ok(());
        }
        let (writes, command) = (counted(spared, "later write"), self.command(&whole));
        Err(Failure::Incomplete {
            detail: format!(
                "--except-after has spared {writes} of this author. If they are corrections, you are done. If the job has kept writing, \
                 run: {command}"
            ),
        })
    }

    /// A command to copy into a shell.
    pub(super) fn command(&self, selection: &Selection) -> String {
        let mut options = selection.to_options();
        options.extend(selection.open_prefix().map(|_| "--literal-prefix".to_owned()));
        if let Self::Erase { arguments, .. } = self {
            options.extend(arguments.field.iter().map(|field| shell_option("field", &field.to_string())));
            options.extend(
                arguments.containing_file.iter().map(|file| shell_option("containing-file", &file.to_string_lossy())),
            );
        }
        format!("plimsoll artifacts {} {}", self.verb(), options.join(" "))
    }

    /// Whether the repair also marks the writes that are already as requested. A node that is not current does, because another region may
    /// have undone or redone them.
    pub(super) const fn marks_unchanged(&self, plan: &Repair) -> bool {
        plan.unchanged > 0 && !plan.current && !matches!(self, Self::Erase { .. })
    }

    async fn send(
        &self,
        client: &Client,
        selection: &Selection,
        mode: Mode,
        printer: &Printer,
    ) -> Result<Repair, Error> {
        let mut undo = UndoRequest::default();
        undo.selection = selection.to_request();
        undo.dry_run = mode == Mode::DryRun;
        let mut erase = EraseRequest::default();
        let request = match self {
            Self::Undo => RepairRequest::Undo(&undo),
            Self::Redo => RepairRequest::Redo(&undo),
            Self::Erase { arguments, containing } => {
                erase.selection = undo.selection;
                erase.dry_run = undo.dry_run;
                erase.fields = arguments.field.iter().map(ToString::to_string).collect();
                erase.containing.clone_from(containing);
                RepairRequest::Erase(&erase)
            }
        };
        let template = if mode == Mode::DryRun { "{pos} writes found" } else { "{pos} writes changed" };
        let bar = printer.progress_bar(None, template);
        let result = client.repair(request, |sum| bar.set_position(sum.changed)).await;
        bar.finish_and_clear();
        result
    }
}

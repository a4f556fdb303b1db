//! Tells what `undo`, `redo` or `erase` has done, or would do.

use std::collections::BTreeSet;

use plimsoll_client::Repair;
use plimsoll_client::wire::http::v1::{FieldChange, Remainder, RepairExample};
use serde_json::{Value, json};

use super::repair::{Action, Mode};
use super::selection::Selection;
use crate::failure::Failure;
use crate::printer::table::{shortened, to_the_second};
use crate::printer::{Lines, Printer, counted};
use crate::projections::history::pull_request_name;
use crate::projections::post::command_to_retire;
use crate::projections::read::value_text;
use crate::projections::staleness::regions;

/// More would push the count and the examples off the screen before the question.
pub(super) const PREVIEWED_REMAINDERS_MAX: usize = 10;

const VALUE_COLUMNS_MAX: usize = 40;

/// Even with the longest ids, such a command fits into the 128 KiB that Linux allows for `sh -c`.
const DELETIONS_IN_COMMAND_MAX: usize = 400;

const AFTER_ERASURE: [&str; 2] = [
    "Earlier backups and exports keep the values.",
    "The bytes leave the files within an hour. To remove them now, and check each node, run: plimsoll cluster compact",
];

#[derive(Clone, Copy)]
pub(super) struct Report<'a> {
    pub(super) action: &'a Action<'a>,
    pub(super) selection: &'a Selection,
    pub(super) repair: &'a Repair,
    pub(super) mode: Mode,
}

impl Report<'_> {
    /// What the user reads before the question.
    pub(super) fn preview(&self, remainders_max: usize) -> Lines {
        let mut lines = self.lines(remainders_max);
        lines.extend(self.gap().map(|gap| format!("Warning: {gap}.")));
        lines
    }

    /// Prints the result, and fails if the node may lack some of the selected writes, or if the repair has left something.
    pub(super) fn conclude(&self, printer: &mut Printer) -> Result<(), Failure> {
        let mut value = json!(self.repair);
        value["dry_run"] = (self.mode == Mode::DryRun).into();
        let has_erased = self.mode == Mode::Apply && self.repair.changed + self.unchanged() > 0;
        let notes = if has_erased && matches!(self.action, Action::Erase { .. }) { &AFTER_ERASURE[..] } else { &[] };
        if !notes.is_empty() {
            value["notes"] = json!(notes);
        }
        let printed = printer.answer(&value, || {
            let mut lines = self.lines(usize::MAX);
            lines.extend(notes.iter().map(|note| (*note).to_owned()));
            lines
        });
        let printed = printed.and_then(|()| printer.flush());
        // A reader that has left, as `head` does, must not turn a failure into exit code 0.
        let Some(gap) = self.gap() else { return self.check_finished().and(printed) };
        let command = self.action.command(self.selection);
        Err(match self.mode {
            Mode::DryRun => Failure::Passing { detail: format!("the count may be incomplete: {gap}") },
            Mode::Apply => Failure::Partial {
                detail: format!("the work may be incomplete: {gap}. Once it has them, run: {command}"),
            },
        })
    }

    fn check_finished(&self) -> Result<(), Failure> {
        if self.has_missed() {
            let detail = "nothing matches the options. Check them against `plimsoll artifacts log`".to_owned();
            return Err(Failure::Missing { detail });
        }
        // A dry run is how an operator checks that a text is gone.
        if (self.mode == Mode::DryRun && !self.action.has_text()) || self.repair.unfinished == 0 {
            return Ok(());
        }
        if self.action.has_text() {
            let places = counted(self.repair.unfinished, "listed place");
            return Err(Failure::Incomplete { detail: format!("the text stays in {places}") });
        }
        let (verb, effects) = (self.action.verb(), counted(self.repair.unfinished, "listed effect"));
        Err(Failure::Incomplete { detail: format!("the {verb} is incomplete: you have to correct {effects} yourself") })
    }

    /// Whether the options are probably mistyped. A repair that is repeated still finds its writes, but no longer the text that it has erased.
    fn has_missed(&self) -> bool {
        let Repair { changed, unchanged, none_selected, remainders, .. } = self.repair;
        let is_missed = match self.action {
            Action::Erase { containing: Some(_), .. } => *none_selected && !self.selection.is_empty(),
            Action::Erase { .. } => changed + unchanged == 0,
            Action::Undo | Action::Redo => *none_selected,
        };
        is_missed && remainders.is_empty()
    }

    fn gap(&self) -> Option<String> {
        let members = regions(&self.repair.regions_missing).unwrap_or_else(|| "other members".to_owned());
        (!self.repair.current).then(|| format!("the node may lack writes from {members}"))
    }

    fn lines(&self, remainders_max: usize) -> Lines {
        let Repair { examples, remainders, remainders_omitted, .. } = self.repair;
        let mut lines = Lines::from(self.summary());
        if self.mode == Mode::DryRun {
            lines.extend(examples.iter().map(|example| format!("  {}", self.example(example))));
        }
        if self.action.marks_unchanged(self.repair) {
            let writes = counted(self.repair.unchanged, "write");
            lines.extend([format!(
                "The {} also covers {writes} that needed no change here, in case another region has reversed that.",
                self.action.verb()
            )]);
        }
        if remainders_max == 0 {
            return lines;
        }
        if !remainders.is_empty() {
            let heading = match self.action {
                Action::Undo if self.repair.unfinished == 0 => {
                    "These statuses stay, because other writes have them too:"
                }
                Action::Undo => "These effects cannot be undone:",
                Action::Redo => "These do not come back:",
                Action::Erase { containing: None, .. } => "The values stay in these artifacts:",
                Action::Erase { .. } => "The text stays in these artifacts:",
            };
            lines.extend([heading.to_owned()]);
            lines.extend(remainders.iter().take(remainders_max).map(remainder_line));
        }
        let omitted = remainders.len().saturating_sub(remainders_max) as u64 + remainders_omitted;
        lines.extend((omitted > 0).then(|| format!("  and {omitted} more")));
        lines
    }

    /// A node cannot tell which text an earlier erasure has removed. Its count would make a mistyped text look erased.
    const fn unchanged(&self) -> u64 {
        if self.action.has_text() { 0 } else { self.repair.unchanged }
    }

    fn summary(&self) -> String {
        let (changed, unchanged) = (self.repair.changed, self.unchanged());
        if changed + unchanged == 0 {
            return self.no_match().to_owned();
        }
        let (planned, done, already) = match self.action {
            Action::Undo => ("undo", "Undid", "already undone"),
            Action::Redo => ("redo", "Redid", "not undone"),
            Action::Erase { .. } => ("erase values from", "Erased values from", "with an earlier erasure"),
        };
        let writes = counted(changed, "write");
        let others = if unchanged == 0 { String::new() } else { format!(" ({unchanged} {already})") };
        match self.mode {
            Mode::DryRun if self.repair.examples.is_empty() => format!("This would {planned} {writes}{others}."),
            Mode::DryRun => format!("This would {planned} {writes}{others}. For example:"),
            Mode::Apply => format!("{done} {writes}{others}."),
        }
    }

    fn no_match(&self) -> &'static str {
        if self.repair.none_selected && self.has_missed() {
            "No write matches."
        } else if self.action.has_text() && self.repair.remainders.is_empty() {
            "No title, URL or attribute of a selected write still contains the text. If you have not erased it yet, check the file, and the \
             tenant of your token."
        } else if self.action.has_text() {
            "No value with the text can be erased."
        } else if matches!(self.action, Action::Erase { .. }) {
            "No selected write has such a field."
        } else if matches!(self.action, Action::Redo) {
            "No selected write can be redone."
        } else {
            "No selected write can be undone."
        }
    }

    fn example(&self, RepairExample { artifact_id, changes }: &RepairExample) -> String {
        let status = changes.iter().find(|change| change.field == "status");
        let effect = if matches!(self.action, Action::Erase { .. }) {
            Vec::from_iter(changes.iter().map(|change| change.field.as_str())).join(", ")
        } else if changes.is_empty() {
            "no visible change".to_owned()
        } else if status.is_some_and(|status| status.after.is_none()) {
            "will look deleted".to_owned()
        } else {
            // The age follows from the status, unless it is all that changes.
            let shown = changes.iter().filter(|change| change.field != "since" || status.is_none());
            Vec::from_iter(shown.map(change_text)).join(", ")
        };
        format!("{artifact_id}: {effect}")
    }
}

/// Prints the commands that delete the artifacts which an undo has left without a status. With JSON, the result names them.
pub(super) fn advise_deletion(artifact_ids: &BTreeSet<String>, printer: &mut Printer) {
    if artifact_ids.is_empty() {
        return;
    }
    let artifacts = counted(artifact_ids.len() as u64, "artifact");
    let mut lines = Lines::from(format!(
        "The undo has left {artifacts} without a status. The writes stay stored for a redo. Once you need none, have them purged:"
    ));
    let guarded = |ids| command_to_retire(ids).replacen(" delete ", " delete --if-undone ", 1);
    let ids = Vec::from_iter(artifact_ids);
    lines.extend(ids.chunks(DELETIONS_IN_COMMAND_MAX).map(|ids| format!("  {}", guarded(ids))));
    printer.remark(lines);
}

/// `status rejected → approved`, `owner bot → (none)`, `unlinks acme/web#9`.
fn change_text(FieldChange { field, before, after }: &FieldChange) -> String {
    if field == "ref" {
        let name = |value: &Value| pull_request_name(&value_text(value));
        match (before, after) {
            (Some(before), Some(after)) => return format!("ref {} → {}", name(before), name(after)),
            (Some(before), None) => return format!("unlinks {}", name(before)),
            (None, Some(after)) => return format!("links {}", name(after)),
            (None, None) => {}
        }
    }
    let second = |value: &Option<Value>| value.as_ref().and_then(Value::as_str).map(to_the_second);
    let is_within_a_second = field == "since" && second(before) == second(after);
    let text = |value: &Option<Value>| match value {
        None | Some(Value::Null) => "(none)".to_owned(),
        Some(Value::String(time)) if is_within_a_second => time.clone(),
        Some(Value::String(time)) if field == "since" => to_the_second(time),
        Some(value) => shortened(&value_text(value), VALUE_COLUMNS_MAX),
    };
    format!("{} {} → {}", field.strip_prefix("attribute:").unwrap_or(field), text(before), text(after))
}

fn remainder_line(Remainder { artifact_id, transition_id, detail, .. }: &Remainder) -> String {
    match transition_id {
        Some(id) => format!("  {artifact_id} ({id}): {detail}"),
        None => format!("  {artifact_id}: {detail}"),
    }
}

//! What `track` tells: progress and remarks on the error output, and one line as its answer.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use indicatif::ProgressBar;
use plimsoll_conventions::documents::Field;
use plimsoll_conventions::tracking::{
    Cause, Difference, MarkTransition, MetadataTransition, RefTransition, Skipped, StatusTransition, Timelines,
};
use plimsoll_domain::projection::RefMark;
use serde::Serialize;
use serde_json::{Value, json};

use super::arguments::TrackArguments;
use crate::failure::Failure;
use crate::printer::table::to_the_second;
use crate::printer::{Format, Lines, Printer, counted, shell_word};
use crate::projections::post::command_to_retire;
use crate::projections::retired::redo_command;

/// An undo of a whole run must not bury the result of the next one.
const NAMED_UNDONE_MAX: usize = 10;

/// Nobody can correct old versions, so each run reports these files again.
const NAMED_WITH_REPLACED_BYTES_MAX: usize = 3;

pub(super) struct Report<'a> {
    arguments: &'a TrackArguments,
    printer: &'a mut Printer,
    progress: Progress,
}

/// A bar on a terminal, nothing elsewhere.
#[derive(Clone)]
pub(super) struct Progress(ProgressBar);

#[derive(Debug, Serialize)]
pub(super) struct Totals {
    /// The files that have a status, or have had one.
    pub(super) artifacts: usize,
    /// The changes of a status in git.
    pub(super) transitions: usize,
    /// The changes that the store did not have, corrections included.
    pub(super) new: usize,
    /// The artifacts that got a new title or URL.
    pub(super) titles: usize,
    /// The attributes that were set or removed. Only with `--attributes`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) attributes: Option<usize>,
    /// The transitions that were repeated, and stay undone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) undone: Option<NonZeroUsize>,
    pub(super) without_status: usize,
    pub(super) skipped: usize,
    /// The artifacts that are left with another status than their file.
    pub(super) different: usize,
}

impl<'a> Report<'a> {
    pub(super) fn begin(arguments: &'a TrackArguments, printer: &'a mut Printer) -> Self {
        let bar = printer.progress_bar(None, "{bar:30} {msg}");
        Self { arguments, printer, progress: Progress(bar) }
    }

    pub(super) fn progress(&self) -> Progress {
        self.progress.clone()
    }

    pub(super) fn shallow(&mut self) {
        self.printer.remark_or(
            &json!({"kind": "shallow"}),
            || "plimsoll: the history is cut, as this clone is shallow. For all of it, run: git fetch --unshallow",
        );
    }

    pub(super) fn unmatched(&mut self, pathspec: &str) {
        let value = json!({"kind": "unmatched", "pathspec": pathspec});
        self.printer.remark_or(&value, || format!("plimsoll: no file in the history matches {}", shell_word(pathspec)));
    }

    pub(super) fn field(&mut self, field: &Field) {
        self.printer.remark_or(&json!({"kind": "field", "field": field.as_str()}), || {
            format!("Reading the field \"{field}\", which more documents have than a status. --field chooses another.")
        });
    }

    pub(super) fn no_status_at_all(&mut self, field: &Field, likeliest: Option<&Field>) {
        let value = json!({"kind": "no_field", "field": field.as_str(), "likeliest": likeliest.map(Field::as_str)});
        let advice = likeliest.map(|likeliest| format!(" Try --field {}", shell_word(likeliest.as_str())));
        self.printer.remark_or(&value, || {
            format!(
                "plimsoll: no document has a field, section or table row \"{field}\".{}",
                advice.unwrap_or_default()
            )
        });
    }

    pub(super) fn task_lists(&mut self, pathspec: &str) {
        self.printer.remark_or(&json!({"kind": "task_lists", "pathspec": pathspec}), || {
            format!("Task lists are beside these documents. For their progress, track {}", shell_word(pathspec))
        });
    }

    pub(super) fn off_the_default_branch(&mut self, default_branch: Option<&str>, reason: &str) {
        self.printer.remark_or(&json!({"kind": "other_branch", "default_branch": default_branch}), || {
            format!("plimsoll: without --dry-run, this is refused, because {reason}")
        });
    }

    pub(super) fn unknown_attribute(&mut self, name: &str, common: &[&str]) {
        self.printer.remark_or(&json!({"kind": "unknown_attribute", "name": name, "common": common}), || {
            let advice = if common.is_empty() {
                String::new()
            } else {
                format!(" The most common fields are: {}", common.join(", "))
            };
            format!("plimsoll: no document has a value for {name:?} in its header.{advice}")
        });
    }

    pub(super) fn looks_like_list(&mut self, name: &str, example: &str) {
        self.printer.remark_or(&json!({"kind": "looks_like_list", "name": name, "example": example}), || {
            let option = shell_word(name);
            format!("Posting {name:?} as lists, because it has values such as {example:?}. --no-split {option} keeps them whole.")
        });
    }

    pub(super) fn moved_status(&mut self, StatusTransition { artifact, id, status, .. }: &StatusTransition) {
        let value = json!({"kind": "moved_status", "artifact_id": artifact, "transition_id": id, "status": status});
        self.printer.remark_or(&value, || format!("{artifact}: gets the status {status:?} from its former name"));
    }

    pub(super) fn moved_attribute(&mut self, copy: &MetadataTransition) {
        let MetadataTransition { artifact, id, title, attributes, .. } = copy;
        if let Some(title) = title {
            let value = json!({"kind": "moved_title", "artifact_id": artifact, "transition_id": id, "title": title});
            return self
                .printer
                .remark_or(&value, || format!("{artifact}: gets the title {title:?} from its former name"));
        }
        let value =
            json!({"kind": "moved_attribute", "artifact_id": artifact, "transition_id": id, "attributes": attributes});
        let names = Vec::from_iter(attributes.keys().map(|name| format!("{name:?}"))).join(", ");
        self.printer.remark_or(&value, || format!("{artifact}: gets {names} from its former name"));
    }

    pub(super) fn skipped_attribute(&mut self, artifact: &str, name: &str, reason: &str) {
        let value = json!({"kind": "skipped_attribute", "artifact_id": artifact, "name": name, "reason": reason});
        self.printer.remark_or(&value, || format!("{artifact}: skipped {name:?}: {reason}"));
    }

    /// A job would repeat this in each run, so only those tell it that may be meant to bring the value back.
    pub(super) fn erased(&mut self, artifact: &str, field: &str) {
        if self.arguments.force || self.arguments.verbose {
            self.printer.remark_or(&json!({"kind": "erased", "artifact_id": artifact, "field": field}), || {
                format!(
                    "{artifact}: {field} stays erased until a commit changes it. To bring it back now, use plimsoll set"
                )
            });
        }
    }

    pub(super) fn taken_over(&mut self, ids: &[&String]) {
        let Some((first, others)) = ids.split_first() else { return };
        self.printer.remark_or(&json!({"kind": "taken_over", "artifact_ids": ids}), || {
            let others = if others.is_empty() { String::new() } else { format!(" (and {} more)", others.len()) };
            format!("--force takes over {first:?}{others}, which seems to be from another repository.")
        });
    }

    /// Names artifacts that are no documents.
    pub(super) fn leftovers(&mut self, ids: &[&String]) {
        if ids.is_empty() {
            return;
        }
        let command = command_to_retire(ids);
        self.printer.remark_or(&json!({"kind": "leftovers", "artifact_ids": ids, "command": command}), || {
            let lead = "The store has templates, or former names of files that have moved. To delete them:";
            Lines::from_iter([lead.to_owned(), format!("  {command}")])
        });
    }

    /// Names artifacts with a status that this run finds in no version of their files.
    pub(super) fn stale_statuses(&mut self, ids: &[&String]) {
        if ids.is_empty() {
            return;
        }
        let command = command_to_retire(ids);
        self.printer.remark_or(&json!({"kind": "stale_statuses", "artifact_ids": ids, "command": command}), || {
            let lead =
                "An earlier run has posted statuses that this run does not find. If they are false, delete them:";
            Lines::from_iter([lead.to_owned(), format!("  {command}")])
        });
    }

    pub(super) fn moved_ref(&mut self, RefTransition { transition, key, resolution, .. }: &RefTransition) {
        let number = resolution.as_ref().map(|resolution| resolution.number);
        let value = json!({
            "kind": "moved_ref", "artifact_id": transition.artifact, "transition_id": transition.id,
            "target_repo": key.target_repo.as_str(), "idempotency_key": key.idempotency_key.as_str(), "number": number,
        });
        let name = match number {
            Some(number) => format!("{}#{number}", key.target_repo),
            None => format!("a pending ref in {}", key.target_repo),
        };
        self.printer.remark_or(&value, || format!("{}: gets {name} from its former name", transition.artifact));
    }

    pub(super) fn moved_mark(&mut self, MarkTransition { artifact, id, key, mark, .. }: &MarkTransition) {
        let mark = match mark {
            RefMark::Removed => "removed",
            RefMark::Restored => "restored",
        };
        let value = json!({
            "kind": "moved_mark", "artifact_id": artifact, "transition_id": id,
            "target_repo": key.target_repo.as_str(), "idempotency_key": key.idempotency_key.as_str(), "mark": mark,
        });
        self.printer.remark_or(&value, || {
            format!("{artifact}: {} of {} is {mark}, as under its former name", key.idempotency_key, key.target_repo)
        });
    }

    /// Names repeated transitions that are undone, each given as its artifact and its id.
    pub(super) fn undone(&mut self, transitions: &BTreeSet<(String, String)>) {
        let names_all = self.arguments.verbose || self.printer.format() == Format::Json;
        let named = if names_all { transitions.len() } else { NAMED_UNDONE_MAX };
        for (artifact, id) in transitions.iter().take(named) {
            let command = redo_command(artifact, id);
            let value = json!({"kind": "undone", "artifact_id": artifact, "transition_id": id, "command": command});
            self.printer.remark_or(&value, || {
                format!("{artifact}: a transition stays undone. To bring it back, run: {command}")
            });
        }
        if transitions.len() > named {
            let others = counted((transitions.len() - named) as u64, "more transition");
            self.printer.remark(format!(
                "{others} undone; --verbose names each, and redo can select them by --prefix or --author"
            ));
        }
    }

    /// Names the artifacts of repeated transitions that were undone and then purged.
    pub(super) fn purged(&mut self, transitions: &BTreeSet<(String, String)>) {
        let artifacts = BTreeSet::from_iter(transitions.iter().map(|(artifact, _)| artifact));
        let names_all = self.arguments.verbose || self.printer.format() == Format::Json;
        let named = if names_all { artifacts.len() } else { NAMED_UNDONE_MAX };
        for artifact in artifacts.iter().take(named) {
            self.printer.remark_or(&json!({"kind": "purged", "artifact_id": artifact}), || {
                format!("{artifact}: undone transitions are purged, and cannot come back. To change its status, commit a new one")
            });
        }
        if artifacts.len() > named {
            let others = counted((artifacts.len() - named) as u64, "more artifact");
            self.printer.remark(format!("{others} with purged transitions; --verbose names each"));
        }
    }

    /// Names files with bytes that could not be decoded, each given as its path and a commit.
    pub(super) fn replaced_bytes(&mut self, files: &BTreeMap<String, &str>) {
        let names_all = self.arguments.verbose || self.printer.format() == Format::Json;
        let named = if names_all { files.len() } else { NAMED_WITH_REPLACED_BYTES_MAX };
        for (path, commit) in files.iter().take(named) {
            self.printer.remark_or(&json!({"kind": "replaced_bytes", "path": path, "commit": commit}), || {
                format!("{path}: in commit {commit:.12}, some bytes are not UTF-8, and are read as \u{fffd}")
            });
        }
        if files.len() > named {
            let others = counted((files.len() - named) as u64, "more file");
            self.printer.remark(format!("{others} with bytes that are not UTF-8; --verbose names each"));
        }
    }

    pub(super) fn lost_status(&mut self, path: &str) {
        let value = json!({"kind": "lost_status", "path": path});
        self.printer.remark_or(&value, || format!("{path}: has lost its status"));
    }

    pub(super) fn files(&mut self, Timelines { templates, without_status, lost_status, skipped, .. }: &Timelines) {
        for path in lost_status {
            self.lost_status(path);
        }
        for id in templates.iter().filter(|_| self.arguments.verbose) {
            self.printer
                .remark_or(&json!({"kind": "template", "artifact_id": id}), || format!("{id}: a template, left out"));
        }
        for path in without_status.keys().filter(|_| self.arguments.verbose) {
            self.printer.remark_or(&json!({"kind": "without_status", "path": path}), || format!("{path}: no status"));
        }
        if !without_status.is_empty() && !self.arguments.verbose {
            let files = counted(without_status.len() as u64, "file");
            self.printer
                .remark(format!("{files} without a status; --verbose names each, and --default-status gives them one"));
        }
        for Skipped { path, reason } in skipped {
            let value = json!({"kind": "skipped", "path": path, "reason": reason});
            self.printer.remark_or(&value, || format!("{path}: skipped: {reason}"));
        }
    }

    pub(super) fn new_transition(&mut self, StatusTransition { artifact, id, status, time }: &StatusTransition) {
        if self.arguments.verbose || self.arguments.dry_run {
            let time = time.to_text();
            let value = json!({
                "kind": "new", "artifact_id": artifact, "transition_id": id, "status": status, "occurred_at": time,
            });
            self.printer.remark_or(&value, || format!("{}  {artifact}: {status}", to_the_second(&time)));
        }
    }

    pub(super) fn new_title(&mut self, MetadataTransition { artifact, id, title, url, time, .. }: &MetadataTransition) {
        if self.arguments.verbose || self.arguments.dry_run {
            let time = time.to_text();
            let value = json!({
                "kind": "title", "artifact_id": artifact, "transition_id": id, "title": title, "url": url, "occurred_at": time,
            });
            let parts =
                [title.as_ref().map(|title| format!("title {title:?}")), url.as_ref().map(|url| format!("link {url}"))];
            let parts = Vec::from_iter(parts.into_iter().flatten()).join(", ");
            self.printer.remark_or(&value, || format!("{}  {artifact}: {parts}", to_the_second(&time)));
        }
    }

    pub(super) fn new_attributes(
        &mut self,
        MetadataTransition { artifact, id, attributes, time, .. }: &MetadataTransition,
    ) {
        if self.arguments.verbose || self.arguments.dry_run {
            let time = time.to_text();
            let value = json!({
                "kind": "attributes", "artifact_id": artifact, "transition_id": id, "attributes": attributes, "occurred_at": time,
            });
            let part = |(name, value): (&String, &Value)| match value {
                Value::Null => format!("{name} removed"),
                _ => format!("{name} {value}"),
            };
            let parts = Vec::from_iter(attributes.iter().map(part)).join(", ");
            self.printer.remark_or(&value, || format!("{}  {artifact}: {parts}", to_the_second(&time)));
        }
    }

    fn difference(&mut self, Difference { artifact, in_git, cause }: &Difference) {
        let (winner, in_store) = match cause {
            Cause::Retired => (None, "deleted in the store; see plimsoll artifacts undelete".to_owned()),
            Cause::OtherHistory(winner) => (Some(winner), format!("{:?} in the store", winner.status)),
            Cause::OtherWriter(winner) => {
                (Some(winner), format!("{:?} in the store, by another writer ({})", winner.status, winner.id))
            }
        };
        let value = json!({
            "kind": "different", "artifact_id": artifact, "status_in_git": in_git,
            "status": winner.map(|winner| &winner.status), "transition_id": winner.map(|winner| &winner.id),
        });
        self.printer.remark_or(&value, || format!("{artifact}: {in_git:?} in git, but {in_store}"));
    }

    pub(super) fn conclude(mut self, differences: &[Difference], totals: &Totals) -> Result<(), Failure> {
        self.progress.0.finish_and_clear();
        for difference in differences {
            self.difference(difference);
        }
        if differences.iter().any(|difference| matches!(difference.cause, Cause::OtherHistory(_))) {
            self.printer.remark(
                "If this checkout is old, the store is right. After a force push, add --force. \
                If another repository has taken over these ids, give each its own --prefix.",
            );
        }
        let mut value = json!(totals);
        value["dry_run"] = self.arguments.dry_run.into();
        let Totals { artifacts, transitions, new, titles, attributes, undone, .. } = *totals;
        let unless_zero =
            |count: usize, noun| if count == 0 { String::new() } else { format!(", {}", counted(count as u64, noun)) };
        let titles = unless_zero(titles, "new title");
        let attributes = unless_zero(attributes.unwrap_or_default(), "changed attribute");
        let undone = undone.map(|count| format!(", {count} undone")).unwrap_or_default();
        let end = if self.arguments.dry_run { " (dry run: nothing was posted)" } else { "" };
        self.printer.answer(&value, || {
            format!(
                "{}, {}, {new} new{titles}{attributes}{undone}{end}",
                counted(artifacts as u64, "artifact"),
                counted(transitions as u64, "transition")
            )
        })
    }
}

impl Progress {
    /// Shows the next stage of the run.
    pub(super) fn begin(&self, stage: &'static str, steps: usize) {
        self.0.set_position(0);
        // A bar without a length is drawn full.
        self.0.set_length(steps.max(1) as u64);
        self.0.set_message(stage);
    }

    pub(super) fn advance(&self, steps: usize) {
        self.0.inc(steps as u64);
    }
}

//! What `track` tells: progress and remarks on the error output, and one line as its answer.

use indicatif::ProgressBar;
use serde::Serialize;
use serde_json::json;

use super::TrackArguments;
use super::plan::{Difference, Remedy, Transition};
use super::timeline::Skipped;
use crate::failure::Failure;
use crate::printer::Printer;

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
    /// The transitions that the store did not have, corrections included.
    pub(super) new: usize,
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

    pub(super) fn files(&mut self, without_status: &[String], skipped: &[Skipped]) {
        for path in without_status.iter().filter(|_| self.arguments.verbose) {
            self.printer.remark_or(&json!({"kind": "without_status", "path": path}), || format!("{path}: no status"));
        }
        if !without_status.is_empty() && !self.arguments.verbose {
            let files = counted(without_status.len(), "file");
            self.printer.remark(format!("{files} without a status; --verbose names each"));
        }
        for Skipped { path, reason } in skipped {
            let value = json!({"kind": "skipped", "path": path, "reason": reason});
            self.printer.remark_or(&value, || format!("{path}: skipped: {reason}"));
        }
    }

    pub(super) fn new_transition(&mut self, Transition { artifact, id, status, time }: &Transition) {
        if self.arguments.verbose || self.arguments.dry_run {
            let time = time.to_text();
            let value = json!({
                "kind": "new", "artifact_id": artifact, "transition_id": id, "status": status, "occurred_at": time,
            });
            let second = time.split('.').next().unwrap_or_default();
            self.printer.remark_or(&value, || format!("{second}Z  {artifact}: {status}"));
        }
    }

    pub(super) fn conclude(self, differences: &[Difference], totals: &Totals) -> Result<(), Failure> {
        self.progress.0.finish_and_clear();
        for Difference { artifact, in_git, winner, remedy } in differences {
            let value = json!({
                "kind": "different", "artifact_id": artifact, "status_in_git": in_git,
                "status": winner.as_ref().map(|winner| &winner.status),
                "transition_id": winner.as_ref().map(|winner| &winner.id),
            });
            self.printer.remark_or(&value, || match (winner, remedy) {
                (None, _) => format!("{artifact}: {in_git:?} in git, but retired in the store; see plimsoll undelete"),
                (Some(Transition { status, id, .. }), Remedy::None) => {
                    format!("{artifact}: {in_git:?} in git, but {status:?} in the store, by another writer ({id})")
                }
                (Some(winner), _) => format!("{artifact}: {in_git:?} in git, but {:?} in the store", winner.status),
            });
        }
        if differences.iter().any(|difference| matches!(difference.remedy, Remedy::Force(_))) {
            self.printer.remark(
                "If this checkout is old, the store is right. After a force push or with another --field, add --force.",
            );
        }
        let mut value = json!(totals);
        value["dry_run"] = self.arguments.dry_run.into();
        let Totals { artifacts, transitions, new, .. } = *totals;
        let end = if self.arguments.dry_run { " (dry run: nothing was posted)" } else { "" };
        self.printer.answer(&value, || {
            format!("{}, {}, {new} new{end}", counted(artifacts, "artifact"), counted(transitions, "transition"))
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

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

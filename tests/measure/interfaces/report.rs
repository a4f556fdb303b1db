//! The table of all timings.

use std::fmt::Write as _;

use super::job::{Job, Line, first_word};
use crate::table::digits;

/// The median times of a job.
pub(super) struct Row {
    pub(super) line: Line,
    pub(super) job: Job,
    pub(super) small_s: f64,
    pub(super) large_s: f64,
    /// With the large data set.
    pub(super) baseline_s: f64,
}

impl Row {
    /// A sentence about the job, if it grows faster than it declares.
    pub(super) fn excess(&self) -> Option<String> {
        let (name, growth, declared) = (self.name(), digits(self.growth()), self.job.growth);
        let sentence = format!("{name} takes {growth} times as long, but its cost should be {}.", declared.name());
        (self.growth() > declared.limit()).then_some(sentence)
    }

    fn growth(&self) -> f64 {
        self.large_s / self.small_s
    }

    fn ratio(&self) -> f64 {
        self.large_s / self.baseline_s
    }

    fn name(&self) -> String {
        let action = self.line.action();
        let action = action.strip_prefix("rust ").or_else(|| action.strip_prefix("npm ")).unwrap_or(action);
        self.line.note.map_or_else(|| format!("`{action}`"), |note| format!("`{action}`, {note}"))
    }

    fn interface(&self) -> &'static str {
        match first_word(self.line.action()) {
            ("plimsoll", _) => "command",
            ("rust", _) => "Rust client",
            ("npm", _) => "npm client",
            (_, path) if path.starts_with("/console") => "console",
            _ => "HTTP",
        }
    }
}

/// The rows with the worst ratio first, and then a list of the faults.
pub(super) fn markdown(mut rows: Vec<Row>, faults: &[String]) -> String {
    rows.sort_by(|one, other| other.ratio().total_cmp(&one.ratio()));
    let mut text = "| job | interface | small, ms | large, ms | growth | declared | baseline | its ms | ratio |\n\
        |---|---|--:|--:|--:|---|---|--:|--:|\n"
        .to_owned();
    for row in rows {
        let (name, interface, Job { growth: declared, baseline }) = (row.name(), row.interface(), row.job);
        let [small, large, floor] = [row.small_s, row.large_s, row.baseline_s].map(|seconds| digits(seconds * 1e3));
        let (growth, declared, ratio) = (digits(row.growth()), declared.name(), digits(row.ratio()));
        let cells = [&name, interface, &small, &large, &growth, declared, baseline, &floor, &ratio];
        writeln!(text, "| {} |", cells.join(" | ")).expect("a string grows");
    }
    text.push('\n');
    text.extend(faults.iter().map(|fault| format!("- {fault}\n")));
    text
}

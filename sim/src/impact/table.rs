//! The table with a row for each region: of one run, and with the worst values of many.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{INFINITE, shown_or_infinite};

const COLUMNS: [&str; 7] = [
    "posts refused",
    "reads failed",
    "greatest staleness",
    "without ledger",
    "writes lost",
    "catch-up",
    "slowest post",
];

const EARLY_FAULT: &str =
    "a fault began before the new cluster had formed: begin it later to see its effect on a running cluster";

/// What the users of each region saw in one run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub(super) rows: Vec<Row>,
    pub(super) leaders: Vec<String>,
    pub(super) has_early_fault: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Row {
    pub(super) region: String,
    pub(super) posts: u64,
    pub(super) posts_refused: u64,
    pub(super) reads: u64,
    pub(super) reads_failed: u64,
    pub(super) staleness: Option<Duration>,
    pub(super) ledger_outage: Option<Duration>,
    pub(super) writes_lost: u64,
    pub(super) catch_up: Duration,
    pub(super) slowest_post: Option<Duration>,
    pub(super) slowest_read: Option<Duration>,
}

/// The value of a cell. Within a column, the greater value is the worse one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Figure {
    NotMeasured,
    Failures { failed: u64, of: u64 },
    Count(u64),
    Time(Duration),
}

impl Figure {
    fn is_harmless(self) -> bool {
        matches!(
            self,
            Self::NotMeasured | Self::Failures { failed: 0, .. } | Self::Count(0) | Self::Time(Duration::ZERO)
        )
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::NotMeasured => formatter.write_str("-"),
            Self::Failures { failed, of } => write!(formatter, "{failed} of {of}"),
            Self::Count(count) => write!(formatter, "{count}"),
            Self::Time(time) => formatter.write_str(&shown_or_infinite(time)),
        }
    }
}

impl Row {
    fn figures(&self) -> [Figure; COLUMNS.len()] {
        [
            Figure::Failures { failed: self.posts_refused, of: self.posts },
            Figure::Failures { failed: self.reads_failed, of: self.reads },
            self.staleness.map_or(Figure::NotMeasured, Figure::Time),
            self.ledger_outage.map_or(Figure::NotMeasured, Figure::Time),
            Figure::Count(self.writes_lost),
            Figure::Time(self.catch_up),
            self.slowest_post.map_or(Figure::NotMeasured, Figure::Time),
        ]
    }
}

impl Table {
    /// The cells as text, with the heading in the first line.
    pub(crate) fn lines(&self) -> Vec<Vec<String>> {
        let rows = self.rows.iter().map(|row| line(&row.region, row.figures()));
        std::iter::once(line("region", COLUMNS)).chain(rows).collect()
    }

    /// The sentences that a reader needs beside the figures.
    pub(crate) fn notes(&self) -> Vec<&str> {
        let early_fault = self.has_early_fault.then_some(EARLY_FAULT);
        early_fault.into_iter().chain(self.leaders.iter().map(String::as_str)).collect()
    }

    /// The measured figures as names and values, such as `eu.staleness_ms` and `42`.
    pub(crate) fn properties(&self) -> Vec<(String, String)> {
        let mut properties = Vec::new();
        for row in &self.rows {
            let counts = [
                ("posts", row.posts),
                ("posts_refused", row.posts_refused),
                ("reads", row.reads),
                ("reads_failed", row.reads_failed),
                ("writes_lost", row.writes_lost),
            ];
            for (key, count) in counts {
                properties.push((format!("{}.{key}", row.region), count.to_string()));
            }
            let times = [
                ("staleness", row.staleness),
                ("ledger_outage", row.ledger_outage),
                ("catch_up", Some(row.catch_up)),
                ("slowest_post", row.slowest_post),
                ("slowest_read", row.slowest_read),
            ];
            for (key, time) in times {
                let value = match time {
                    None => continue,
                    Some(INFINITE) => "Infinity".to_owned(),
                    Some(time) => time.as_millis().to_string(),
                };
                properties.push((format!("{}.{key}_ms", row.region), value));
            }
        }
        properties
    }
}

impl fmt::Display for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for note in self.notes() {
            writeln!(formatter, "{note}")?;
        }
        write_aligned(formatter, &self.lines())
    }
}

/// The worst value of each cell over the runs of one scenario, with the first seed that had it.
#[derive(Debug, Clone, Default)]
pub struct WorstCases {
    first: Table,
    rows: Vec<[(Figure, u64); COLUMNS.len()]>,
    runs: u64,
    runs_without_table: u64,
    runs_with_early_fault: u64,
}

impl WorstCases {
    /// Adds a run. It has no table if its process has died.
    pub fn add(&mut self, seed: u64, table: Option<&Table>) {
        let Some(table) = table else {
            self.runs_without_table += 1;
            return;
        };
        if self.runs == 0 {
            self.first = table.clone();
            self.rows = vec![[(Figure::NotMeasured, seed); COLUMNS.len()]; table.rows.len()];
        }
        self.runs += 1;
        self.runs_with_early_fault += u64::from(table.has_early_fault);
        for (cells, row) in self.rows.iter_mut().zip(&table.rows) {
            for ((worst, worst_seed), figure) in cells.iter_mut().zip(row.figures()) {
                if figure > *worst {
                    *worst = figure;
                    *worst_seed = seed;
                }
            }
        }
    }
}

impl fmt::Display for WorstCases {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.runs, self.runs_without_table) {
            (0, _) => return Ok(()),
            (1, 0) => return self.first.fmt(formatter),
            (runs, 0) => writeln!(formatter, "the worst values of {runs} runs:")?,
            (runs, others) => {
                let all = runs + others;
                writeln!(formatter, "the worst values of {runs} of {all} runs; the others ended without figures:")?;
            }
        }
        let cell = |(figure, seed): (Figure, u64)| {
            if figure.is_harmless() { figure.to_string() } else { format!("{figure} (seed {seed})") }
        };
        let mut lines = vec![line("region", COLUMNS)];
        for (row, cells) in self.first.rows.iter().zip(&self.rows) {
            lines.push(line(&row.region, cells.map(cell)));
        }
        write_aligned(formatter, &lines)?;
        if self.runs_with_early_fault > 0 {
            writeln!(formatter, "in {} of these runs, {EARLY_FAULT}", self.runs_with_early_fault)?;
        }
        Ok(())
    }
}

fn line(region: &str, cells: impl IntoIterator<Item: ToString>) -> Vec<String> {
    std::iter::once(region.to_owned()).chain(cells.into_iter().map(|cell| cell.to_string())).collect()
}

fn write_aligned(formatter: &mut fmt::Formatter<'_>, lines: &[Vec<String>]) -> fmt::Result {
    let width = |column: usize| lines.iter().map(|line| line[column].len()).max().unwrap_or_default();
    for line in lines {
        let padded: Vec<String> = line.iter().zip(0..).map(|(cell, at)| format!("{cell:0$}", width(at))).collect();
        writeln!(formatter, "{}", padded.join("  ").trim_end())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(posts_refused: u64, staleness: Duration) -> Table {
        let row = Row { region: "eu".into(), posts: 50, posts_refused, staleness: Some(staleness), ..Row::default() };
        Table { rows: vec![row], ..Table::default() }
    }

    #[test]
    fn each_cell_has_its_own_worst_seed_and_missing_runs_are_counted() {
        let mut worst = WorstCases::default();
        worst.add(7, Some(&table(3, Duration::from_secs(9))));
        worst.add(8, Some(&table(1, INFINITE)));
        worst.add(9, None);
        let expected = "the worst values of 2 of 3 runs; the others ended without figures:\n\
            region  posts refused     reads failed  greatest staleness  without ledger  writes lost  catch-up  slowest post\n\
            eu      3 of 50 (seed 7)  0 of 0        infinite (seed 8)   -               0            0ms       -\n";
        assert_eq!(worst.to_string(), expected);
    }

    #[test]
    fn a_figure_that_was_not_measured_is_no_property() {
        let properties = table(0, INFINITE).properties();
        assert!(properties.contains(&("eu.staleness_ms".into(), "Infinity".into())));
        assert!(properties.iter().all(|(name, _)| name != "eu.ledger_outage_ms"));
    }
}

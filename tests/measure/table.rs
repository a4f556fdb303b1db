//! The rows of what was found.

use std::fmt::Display;

use plimsoll_tests::comparison::{Better, Figure};

/// A Markdown table, printed row by row.
#[derive(Default)]
pub(crate) struct Table {
    has_header: bool,
    missed: u32,
    /// In the order of their rows, which is the same in each run of a measure.
    pub(crate) figures: Vec<Figure>,
}

impl Table {
    /// A whole table of another program, which has checked its own limits.
    pub(crate) fn quote(&mut self, markdown: &str, is_met: bool) {
        print!("{markdown}");
        self.missed += u32::from(!is_met);
    }

    /// A result that is not judged.
    pub(crate) fn row(&mut self, what: &str, found: impl Display) {
        self.print(&format!("| {what} | | {found} | |"));
    }

    /// A time or a size, which must not be higher than in the previous release.
    pub(crate) fn cost(&mut self, what: &str, found: f64, unit: &str) {
        self.figure(what, Better::Lower, found, unit);
    }

    /// A rate, which must not be lower than in the previous release.
    pub(crate) fn rate(&mut self, what: &str, found: f64, unit: &str) {
        self.figure(what, Better::Higher, found, unit);
    }

    fn figure(&mut self, what: &str, better: Better, value: f64, unit: &str) {
        self.row(what, with_unit(digits(value), unit));
        self.figures.push(Figure { what: what.to_owned(), better, value });
    }

    /// A result with a fixed upper limit.
    pub(crate) fn at_most(&mut self, what: &str, limit: f64, found: f64, unit: &str) {
        self.judge(what, &format!("≤ {limit}"), found, found <= limit, unit);
    }

    /// A result with a fixed lower limit.
    pub(crate) fn at_least(&mut self, what: &str, limit: f64, found: f64, unit: &str) {
        self.judge(what, &format!("≥ {limit}"), found, found >= limit, unit);
    }

    fn judge(&mut self, what: &str, limit: &str, found: f64, is_met: bool, unit: &str) {
        let verdict = if is_met { "met" } else { "**missed**" };
        self.print(&format!(
            "| {what} | {} | {} | {verdict} |",
            with_unit(limit, unit),
            with_unit(digits(found), unit)
        ));
        self.missed += u32::from(!is_met);
    }

    fn print(&mut self, row: &str) {
        if !std::mem::replace(&mut self.has_header, true) {
            println!("| | limit | found | |\n|---|---|---|---|");
        }
        println!("{row}");
    }

    /// Whether no fixed limit was missed.
    pub(crate) const fn is_met(&self) -> bool {
        self.missed == 0
    }
}

fn with_unit(number: impl Display, unit: &str) -> String {
    format!("{number} {unit}").trim_end().to_owned()
}

/// A number with three digits that say something.
pub(crate) fn digits(number: f64) -> String {
    match number.abs() {
        10_000.0.. => format!("{:.0}", (number / 100.0).round() * 100.0),
        100.0.. => format!("{number:.0}"),
        10.0.. => format!("{number:.1}"),
        _ => format!("{number:.2}"),
    }
}

//! Tables for a terminal, and the short forms of their cells.

use super::lines::one_line;

/// A cell whose value is unknown or absent.
pub(crate) const NOTHING: &str = "-";

/// Rows as lines of text, with each column as wide as its widest cell. A cell stays in its line, whatever it holds.
pub(crate) fn table<const COLUMNS: usize>(rows: impl IntoIterator<Item = [String; COLUMNS]>) -> String {
    let rows: Vec<[String; COLUMNS]> = rows.into_iter().map(|row| row.map(|cell| one_line(&cell))).collect();
    let mut widths = [0; COLUMNS];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    let line = |row: &[String; COLUMNS]| {
        let cells: Vec<String> = row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
        cells.join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// A time without the part of a second.
pub(crate) fn to_the_second(time: &str) -> String {
    time.get(..19).map_or_else(|| time.to_owned(), |whole| format!("{whole}Z"))
}

/// The first seven digits of a commit's id.
pub(crate) fn short(commit: &str) -> &str {
    commit.get(..7).unwrap_or(commit)
}

//! Tables for a terminal, and the short forms of their cells.

use super::lines::one_line;

/// A cell whose value is unknown or absent.
pub(crate) const NOTHING: &str = "-";

/// A longer cell at the end of its row does not widen its column, so that it pushes no other cells off the screen.
const LAST_CELL_WIDTH_MAX: usize = 80;

/// Rows as lines of text, with each column as wide as its widest cell. A cell stays in its line, whatever it holds.
pub(crate) fn table<const COLUMNS: usize>(rows: impl IntoIterator<Item = [String; COLUMNS]>) -> String {
    let rows: Vec<[String; COLUMNS]> = rows.into_iter().map(|row| row.map(|cell| one_line(&cell))).collect();
    let mut widths = [0; COLUMNS];
    for row in &rows {
        let last = row.iter().rposition(|cell| !cell.is_empty());
        for (column, width) in row.iter().map(|cell| cell.chars().count()).enumerate() {
            if Some(column) != last || width <= LAST_CELL_WIDTH_MAX {
                widths[column] = widths[column].max(width);
            }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_last_cell_does_not_widen_its_column() {
        let long = "x".repeat(LAST_CELL_WIDTH_MAX + 1);
        let rows = [["head", "4f1c2e9", "Repair it"], ["broken", &long, ""]].map(|row| row.map(str::to_owned));
        assert_eq!(table(rows), format!("head    4f1c2e9  Repair it\nbroken  {long}"));
    }
}

//! Tables for a terminal, and the short forms of their cells.

use super::lines::one_line;

/// A cell whose value is unknown or absent.
pub(crate) const NOTHING: &str = "-";

/// A longer cell at the end of its row does not widen its column, so that it pushes no other cells off the screen.
const LAST_CELL_WIDTH_MAX: usize = 80;

/// Rows as lines of text, with each column as wide as its widest cell. A cell stays in its line, whatever it holds.
pub(crate) fn table<const COLUMNS: usize>(rows: impl IntoIterator<Item = [String; COLUMNS]>) -> String {
    Columns::default().lines(rows.into_iter().map(Vec::from).collect()).join("\n")
}

/// The widths of the columns of a table that is printed in parts. A later part can only widen them.
#[derive(Default)]
pub(super) struct Columns {
    widths: Vec<usize>,
}

impl Columns {
    /// The lines of the next part.
    pub(super) fn lines(&mut self, mut rows: Vec<Vec<String>>) -> Vec<String> {
        for cell in rows.iter_mut().flatten() {
            *cell = one_line(cell);
        }
        for row in &rows {
            self.widths.resize(self.widths.len().max(row.len()), 0);
            let last = row.iter().rposition(|cell| !cell.is_empty());
            for (column, width) in row.iter().map(|cell| cell.chars().count()).enumerate() {
                if Some(column) != last || width <= LAST_CELL_WIDTH_MAX {
                    self.widths[column] = self.widths[column].max(width);
                }
            }
        }
        let line = |row: &Vec<String>| {
            let cells = row.iter().zip(&self.widths).map(|(cell, &width)| format!("{cell:<width$}"));
            Vec::from_iter(cells).join("  ").trim_end().to_owned()
        };
        rows.iter().map(line).collect()
    }
}

/// A text that ends with `…` if it is too long.
pub(crate) fn shortened(text: &str, columns_max: usize) -> String {
    if text.chars().count() <= columns_max {
        return text.to_owned();
    }
    text.chars().take(columns_max - 1).chain(['…']).collect()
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

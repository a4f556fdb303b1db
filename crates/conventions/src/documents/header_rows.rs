//! Fields in the tables of a header: a row for each field, or a column for each above a single row.

use super::header_lines::{field_at, prose_value};
use super::languages::is_status_label;
use super::markup::words;
use super::outline::indent;
use super::tables::{self, describes_data, is_column, is_head};
use super::written::Written;
use super::{neighbours, wording};

type Row = Vec<String>;

/// The labels and values.
pub(super) fn fields(header: &[&str]) -> Vec<(String, Written)> {
    let mut rows: Vec<Row> = header.split(|line| !is_row(line)).flat_map(pipe_table).collect();
    rows.extend(list_table(header));
    let mut fields: Vec<(String, String)> = Vec::new();
    for row in rows {
        let [label, value, ..] = &row[..] else { continue };
        match fields.last_mut() {
            Some((_, above)) if label.is_empty() => above.extend(["\n", value]),
            _ => fields.push((label.clone(), value.clone())),
        }
    }
    fields.into_iter().map(|(label, value)| (label, prose_value(&value))).collect()
}

/// `|===` delimits a table in AsciiDoc.
fn is_row(line: &str) -> bool {
    let has_cells = line.contains('|') && !line.starts_with("|=") && field_at(line, &[]).is_none();
    has_cells || is_head(&[line]) || is_continued_row(line)
}

/// MultiMarkdown continues the cells of a row between colons.
fn is_continued_row(line: &str) -> bool {
    line.starts_with(": ") && line.trim_end().ends_with(" :")
}

fn pipe_table(lines: &[&str]) -> Vec<Row> {
    let mut rows: Vec<Row> = lines.iter().map(|line| cells(line)).collect();
    // AsciiDoc can have a line for each cell.
    if rows.iter().all(|row| row.len() == 1) {
        return rows.chunks(2).map(<[Row]>::concat).collect();
    }
    if !is_head(&lines[1..]) {
        return rows;
    }
    let mut body = rows.split_off(2);
    let head = rows.swap_remove(0);
    let names_columns =
        head.iter().skip(2).any(|cell| !cell.is_empty()) || head.get(1).is_some_and(|cell| is_column(&words(cell)));
    if let [only] = &body[..] {
        let first = words(&only[0]).to_lowercase();
        let is_label = is_status_label(&first) || neighbours::is_document_field(&first);
        if !is_label && (names_columns || wording::is_known_status(&first)) {
            return head.into_iter().zip(only).map(|(label, value)| vec![label, value.clone()]).collect();
        }
    }
    if describes_data(&head) {
        return Vec::new();
    }
    if !names_columns {
        body.insert(0, head);
    }
    body
}

/// At least one.
fn cells(line: &str) -> Row {
    if is_continued_row(line) {
        return vec![String::new(), line.trim_matches([':', ' ']).replace("\\:", ":")];
    }
    tables::cells(line).into_iter().map(|cell| cell.replace("\\|", "|")).collect()
}

/// A `list-table` of reStructuredText.
fn list_table(lines: &[&str]) -> Vec<Row> {
    let row_at = |index: usize| {
        let [label, value, below @ ..] = &lines[index..] else { return None };
        let label = label.trim().strip_prefix("* - ")?;
        let mut text = vec![value.trim().strip_prefix('-')?];
        text.extend(below.iter().take_while(|line| indent(line) > indent(value)));
        Some(vec![label.to_owned(), text.join("\n")])
    };
    (0..lines.len()).filter_map(row_at).collect()
}

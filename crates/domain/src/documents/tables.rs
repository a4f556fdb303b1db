//! Values in tables: `| Status | Accepted |`.

use super::fields::Field;
use super::markup::words;
use super::outline::is_rule;

/// Beside *Status* in the first row of a table, these name a second column. Any other word there is a status.
const COLUMNS: [&str; 16] = [
    "author",
    "authors",
    "created",
    "date",
    "deciders",
    "definition",
    "description",
    "last updated",
    "meaning",
    "owner",
    "reviewers",
    "status",
    "title",
    "type",
    "updated",
    "version",
];

/// The cell beside the name, or below it in a table with a head and a single row.
pub(super) fn value(lines: &[&str], field: &Field) -> Option<String> {
    let mut named = (0..lines.len()).filter(|index| field.may_be_in(lines[*index]));
    named.find_map(|index| {
        let (above, line, below) = (&lines[..index], lines[index], &lines[index + 1..]);
        let in_next_cell = || in_next_cell(above, line, below, field).filter(|value| !is_column(value));
        in_row(line, below, field).or_else(in_next_cell).filter(|value| !value.is_empty())
    })
}

/// Whether a table lists other documents with their statuses: it has such a column, and several rows or a link before that column.
pub(super) fn is_index(lines: &[&str], field: &Field) -> bool {
    (0..lines.len()).filter(|index| field.may_be_in(lines[*index])).any(|index| {
        let below = &lines[index + 1..];
        let column = cells(lines[index]).iter().position(|cell| field.is(cell));
        let Some(column @ 1..) = column.filter(|_| is_head(below)) else { return false };
        match rows(below)[..] {
            [] => false,
            [only] => cells(only).iter().take(column).any(|cell| cell.contains(".md)")),
            _ => true,
        }
    })
}

/// Whether a row has the name in its first cell, as the header of a document has.
pub(super) fn has_pair(lines: &[&str], field: &Field) -> bool {
    lines.iter().any(|line| line.contains('|') && field.is(cells(line)[0]))
}

/// Whether these lines follow the head of a table.
fn is_head(below: &[&str]) -> bool {
    below.first().is_some_and(|next| next.contains('|') && is_rule(&next.replace(['|', ':', ' '], "")))
}

/// The rows among the lines below a head.
fn rows<'a>(below: &[&'a str]) -> Vec<&'a str> {
    below[1..].iter().copied().take_while(|line| line.contains('|')).collect()
}

fn is_column(cell: &str) -> bool {
    COLUMNS.contains(&cell.to_lowercase().as_str())
}

/// For tables that have a line for each cell. The name has to be in the first cell of its row.
fn in_next_cell(above: &[&str], line: &str, below: &[&str], field: &Field) -> Option<String> {
    let line = line.trim();
    let mut next = below.iter().map(|line| line.trim()).filter(|line| !line.is_empty());
    // A `list-table` of reStructuredText.
    if line.strip_prefix("* - ").is_some_and(|name| field.is(name)) {
        return next.next()?.strip_prefix("- ").map(words);
    }
    let before = above.last().map_or("", |line| line.trim());
    // AsciiDoc.
    if line.strip_prefix('|').is_some_and(|name| field.is(name)) && (before.is_empty() || before.starts_with("|=")) {
        return next.next()?.strip_prefix('|').map(words);
    }
    let row = [before, line]
        .into_iter()
        .chain(next.take(1))
        .collect::<String>()
        .replace("<th", "<td")
        .replace("</th", "</td");
    let mut cells =
        row.split_once("<tr")?.1.split("<td").skip(1).map(|cell| Some(cell.split_once('>')?.1.split_once("</td")?.0));
    if field.is(cells.next()??) { cells.next()?.map(words) } else { None }
}

fn in_row(line: &str, below: &[&str], field: &Field) -> Option<String> {
    let row = cells(line);
    let column = row.iter().position(|cell| field.is(cell)).filter(|_| line.contains('|'))?;
    let beside = if column == 0 { row.get(1).map(|cell| words(cell)) } else { None };
    let is_pair = |beside: &String| row[2..].iter().all(|cell| cell.is_empty()) && !is_column(beside);
    if beside.as_ref().is_some_and(is_pair) {
        return beside;
    }
    if !is_head(below) {
        // The head of a table in AsciiDoc has no rule below it.
        return beside.filter(|beside| !is_column(beside));
    }
    match rows(below)[..] {
        [only] => cells(only).get(column).map(|cell| words(cell)),
        _ => None,
    }
}

fn cells(row: &str) -> Vec<&str> {
    let row = row.trim();
    row.strip_prefix('|').unwrap_or(row).split('|').map(str::trim).collect()
}

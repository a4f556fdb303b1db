//! Values in tables: `| Status | Accepted |`.

use super::fields::Field;
use super::markup::words;
use super::outline::is_rule;
use super::vocabulary::{has, lower_words, names_other_thing};
use super::{neighbours, wording};

/// A table with such a column describes data.
const DATA_COLUMNS: &str = "constraints datatype default example nullable required tipo typ type тип 型 类型 類型 타입";

/// Such a column explains the cell before it.
const EXPLAINING_COLUMNS: &str = "condition definition description meaning notes purpose when 描述 説明 說明 说明";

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
    field.mentions(lines).into_iter().find_map(|index| value_at(lines, index, field))
}

fn value_at(lines: &[&str], index: usize, field: &Field) -> Option<String> {
    let (above, line, below) = (&lines[..index], lines[index], &lines[index + 1..]);
    let in_next_cell = || in_next_cell(above, line, below, field).filter(|value| !is_column(value));
    in_row(line, below, field).or_else(in_next_cell).filter(|value| !value.is_empty())
}

pub(super) fn status_in_header(header: &[&str], field: &Field) -> Option<String> {
    let mut values = field.mentions(header).into_iter().filter_map(|index| status_at(header, index, field));
    values.find(|value| neighbours::is_meant_as_status(value, header))
}

/// The status for the name in this line, unless its table describes data or another document.
pub(super) fn status_at(lines: &[&str], index: usize, field: &Field) -> Option<String> {
    let status = wording::declared_status(neighbours::split_value(&value_at(lines, index, field)?).0)?;
    let below = &lines[index + 1..];
    let is_own = if is_head(below) {
        let links_another = rows(below).first().is_some_and(|row| cells(row)[0].contains(".md)"));
        match cells(lines[index])[..] {
            [first, second, ..] if field.is(first) => !is_one_of("condition definition meaning when", second),
            [first, ..] if names_other_thing(first) => false,
            _ => !links_another,
        }
    } else {
        let head = head_above(lines, index);
        let explains =
            lines[index].contains("`status`") || head.get(1).is_some_and(|cell| is_one_of(EXPLAINING_COLUMNS, cell));
        !describes_data(&head) && (!explains || wording::is_known_status(&status))
    };
    (is_own && !neighbours::is_in_data_model(lines, index)).then_some(status)
}

/// Whether a table with these columns lists the fields of a data model.
pub(super) fn describes_data(head: &[impl AsRef<str>]) -> bool {
    // `| Title | Add a type |` is a row of a header.
    let is_title = |cell: &str| words(cell).eq_ignore_ascii_case("title");
    head.split_first().is_some_and(|(first, others)| {
        !is_title(first.as_ref()) && others.iter().any(|cell| is_one_of(DATA_COLUMNS, cell.as_ref()))
    })
}

fn is_one_of(names: &str, cell: &str) -> bool {
    lower_words(cell).last().is_some_and(|word| has(names, word))
}

/// Whether the line is the head of a list that happens to have a single row: `| Task | Status |`, but not `| Date | Status |`.
pub(super) fn lists_other_things(lines: &[&str], index: usize, field: &Field) -> bool {
    let first = cells(lines[index])[0];
    is_head(&lines[index + 1..]) && !field.is(first) && !neighbours::is_document_field(first)
}

/// The names of the columns of the table that a row is in.
fn head_above<'a>(lines: &[&'a str], row: usize) -> Vec<&'a str> {
    let mut above = (0..row).rev().take_while(|index| lines[*index].contains('|'));
    above.find(|index| is_head(&lines[index + 1..])).map(|index| cells(lines[index])).unwrap_or_default()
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
pub(super) fn is_head(below: &[&str]) -> bool {
    below.first().is_some_and(|next| next.contains('|') && is_rule(&next.replace(['|', ':', ' '], "")))
}

/// The rows among the lines below a head.
fn rows<'a>(below: &[&'a str]) -> Vec<&'a str> {
    below[1..].iter().copied().take_while(|line| line.contains('|')).collect()
}

pub(super) fn is_column(cell: &str) -> bool {
    let name = cell.to_lowercase();
    COLUMNS.contains(&name.as_str()) || has(EXPLAINING_COLUMNS, &name) || neighbours::is_document_field(&name)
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
    None
}

fn in_row(line: &str, below: &[&str], field: &Field) -> Option<String> {
    let row = cells(line);
    let column = row.iter().position(|cell| field.is(cell)).filter(|_| line.contains('|'))?;
    let beside = if column == 0 { row.get(1).map(|cell| words(cell)) } else { None };
    // If statuses or codes are below the name, it is a column header, regardless of the next cell.
    let is_value = |cell: &str| wording::is_known_status(cell) || cell.starts_with(char::is_numeric);
    let heads_column = is_head(below) && rows(below).iter().take(2).any(|row| is_value(&words(cells(row)[0])));
    let is_pair = |beside: &String| {
        let names_column = is_column(beside) || (heads_column && !wording::is_known_status(beside));
        row[2..].iter().all(|cell| cell.is_empty()) && !names_column
    };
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

/// At least one. `\|` is a bar within a cell.
pub(super) fn cells(row: &str) -> Vec<&str> {
    let row = row.trim();
    let mut before = ' ';
    let is_border = |character| std::mem::replace(&mut before, character) != '\\' && character == '|';
    row.strip_prefix('|').unwrap_or(row).split(is_border).map(str::trim).collect()
}

//! Rewrites the tables and definition lists of HTML as tables of Markdown, so that one set of rules reads them all.

use std::borrow::Cow;

use super::markup::{LINE_BYTES_MAX, words};
use super::tables::is_column;

const STARTS: [&str; 2] = ["<table", "<dl"];
const ENDS: [&str; 2] = ["</table>", "</dl>"];

#[derive(Default)]
struct Cell {
    html: String,
    is_heading: bool,
}

pub(super) fn as_markdown(text: &str) -> Cow<'_, str> {
    if !text.lines().any(|line| start_in(line).is_some()) {
        return Cow::Borrowed(text);
    }
    let lines: Vec<&str> = text.lines().collect();
    let (mut result, mut next) = (Vec::new(), 0);
    while let Some(line) = lines.get(next) {
        let Some(start) = start_in(line) else {
            result.push((*line).to_owned());
            next += 1;
            continue;
        };
        let length = count_lines(&lines[next..]);
        let html = lines[next..next + length].join("\n");
        let (table, after) = html[start..].split_at(end_in(&html[start..]).unwrap_or(html.len() - start));
        let margin = &line[..line.len() - line.trim_start().len()];
        // The text around it may open or close a comment.
        let around = |text: &str| Some(text.to_owned()).filter(|text| !text.trim().is_empty());
        result.extend(around(&line[..start]));
        result.extend(markdown_lines(rows(table)).iter().map(|row| format!("{margin}{row}")));
        result.extend(around(after));
        next += length;
    }
    Cow::Owned(result.join("\n"))
}

/// Where a table begins in a line of HTML. One that a sentence mentions does not count.
fn start_in(line: &str) -> Option<usize> {
    let lower = line.trim_start().starts_with('<').then(|| line.to_ascii_lowercase())?;
    STARTS.iter().filter_map(|start| lower.find(start)).min()
}

fn end_in(html: &str) -> Option<usize> {
    let lower = html.to_ascii_lowercase();
    ENDS.iter().filter_map(|end| Some(lower.find(end)? + end.len())).min()
}

/// How many of these lines belong to the table that begins in the first. One that is never closed ends with its paragraph.
fn count_lines(lines: &[&str]) -> usize {
    let is_outside = |line: &str| line.starts_with("# ") || line.starts_with("## ") || start_in(line).is_some();
    let lines = &lines[..1 + lines[1..].iter().take_while(|line| !is_outside(line)).count()];
    match lines.iter().position(|line| end_in(line).is_some()) {
        Some(last) => last + 1,
        None => lines.iter().take_while(|line| !line.trim().is_empty()).count(),
    }
}

/// HTML lets a writer leave out the end tags of rows and cells.
fn rows(html: &str) -> Vec<Vec<Cell>> {
    let mut parts = html.split("<!--");
    let mut visible = parts.next().unwrap_or_default().to_owned();
    visible.extend(parts.filter_map(|part| Some(part.split_once("-->")?.1)));
    let (mut rows, mut is_in_cell) = (Vec::<Vec<Cell>>::new(), false);
    for piece in visible.split('<').skip(1) {
        let name = piece.split(|character: char| character == '>' || character.is_whitespace()).next();
        let name = name.unwrap_or_default().to_ascii_lowercase();
        let text = piece.split_once('>').map_or("", |(_, text)| text);
        if matches!(name.as_str(), "tr" | "dt") {
            rows.push(Vec::new());
        }
        let Some(row) = rows.last_mut() else { continue };
        match (name.as_str(), row.last_mut()) {
            ("td" | "th" | "dt" | "dd", _) => {
                row.push(Cell { html: text.to_owned(), is_heading: name == "th" });
                is_in_cell = true;
            }
            ("/td" | "/th" | "/dt" | "/dd" | "/tr" | "/thead" | "/tbody" | "/table" | "/dl", _) => is_in_cell = false,
            ("ul" | "/ul" | "ol" | "/ol" | "li" | "/li" | "p" | "/p", Some(cell)) if is_in_cell => {
                cell.html.extend([" ", text]);
            }
            (_, Some(cell)) if is_in_cell => cell.html.extend(["<", piece]),
            _ => {}
        }
    }
    rows
}

fn markdown_lines(mut rows: Vec<Vec<Cell>>) -> Vec<String> {
    // A cell that spans the table is a caption.
    let cells_min = if rows.iter().any(|row| row.len() > 1) { 2 } else { 1 };
    rows.retain(|row| row.len() >= cells_min);
    let mut lines: Vec<String> =
        rows.iter().map(|row| row.iter().map(markdown_cell).collect::<String>() + "|").collect();
    let has_head = rows.first().is_some_and(|first| {
        first.iter().all(|cell| cell.is_heading)
            || first.len() > 2
            || first.get(1).is_some_and(|cell| is_column(&words(&cell.html)))
    });
    if has_head {
        lines.insert(1, "|---|".to_owned());
    }
    lines
}

fn markdown_cell(Cell { html, .. }: &Cell) -> String {
    // `words` would cut a long text.
    let text = if html.len() > LINE_BYTES_MAX { html.replace('\n', " ") } else { words(html) };
    format!("| {} ", text.replace('|', "\\|"))
}

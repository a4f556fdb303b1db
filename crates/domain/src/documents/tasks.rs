//! The progress of a `tasks.md`, as Kiro, OpenSpec and spec-kit write it.
//!
//! An open task that is overlooked gives a false *Done*. So an unknown symbol counts as open, and a fence or a comment that is never closed
//! hides nothing. `examples` does not serve here: it keeps a fence below the title, and knows the markup of other formats.

use super::format::Format;
use super::languages;
use super::markup::{is_item, without_bullets};
use super::outline::{Heading, Outline, indent};
use super::vocabulary::{has, lower_words};
use crate::id::Title;

/// A heading with only these words does not say what the tasks are for.
const GENERIC_WORDS: &str = "and breakdown checklist development do document execution implementation items list md overview plan \
    steps task tasklist tasks to todo todos work";

/// The minimum extra indentation of a nested item, in columns.
const NESTED_INDENT: usize = 2;

/// Outside a list, a block with this indent is code.
const CODE_INDENT: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Checkbox {
    Ticked,
    Open,
    /// Kiro's `- [ ]*`.
    Optional,
    /// It has boxes below it, which count in its place.
    Parent,
    /// It is open, and all boxes below it are optional.
    OpenParent,
}

/// The checkboxes of a file.
pub(super) struct TaskList(Vec<Checkbox>);

/// An item of a list that later lines can be nested in.
struct Item {
    indent: usize,
    /// The index of its checkbox.
    checkbox: Option<usize>,
}

impl TaskList {
    /// `None` if there is no checkbox.
    pub(super) fn of(lines: &[&str]) -> Option<Self> {
        let mut boxes: Vec<Checkbox> = Vec::new();
        let mut items: Vec<Item> = Vec::new();
        let mut is_in_paragraph = false;
        for line in without_fences_and_comments(lines) {
            let line = line.trim_start_matches('>');
            let indent = indent(line);
            let is_code = items.is_empty() && !is_in_paragraph && indent >= CODE_INDENT;
            if line.trim().is_empty() || is_code {
                is_in_paragraph = false;
                continue;
            }
            let checkbox = checkbox(line);
            let begins_item = checkbox.is_some() || is_item(line);
            let is_heading = line.starts_with('#');
            if begins_item || is_heading || !is_in_paragraph {
                items.retain(|item| item.indent + NESTED_INDENT <= indent);
            }
            is_in_paragraph = !is_heading;
            if let Some(child) = checkbox
                && let Some(parent) = items.iter().rev().find_map(|item| item.checkbox)
            {
                boxes[parent] = match (boxes[parent], child) {
                    (Checkbox::Open | Checkbox::OpenParent, Checkbox::Optional) => Checkbox::OpenParent,
                    _ => Checkbox::Parent,
                };
            }
            if begins_item {
                items.push(Item { indent, checkbox: checkbox.map(|_| boxes.len()) });
            }
            boxes.extend(checkbox);
        }
        (!boxes.is_empty()).then_some(Self(boxes))
    }

    /// `None` if no box counts.
    pub(super) fn progress(&self) -> Option<String> {
        let count = |kind: Checkbox| self.0.iter().filter(|checkbox| **checkbox == kind).count();
        let ticked = count(Checkbox::Ticked);
        let mut open = count(Checkbox::Open);
        if open == 0 {
            // No box stands for these tasks, but the list is not done without them.
            open = count(Checkbox::OpenParent);
        }
        let state = match (ticked, open) {
            (0, 0) => return None,
            (0, _) => "Not started",
            (_, 0) => "Done",
            _ => "In progress",
        };
        Some(format!("{state} ({ticked}/{})", ticked + open))
    }
}

/// The box that an item of a list begins with. spec-kit's `[P]` is none, and neither is the link `[x](x.md)`.
fn checkbox(line: &str) -> Option<Checkbox> {
    let text = if is_item(line) { without_bullets(line) } else { line.trim_start().strip_prefix(['-', '*', '+'])? };
    let (mark, after) = text.strip_prefix('[')?.split_once(']')?;
    let is_link = after.starts_with('(') && !mark.trim().is_empty();
    // Formatters escape the star.
    let after_star = after.trim_start_matches('\\').strip_prefix('*');
    let is_optional =
        after_star.is_some_and(|rest| !rest.starts_with(|next: char| next == '*' || next.is_alphabetic()));
    match mark.trim().trim_end_matches('\u{fe0f}') {
        _ if is_link => None,
        "x" | "X" | "✓" | "✔" | "✅" => Some(Checkbox::Ticked),
        "o" | "WIP" | "wip" => Some(Checkbox::Open),
        other if other.chars().count() > 1 || other.contains(char::is_alphanumeric) => None,
        _ if is_optional => Some(Checkbox::Optional),
        _ => Some(Checkbox::Open),
    }
}

/// Keeps the first line of each such block, which can be a task with a comment at its end.
fn without_fences_and_comments<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let mut kept = Vec::new();
    // So that the rest of the file is searched only once for each of them.
    let mut missing_ends = Vec::new();
    let mut rest = lines;
    while let Some((line, below)) = rest.split_first() {
        kept.push(*line);
        rest = below;
        let Some(end) = end_of_block(line).filter(|end| !missing_ends.contains(end)) else { continue };
        match below.iter().position(|line| closes(line, end)) {
            Some(last) => rest = &below[last + 1..],
            None => missing_ends.push(end),
        }
    }
    kept
}

/// If the line opens a fence, a comment or `<pre>`, the text that closes it.
fn end_of_block(line: &str) -> Option<&str> {
    let text = without_bullets(line);
    for mark in ['`', '~'] {
        let language = text.trim_start_matches(mark);
        let fence = &text[..text.len() - language.len()];
        if fence.len() >= 3 && !language.contains(mark) {
            return Some(fence);
        }
    }
    if text.starts_with("<pre") && !text.contains("</pre>") {
        return Some("</pre>");
    }
    let (before, inside) = text.rsplit_once("<!--")?;
    let is_in_code = before.matches('`').count() % 2 == 1;
    (!is_in_code && !inside.contains("-->")).then_some("-->")
}

fn closes(line: &str, end: &str) -> bool {
    if !end.starts_with(['`', '~']) {
        return line.contains(end);
    }
    let text = line.trim_start_matches(['>', ' ', '\t']).trim_end();
    text.starts_with(end) && text.trim_start_matches(['`', '~']).is_empty()
}

/// The text above the first task and the first group of tasks. A status or a heading further down is not that of the whole list.
pub(super) fn preface<'a>(outline: &Outline<'a>) -> Outline<'a> {
    let first_task = outline.lines.iter().position(|line| checkbox(line).is_some());
    let first_group = outline.headings.iter().find(|(_, heading)| begins_group(heading)).map(|(index, _)| *index);
    let end = first_task.into_iter().chain(first_group).min().unwrap_or(outline.lines.len());
    Outline::of(outline.lines[..end].to_vec())
}

fn begins_group(heading: &Heading<'_>) -> bool {
    let is_numbered = heading.text.starts_with("1. ") || heading.text.starts_with("Phase 1");
    let is_of_whole_list = heading.level == 1 || heading.introduces_header() || is_generic(heading.text);
    is_numbered || !is_of_whole_list
}

fn is_generic(title: &str) -> bool {
    lower_words(title).iter().all(|word| has(GENERIC_WORDS, word) || has(languages::TASK_LIST_WORDS, word))
}

/// The name of the folder of a task list. `None` for other files, and at the top of the repository.
pub(crate) fn task_list_folder(path: &[u8]) -> Option<&str> {
    if Format::of(path) != Format::TaskList {
        return None;
    }
    str::from_utf8(path).ok()?.rsplit('/').nth(1)
}

/// The title of the file at a path: the one in its text, or the name of its folder for a task list that has none of its own.
pub(crate) fn title_at(path: &[u8], in_text: Option<Title>) -> Option<Title> {
    match task_list_folder(path) {
        Some(folder) if in_text.as_ref().is_none_or(|title| is_generic(title.as_str())) => Title::parse(folder).ok(),
        _ => in_text,
    }
}

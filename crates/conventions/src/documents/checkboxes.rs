//! Finds the boxes in a line of a task list.
//!
//! People put anything into a box. So brackets at the start of a task are a box, unless they are known to be a link or a label.

use std::collections::BTreeSet;

use super::markup::{LINE_BYTES_MAX, is_item, without_bullets};
use super::vocabulary::{self, Opening, has, lower_words};
use super::wording;

const TICKS: &str = "x х ｘ ✓ ✔ ✅ ☑ √";

/// These are boxes even in the middle of a line.
const PLAIN_OPEN_MARKS: [&str; 4] = [" ", "-", "~", "/"];

/// Marks, or words in a mark, that say that work has begun.
const STARTED: &str = "- ~ / > … ... 🔄 🚧 ⏳ active doing ongoing partial progress review running started wip";

/// In place of a tick, these count as started. After a name, as in `## Phase 1 [done]`, they are only a remark.
const FINISHED: &str = "complete completed done finished implemented resolved";

/// Words for work that is put off.
const PUT_OFF: &str = "blocked deferred failed hold later skip skipped tbd todo";

/// Empty boxes that need no brackets.
const DRAWN_BOXES: [&str; 9] = ["( )", "【 】", "⏳", "☐", "□", "⬜", "◻", "🔲", ":white_large_square:"];

/// The labels that spec-kit explains in each list, and names of documents, without their numbers: `[P]`, `[US1]`, `[RFC 7231]`.
const LABELS: &str = "adr id p rfc story us usn usx";

/// The alerts of GitHub, which may have a title after them.
const ALERTS: &str = "!caution !important !note !tip !warning";

/// No task begins with one of these, so brackets before them are part of a sentence.
const CONNECTIVES: &str = "and are as instead is means or when";

const EMPHASIS: [char; 5] = ['*', '_', '~', '\\', ' '];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark {
    Ticked,
    Empty,
    Started,
    /// Kiro's `- [ ]*`.
    Optional,
    /// A symbol or a status, such as `[!]` or `[blocked]`.
    Flagged,
    /// It may be no task at all. It counts as open, but does not make a file a task list.
    Unknown,
}

pub(super) struct Checkbox<'a> {
    pub(super) mark: Mark,
    /// The text before it in its item, heading or cell.
    pub(super) before: &'a str,
    inside: &'a str,
    pub(super) after: &'a str,
}

impl Checkbox<'_> {
    /// A single word that is no status, such as `[MVP]` or `[Backend]`. A title may have any name, such as `[SHOP-12]`.
    pub(super) fn may_be_tag_of(&self, heading: &str) -> bool {
        let is_word = self.inside.chars().all(|letter| letter.is_ascii_alphanumeric());
        let is_title = heading.starts_with("# ");
        self.mark == Mark::Unknown && !self.is_letter() && (is_word || is_title)
    }

    fn is_letter(&self) -> bool {
        self.inside.parse().is_ok_and(char::is_alphabetic)
    }
}

/// What the whole file tells about its brackets, in lower case.
#[derive(Default)]
pub(super) struct Context {
    /// `plan` for `[plan]: plan.md`, and `1` for the citation in `See [1].`
    links: BTreeSet<String>,
    /// `t001` for `- [x] T001 Add the route`.
    task_ids: BTreeSet<String>,
    /// Without ticks in a table, a cell with only `[]` is an empty array.
    has_ticked_cell: bool,
}

impl Context {
    pub(super) fn of(lines: &[&str]) -> Self {
        let mut context = Self::default();
        for line in lines {
            let mut cells = line.split('|').skip(1).filter_map(|cell| brackets(without_bullets(cell)));
            context.has_ticked_cell |= cells.any(|(inside, _)| mark(inside, "") == Mark::Ticked);
            context.links.extend(citations(line).map(str::to_owned));
            let Some((inside, after)) = brackets(without_bullets(line)) else { continue };
            if after.starts_with(':') && !is_item(line) {
                context.links.insert(inside.to_lowercase());
            } else if matches!(mark(inside, ""), Mark::Ticked | Mark::Empty) {
                context.task_ids.extend(task_id(after).map(str::to_lowercase));
            }
        }
        context
    }

    /// A row of a table can have one box in each line of each cell.
    pub(super) fn checkboxes<'a>(&self, line: &'a str) -> Vec<Checkbox<'a>> {
        let line = &line[..line.floor_char_boundary(LINE_BYTES_MAX)];
        let text = without_bullets(line.split("<!--").next().unwrap_or_default());
        let is_heading = text.starts_with("##") || (text.starts_with("# ") && !text.contains('|'));
        let is_task = is_item(line) || text.starts_with(['-', '+']) || text.starts_with("*[") || is_heading;
        if !is_task && text.contains('|') {
            let cells = text.split('|').filter(|cell| self.has_ticked_cell || cell.trim() != "[]");
            let lines = cells.flat_map(|cell| cell.split("<br")).map(|line| line.trim_start_matches([' ', '/', '>']));
            return lines
                .filter_map(|line| self.first_in(without_bullets(line), false))
                .flat_map(|first| self.with_next(first))
                .collect();
        }
        let found = self.first_in(without_bullets(text.trim_start_matches(['#', '-', '+'])), is_task);
        // Prose has brackets for many reasons: `[TOC]`, `[1] A book`, `Open tasks have [ ]`.
        let counts = |found: &Checkbox<'_>| match found.mark {
            Mark::Unknown if is_heading && is_full_count(found.inside) => false,
            _ if is_task || drawn_box(text).is_some() => true,
            Mark::Empty | Mark::Started if found.before.trim_end().ends_with([':', '*']) => true,
            Mark::Unknown => found.before.is_empty() && (found.is_letter() || task_id(found.after).is_some()),
            _ => found.before.split_whitespace().count() <= 2,
        };
        match found.filter(counts) {
            Some(first) if is_task => self.with_next(first),
            first => Vec::from_iter(first),
        }
    }

    /// A tick does not hide an open box after it: `- [x] Linux [ ] Windows`.
    fn with_next<'a>(&self, first: Checkbox<'a>) -> Vec<Checkbox<'a>> {
        let next = if first.mark == Mark::Ticked { self.first_in(first.after, true) } else { None };
        match next {
            Some(next) if PLAIN_OPEN_MARKS.contains(&next.inside) && !first.after.contains("`[") => vec![first, next],
            _ => vec![first],
        }
    }

    fn first_in<'a>(&self, text: &'a str, is_task: bool) -> Option<Checkbox<'a>> {
        let text = text.trim_start_matches(EMPHASIS);
        let in_brackets = || text.match_indices(['[', '［']).find_map(|(at, _)| self.at(text, at, is_task));
        html_box(text).or_else(in_brackets).or_else(|| drawn_box(text)).or_else(|| box_in_code(text))
    }

    fn at<'a>(&self, text: &'a str, at: usize, is_task: bool) -> Option<Checkbox<'a>> {
        let (before, rest) = text.split_at(at);
        let (inside, after) = brackets(rest)?;
        let mark = mark(inside, after);
        let is_code = before.matches('`').count() % 2 == 1 || before.ends_with(char::is_alphanumeric);
        let is_image_or_wiki_link = before.ends_with(['!', '[']) || inside.starts_with('[');
        if is_code || is_image_or_wiki_link || self.is_link(inside, after) {
            return None;
        }
        let is_first = before.is_empty() || task_id(before) == Some(before.trim_end_matches(['*', ':', '.', ' ']));
        let is_box = match mark {
            Mark::Unknown => (is_first || is_numbered_name(before)) && !self.is_label(inside, after),
            _ if is_first => true,
            _ if is_task && PLAIN_OPEN_MARKS.contains(&inside) && !is_instruction(before, after) => true,
            _ if is_task && has(PUT_OFF, &inside.to_lowercase()) && !is_instruction(before, after) => true,
            _ if lower_words(inside).first().is_some_and(|word| has(FINISHED, word)) => false,
            _ => !matches!(inside, "" | "..." | "…") && is_beside_task(mark, before, after),
        };
        is_box.then_some(Checkbox { mark, before, inside, after })
    }

    fn is_link(&self, inside: &str, after: &str) -> bool {
        let target = after.strip_prefix('(').and_then(|rest| rest.split(')').next());
        // `[B](needs access)` and `[-](deferred)` are boxes with remarks.
        let has_text = inside.contains(char::is_alphanumeric);
        let is_inline = target.is_some_and(|target| {
            (has_text && !target.contains(' ')) || target.starts_with('#') || target.contains(['/', '.', '"'])
        });
        let reference = brackets(after).map(|(name, _)| name).filter(|name| !name.is_empty()).unwrap_or(inside);
        let is_alert = inside.starts_with('!') && (after.trim().is_empty() || has(ALERTS, &inside.to_lowercase()));
        let is_footnote_or_alert = (inside.starts_with('^') || is_alert) && inside.contains(char::is_alphanumeric);
        let is_defined = self.links.contains(&reference.to_lowercase());
        !inside.trim().is_empty() && (is_inline || is_defined || is_footnote_or_alert)
    }

    /// `- [P] T002 Add the page` is a task after all, if T002 has no box elsewhere.
    fn is_label(&self, inside: &str, after: &str) -> bool {
        let inside = inside.to_lowercase();
        let is_usual = has(LABELS, inside.trim_end_matches(|character: char| !character.is_alphabetic()));
        let is_date = vocabulary::date_in(&inside).is_some_and(|date| inside.starts_with(date));
        let is_new_task = task_id(after).is_some_and(|id| !self.task_ids.contains(&id.to_lowercase()));
        (is_usual || is_date) && !is_new_task
    }
}

/// The numbers in brackets that follow other text.
fn citations(line: &str) -> impl Iterator<Item = &str> {
    let after_brackets = without_bullets(line.trim_start_matches('#')).split(" [").skip(1);
    let insides = after_brackets.filter_map(|text| Some(text.split_once(']')?.0));
    insides.filter(|inside| inside.parse::<u32>().is_ok())
}

/// `3/3`.
fn is_full_count(text: &str) -> bool {
    text.split_once('/').is_some_and(|(done, all)| done == all && all.parse::<u32>().is_ok())
}

/// `Legend: [ ] open`, `Change [ ] to [x]` and `Tasks marked [ ] are open`.
fn is_instruction(before: &str, after: &str) -> bool {
    let continues_sentence = after.split_whitespace().next().is_some_and(|word| has(CONNECTIVES, word));
    let is_in_legend = is_legend_label(before.split('[').next().unwrap_or_default());
    is_in_legend || continues_sentence || after.starts_with(" to [")
}

/// `Task 2:`.
fn is_numbered_name(text: &str) -> bool {
    text.split_whitespace().count() <= 2 && text.trim_end_matches(['*', ':', '.', ' ']).ends_with(char::is_numeric)
}

/// `Task 2: [ ] Add the page` and `Add the page [ ]`, but not `Write [ ] before each task`.
fn is_beside_task(mark: Mark, before: &str, after: &str) -> bool {
    let name = before.trim_end_matches(EMPHASIS);
    let is_short = name.split_whitespace().count() <= 2;
    let is_field = name.ends_with(':') && mark != Mark::Ticked && !after.contains('[');
    let follows_name = (is_short || is_field) && !name.ends_with(char::is_alphabetic) && !is_legend_label(name);
    let is_last = !after.contains(char::is_alphanumeric) && !before.contains("[ ]");
    follows_name || (is_last && mark != Mark::Ticked)
}

/// `## Legend`, or `**Status key:**`.
pub(super) fn is_legend_label(text: &str) -> bool {
    let words = lower_words(text);
    let names_legend = |word: &String| {
        has("conventions format key legend legende leyenda légende markers marks notation 凡例 图例", word)
    };
    words.iter().any(names_legend) && words.iter().all(|word| names_legend(word) || has("status task", word))
}

fn html_box(text: &str) -> Option<Checkbox<'_>> {
    let (attributes, after) = text.strip_prefix("<input ")?.split_once('>')?;
    let is_checked = attributes.split([' ', '=', '/']).any(|word| word == "checked");
    let mark = if is_checked { Mark::Ticked } else { Mark::Empty };
    attributes.contains("checkbox").then_some(Checkbox { mark, before: "", inside: "", after })
}

fn drawn_box(text: &str) -> Option<Checkbox<'_>> {
    let (before, after) = DRAWN_BOXES.iter().find_map(|drawn| text.split_once(drawn))?;
    let mark = Mark::Unknown;
    is_beside_task(mark, before, after).then_some(Checkbox { mark, before, inside: "", after })
}

/// A box in backticks is an example, unless a task follows it, or it is the whole value of a cell or a field.
fn box_in_code(text: &str) -> Option<Checkbox<'_>> {
    let (before, code) = text.split_once('`')?;
    let (inside, after) = brackets(code)?;
    let after = after.strip_prefix('`')?;
    let mark = mark(inside, after);
    let task = after.trim_matches(EMPHASIS);
    let is_box = if task.is_empty() {
        before.is_empty() || lower_words(before) == ["status"]
    } else {
        let begins_task = task.starts_with(|first: char| first.is_uppercase() || first.is_numeric());
        before.is_empty() && begins_task && !wording::is_known_status(task)
    };
    let is_plain = mark == Mark::Ticked || PLAIN_OPEN_MARKS.contains(&inside);
    (is_box && is_plain).then_some(Checkbox { mark, before, inside, after })
}

/// If the text begins with brackets: what is inside, and what follows.
fn brackets(text: &str) -> Option<(&str, &str)> {
    let (inside, after) = text.strip_prefix(['[', '［'])?.split_once([']', '］'])?;
    Some((inside.trim_end_matches('\\'), after))
}

/// The `T001` or `2.1` that a text begins with.
fn task_id(text: &str) -> Option<&str> {
    let ends_id = |character: char| !character.is_ascii_alphanumeric() && character != '.';
    let word = text.trim_start_matches(EMPHASIS).split(ends_id).next()?;
    let is_id = word.trim_start_matches('T').starts_with(char::is_numeric) && word.contains(['T', '.']);
    is_id.then(|| word.trim_end_matches('.'))
}

fn mark(inside: &str, after: &str) -> Mark {
    let inside = inside.trim().trim_end_matches('\u{fe0f}').to_lowercase();
    let words = lower_words(&inside);
    let is_negated = words.iter().any(|word| word == "not");
    if inside.is_empty() {
        if is_optional(after) { Mark::Optional } else { Mark::Empty }
    } else if has(TICKS, &inside) {
        Mark::Ticked
    } else if has(STARTED, &inside)
        || has(FINISHED, &inside)
        || (!is_negated && words.last().is_some_and(|word| has(STARTED, word)))
    {
        Mark::Started
    } else if !inside.contains(char::is_alphanumeric)
        || has(PUT_OFF, &inside)
        || vocabulary::opening(&inside) == Opening::Status
    {
        Mark::Flagged
    } else {
        Mark::Unknown
    }
}

fn is_optional(after: &str) -> bool {
    // Formatters escape the star.
    let after_star = after.trim_start_matches('\\').strip_prefix('*');
    after_star.is_some_and(|rest| !rest.starts_with(|next: char| next == '*' || next.is_alphabetic()))
}

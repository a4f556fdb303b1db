//! The status in a section of its own, below a heading or a label such as `**Status**`.

use super::fields::{Field, Found};
use super::markup::{without_bullets, words};
use super::outline::{Heading, Outline, is_rule};
use super::vocabulary::{self, Opening};

/// A heading from this level on may well be about something else, such as the status of a response.
const SUBSECTION_LEVEL: usize = 3;

/// A section is not read beyond so many lines.
const LINES_MAX: usize = 100;

/// The status in the highest section with this name, or else below a label near the top.
pub(super) fn status(outline: &Outline<'_>, field: &Field) -> Option<String> {
    let named = outline.headings.iter().filter(|(_, heading)| is_named(heading, field));
    let Some((line, heading)) = named.min_by_key(|(_, heading)| heading.level) else {
        return below_label(outline, field);
    };
    let status = in_heading(heading, field).or_else(|| choose(&statements(outline.section_below(*line), field)))?;
    let is_own = heading.level < SUBSECTION_LEVEL || vocabulary::is_surely_status(&status);
    is_own.then_some(status)
}

fn is_named(heading: &Heading<'_>, field: &Field) -> bool {
    if !field.may_be_in(heading.text) {
        return false;
    }
    let name = heading.name();
    name.strip_prefix("current ").unwrap_or(&name) == field.as_str() || in_heading(heading, field).is_some()
}

/// `## Status: Accepted`. With a single mark, it is more likely a field of YAML that is commented out.
fn in_heading(heading: &Heading<'_>, field: &Field) -> Option<String> {
    let found = Found::at(heading.text, &[]).filter(|found| field.is(found.name))?;
    let is_comment = heading.level == 1 && heading.text.starts_with(char::is_lowercase);
    if is_comment { None } else { found.status() }
}

/// A label on a line of its own is as good as a heading. A link is an entry of a table of contents.
fn below_label(outline: &Outline<'_>, field: &Field) -> Option<String> {
    let is_emphasised = |line: &str| line.starts_with(|first: char| "*_".contains(first) || first.is_uppercase());
    let is_label = |line: &&str| is_emphasised(line.trim()) && !line.contains('[') && field.is(line);
    let lines = outline.section_below(outline.top().iter().position(is_label)?);
    // The next label or field ends it.
    let is_next = |line: &&str| Found::at(line, &[]).is_some() && vocabulary::opening(&words(line)) == Opening::Other;
    let lines = &lines[..lines.iter().position(is_next).unwrap_or(lines.len())];
    choose(&statements(lines, field)).filter(|status| vocabulary::is_surely_status(status))
}

/// What a section says: its lines as plain words, with those that wrap joined, and without the help of a template.
fn statements(lines: &[&str], field: &Field) -> Vec<String> {
    let lines = &lines[..lines.len().min(LINES_MAX)];
    let before_table = &lines[..lines.iter().position(|line| line.starts_with('|')).unwrap_or(lines.len())];
    let mut statements = Vec::new();
    for paragraph in before_table.split(|line| without_bullets(line).is_empty() || is_rule(line.trim())) {
        if !vocabulary::is_help(&words(
            &paragraph.iter().map(|line| without_bullets(line)).collect::<Vec<_>>().join(" "),
        )) || paragraph.first().is_some_and(|line| is_item(line))
        {
            statements.extend(unwrapped(paragraph).iter().filter_map(|line| statement(line, field)));
        }
    }
    statements
}

fn is_item(line: &str) -> bool {
    without_bullets(line) != line.trim_start_matches(['>', ' ', '\t']).trim_end()
}

fn unwrapped(paragraph: &[&str]) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for line in paragraph {
        let text = without_bullets(line);
        match joined.last_mut() {
            Some(before) if !is_item(line) && vocabulary::goes_on(before, text) => *before = format!("{before} {text}"),
            _ => joined.push(text.to_owned()),
        }
    }
    joined
}

/// `None` for a line that says nothing about the status: a box that is not ticked, the kind of an alert, or a field such as `Date:`.
fn statement(line: &str, field: &Field) -> Option<String> {
    if line.starts_with("[ ]") || (line.starts_with("[!") && line.ends_with(']')) {
        return None;
    }
    let line = line.trim_start_matches("[x]").trim_start_matches("[X]");
    let text = words(line);
    match Found::at(line, &[]) {
        Some(found) if field.is(found.name) || vocabulary::names_status(&words(found.name)) => found.status(),
        Some(_) if vocabulary::opening(&text) == Opening::Other && !vocabulary::names_successor(&text) => None,
        _ => Some(text).filter(|text| !text.is_empty()),
    }
}

fn choose(statements: &[String]) -> Option<String> {
    if vocabulary::are_choices(statements) {
        return None;
    }
    let usable = || statements.iter().filter(|statement| vocabulary::may_be_status(statement));
    // adr-tools adds this line at the end of the section.
    if let Some(successor) = usable().rfind(|statement| vocabulary::names_successor(statement)) {
        return Some(vocabulary::without_subject(successor).to_owned());
    }
    let mut statuses = usable().filter(|statement| vocabulary::opening(statement) == Opening::Status);
    let first = statements.first()?;
    // A log: `Proposed (2024-01-05)`, and below it `Accepted (2024-02-01)`.
    if vocabulary::date_in(first).is_some() && vocabulary::opening(first) == Opening::Status {
        return statuses.max_by_key(|statement| vocabulary::date_in(statement)).cloned();
    }
    match vocabulary::opening(first) {
        _ if !vocabulary::may_be_status(first) || first.ends_with(':') => statuses.next().cloned(),
        Opening::Link => statuses.next().or(Some(first)).cloned(),
        Opening::Status | Opening::Other => Some(first.clone()),
    }
}

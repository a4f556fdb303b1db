//! The status in a section of its own, below a heading or a label such as `**Status**`.

use super::fields::{Field, Found, is_field};
use super::markup::{is_item, without_bullets, words};
use super::outline::{Heading, Outline, is_rule};
use super::vocabulary::{self, Opening};
use super::{languages, neighbours, successors, wording};

/// A heading from this level on may well be about something else, such as the status of a response.
const SUBSECTION_LEVEL: usize = 3;

/// A section is not read beyond so many lines.
const LINES_MAX: usize = 100;

/// The lines below a heading, or below a label.
pub(super) struct Section<'a> {
    heading: Option<&'a Heading<'a>>,
    pub(super) lines: &'a [&'a str],
}

/// The highest section with this name, or else the lines below a label near the top.
pub(super) fn find<'a>(outline: &'a Outline<'_>, field: &Field) -> Option<Section<'a>> {
    let named = outline.headings.iter().filter(|(_, heading)| is_named(heading, field));
    let Some((line, heading)) = named.min_by_key(|(_, heading)| heading.level) else {
        return below_label(outline, field);
    };
    if heading.level >= SUBSECTION_LEVEL && outline.is_about_something_else(*line) {
        return None;
    }
    Some(Section { heading: Some(heading), lines: outline.section_below(*line) })
}

/// The status in the section with this name.
pub(super) fn status(outline: &Outline<'_>, field: &Field) -> Option<String> {
    let section = find(outline, field)?;
    let in_lines = || choose(&statements(section.lines, field), outline);
    let Some(heading) = section.heading else {
        return in_lines();
    };
    let in_heading = in_heading(heading, field).filter(|status| wording::reads_as_status(status));
    let status = in_heading.or_else(in_lines)?;
    // In many languages, the same word heads a section on the state of a program.
    let is_translated = *field != Field::status() && languages::is_status_label(field.as_str());
    let is_sentence = status.ends_with(['.', '。']) && status.contains(' ') && !wording::is_known_status(&status);
    if is_translated && is_sentence && !successors::is_mentioned(&status) { None } else { Some(status) }
}

fn is_named(heading: &Heading<'_>, field: &Field) -> bool {
    if !field.may_be_in(heading.text) {
        return false;
    }
    let name = heading.name();
    field.is(name.strip_prefix("current ").unwrap_or(&name)) || in_heading(heading, field).is_some()
}

/// `## Status: Accepted`. With a single mark, it is more likely a field of YAML that is commented out.
fn in_heading(heading: &Heading<'_>, field: &Field) -> Option<String> {
    let found = Found::at(heading.text, &[]).filter(|found| field.is(found.name))?;
    let is_comment = heading.level == 1 && heading.text.starts_with(char::is_lowercase);
    if is_comment { None } else { found.status() }
}

/// A label on a line of its own is as good as a heading. A link is an entry of a table of contents.
fn below_label<'a>(outline: &'a Outline<'_>, field: &Field) -> Option<Section<'a>> {
    let is_emphasised = |line: &str| line.starts_with(|first: char| "*_".contains(first) || first.is_uppercase());
    let is_label = |line: &&str| is_emphasised(line.trim()) && !line.contains('[') && field.is(line);
    let label = outline.top().iter().position(is_label).filter(|label| !outline.is_about_something_else(*label))?;
    let lines = outline.section_below(label);
    // The next label or field ends it.
    let is_next = |line: &&str| Found::at(line, &[]).is_some() && vocabulary::opening(&words(line)) == Opening::Other;
    let lines = &lines[..lines.iter().position(is_next).unwrap_or(lines.len())];
    Some(Section { heading: None, lines })
}

/// What a section says: its lines as plain words, with those that wrap joined, and without the help of a template.
fn statements(lines: &[&str], field: &Field) -> Vec<String> {
    let lines = &lines[..lines.len().min(LINES_MAX)];
    let end = lines.iter().position(|line| line.starts_with('|')).unwrap_or(lines.len());
    let own = (0..end).filter(|index| !neighbours::is_about_another_document(lines, *index));
    let own = own.filter(|index| !neighbours::is_item_of_document_field(lines, *index));
    let before_table: Vec<&str> = own.map(|index| lines[index]).collect();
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

fn unwrapped(paragraph: &[&str]) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for line in paragraph {
        let text = without_bullets(line);
        match joined.last_mut() {
            Some(before) if !is_item(line) && goes_on(before, text) => *before = format!("{before} {text}"),
            _ => joined.push(text.to_owned()),
        }
    }
    joined
}

/// A field in the next line is a neighbour, unless the line ends within a phrase.
fn goes_on(line: &str, next: &str) -> bool {
    if is_field(next) { vocabulary::is_unfinished(line) } else { vocabulary::goes_on(line, next) }
}

/// `None` for a line that says nothing about the status: a box that is not ticked, the kind of an alert, or a field such as `Date:`.
fn statement(line: &str, field: &Field) -> Option<String> {
    if line.starts_with("[ ]") || (line.starts_with("[!") && line.ends_with(']')) {
        return None;
    }
    if let Some(ticked) = line.strip_prefix("[x]").or_else(|| line.strip_prefix("[X]")) {
        return Some(words(ticked)).filter(|text| wording::is_known_status(text) || !text.contains(' '));
    }
    let found = Found::at(line, &[]);
    if let Some(found) = found.filter(|found| field.is(found.name) || vocabulary::names_status(&words(found.name))) {
        return found.status();
    }
    if successors::is_mentioned(&words(line)) {
        return Some(words(line));
    }
    let own = neighbours::split_value(line).0;
    let text = words(own);
    let has_colon_in_remark =
        text.matches(':').count() == 1 && successors::in_status(&text, None).is_some_and(|remark| remark.contains(':'));
    let is_other_field = is_field(own) && !has_colon_in_remark && vocabulary::opening(&text) == Opening::Other;
    (!text.is_empty() && !is_other_field).then(|| wording::without_own_subject(&text).to_owned())
}

fn choose(statements: &[String], outline: &Outline<'_>) -> Option<String> {
    if vocabulary::are_choices(statements) {
        return None;
    }
    let usable = || statements.iter().filter(|statement| vocabulary::may_be_status(statement));
    // adr-tools adds this line at the end of the section.
    if let Some(successor) = usable().rev().find_map(|statement| successors::in_statement(statement, outline.number()))
    {
        return Some(neighbours::split_value(&successor).0.to_owned());
    }
    let own =
        usable().filter(|statement| !vocabulary::refers_to_another(statement) && !successors::is_denied(statement));
    let mut statuses = own.filter(|statement| wording::is_known_status(statement));
    let first = statements.first()?;
    // A log: `Proposed (2024-01-05)`, and below it `Accepted (2024-02-01)`.
    if vocabulary::date_in(first).is_some() && wording::is_known_status(first) {
        return statuses.max_by_key(|statement| vocabulary::date_in(statement)).or(Some(first)).cloned();
    }
    if !vocabulary::may_be_status(first) || vocabulary::refers_to_another(first) || successors::is_denied(first) {
        return statuses.next().cloned();
    }
    if vocabulary::opening(first) == Opening::Link {
        return statuses.next().or(Some(first)).cloned();
    }
    let is_only_date = vocabulary::date_in(first).is_some() && !first.contains(char::is_alphabetic);
    if wording::reads_as_status(first) && !is_only_date {
        return Some(first.clone());
    }
    if let Some(successor) = successors::in_status(first, outline.number()) {
        return Some(neighbours::split_value(&successor).0.to_owned());
    }
    // After prose, a single status is that of the document. Several are a list that the prose introduces.
    let names = statements[1..].iter().filter(|statement| wording::reads_as_status(statement));
    if names.count() == 1 { statuses.next().cloned() } else { None }
}

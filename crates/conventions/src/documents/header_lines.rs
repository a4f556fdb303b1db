//! Fields that are lines of a header, such as `Author: Ann`, with the lines that continue them.

use super::fields::{Found, without_comment};
use super::markup::{is_item, quoted, without_bullets};
use super::outline::{Heading, indent, is_rule};
use super::written::Written;
use super::{neighbours, vocabulary};

/// What ends a line in Markdown, HTML and AsciiDoc without being part of its text.
const LINE_BREAKS: [&str; 6] = ["<br>", "<br/>", "<br />", "&nbsp;", "\\", " +"];

/// The labels and values, the least indented first.
pub(super) fn fields(header: &[&str]) -> Vec<(String, Written)> {
    let lines: Vec<&str> = header.iter().map(|line| line.trim_start_matches('>')).collect();
    let mut fields = Vec::new();
    let mut next = 0;
    while let Some(line) = lines.get(next) {
        next += 1;
        let Some(mut found) = field_at(line, &lines[next..]) else { continue };
        while let (value, Some(others)) = neighbours::split_value(found.rest)
            && let Some(neighbour) = field_at(others, found.below)
        {
            fields.push((found.indent, found.name, prose_value(value)));
            found = Found { indent: found.indent, line: found.line, ..neighbour };
        }
        // A header in a code block is often YAML.
        let is_yaml = line.trim_start().starts_with(char::is_lowercase) && found.rest.starts_with('[');
        let (value, length) = value_with_length(&found, if is_yaml { data_value } else { prose_value });
        fields.push((found.indent, found.name, value));
        next += length;
    }
    fields.sort_by_key(|(indent, ..)| *indent);
    fields.into_iter().map(|(_, label, value)| (label.to_owned(), value)).collect()
}

/// The value of a field that no parser takes, such as `assignee: @ann`.
pub(super) fn value_of_invalid_data(found: &Found<'_>) -> Written {
    value_with_length(&Found { rest: without_comment(found.rest), ..*found }, data_value).0
}

/// The field in a line that is no row of a table.
pub(super) fn field_at<'a>(line: &'a str, below: &'a [&'a str]) -> Option<Found<'a>> {
    let mut found = Found::at(line, below).filter(|found| !found.name.contains('|') && !found.name.contains("<t"))?;
    // The emphasis of `<b>Owner:</b> Ann` ends after the colon, and that of `**Owner: Ann**` after the value.
    for tag in ["</b>", "</strong>"] {
        found.rest = found.rest.trim_start_matches(tag);
    }
    if found.name.starts_with("**") && found.rest.matches("**").count() == 1 {
        found.rest = without_line_break(found.rest).trim_end_matches("**");
    }
    Some(found)
}

/// The value, and how many of the lines below belong to it. Nested fields do not, so they are read by themselves.
fn value_with_length(found: &Found<'_>, parse: fn(&str) -> Written) -> (Written, usize) {
    let mut parts = vec![without_line_break(found.rest)];
    if parts[0].is_empty() {
        if let Some(list) = list_below(found, parse) {
            return list;
        }
        if found.below.first().is_some_and(|line| indent(line) > found.indent && has_label(line)) {
            return (Written::Nested, 0);
        }
    }
    for (index, line) in found.below.iter().enumerate() {
        if !continues(found, parts[index], &found.below[index..]) {
            break;
        }
        parts.push(without_line_break(line));
    }
    (parse(parts.join(" ").trim()), parts.len() - 1)
}

/// Whether the first of `lines` goes on with the field, whose last line so far is `before`.
fn continues(found: &Found<'_>, before: &str, lines: &[&str]) -> bool {
    let line = lines[0];
    let text = line.trim();
    if text.is_empty() || is_rule(text) || text.starts_with("</") {
        return false;
    }
    if indent(line) > found.indent {
        let is_below_value = indent(line) > found.indent + found.name.len() + 1 && !is_item(line);
        return !has_label(line) || is_below_value || vocabulary::is_unfinished(before);
    }
    let is_other_block = is_item(line) || text.starts_with(['<', '|', '}', '!']) || Heading::at(lines).is_some();
    if is_other_block || text.contains(": ") || field_at(line, &[]).is_some() {
        return false;
    }
    // Markdown lets an item go on without indentation.
    is_item(found.line) || before.is_empty() || text.starts_with(']') || vocabulary::goes_on(before, text)
}

fn list_below(found: &Found<'_>, parse: fn(&str) -> Written) -> Option<(Written, usize)> {
    let start = found.below.iter().position(|line| !line.trim().is_empty())?;
    let depth = indent(found.below[start]);
    if !is_item(found.below[start]) || depth < found.indent + usize::from(is_item(found.line)) {
        return None;
    }
    let is_of_list = |line: &str| indent(line) > depth || (indent(line) == depth && is_item(line));
    let below = &found.below[start..];
    let lines = &below[..below.iter().take_while(|line| is_of_list(line)).count()];
    if lines.iter().any(|line| has_label(line) || (is_item(line) && indent(line) > depth)) {
        return Some((Written::Nested, 0));
    }
    let items = lines.chunk_by(|_, next| !is_item(next)).map(|item| parse(without_bullets(&item.join("\n"))));
    Some((Written::list(items), start + lines.len()))
}

/// Whether a line begins with a name and a colon, unlike `Ann <mailto:ann@example.com>` and `2019-05-06: first draft`.
fn has_label(line: &str) -> bool {
    let is_name = |name: &str| name.contains(char::is_alphabetic) && !name.contains(['<', '[', '(', '@']);
    field_at(line, &[]).is_some_and(|found| is_name(found.name))
}

fn without_line_break(line: &str) -> &str {
    LINE_BREAKS.iter().fold(line.trim(), |line, mark| line.trim_end_matches(mark).trim_end())
}

/// The text without comments, and without quotes or emphasis around the whole of it.
pub(super) fn prose_value(text: &str) -> Written {
    let mut pieces = text.split("<!--");
    let mut visible = pieces.next().unwrap_or_default().to_owned();
    visible.extend(pieces.filter_map(|piece| Some(piece.split_once("-->")?.1)));
    let mut text = unquoted(without_line_break(&visible));
    for mark in ["**", "*", "``", "`"] {
        let inside = text.strip_prefix(mark).and_then(|rest| rest.strip_suffix(mark));
        text = inside.filter(|inside| !inside.contains(mark)).unwrap_or(text);
    }
    Written::text_or_empty(text)
}

fn data_value(text: &str) -> Written {
    let text = without_comment(text).trim_end_matches(',');
    let inside = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    if text.starts_with('{') || inside.is_some_and(|inside| inside.trim_start().starts_with(['{', '['])) {
        return Written::Nested;
    }
    let Some(mut rest) = inside.filter(|inside| !inside.contains(']')).map(str::trim) else {
        return Written::text_or_empty(unquoted(text));
    };
    let mut items = Vec::new();
    while !rest.is_empty() {
        let (item, after) = quoted(rest).or_else(|| rest.split_once(',')).unwrap_or((rest, ""));
        items.push(Written::text_or_empty(item));
        rest = after.trim_start_matches([',', ' ']);
    }
    Written::list(items)
}

fn unquoted(text: &str) -> &str {
    quoted(text).filter(|(_, after)| after.is_empty()).map_or(text, |(inside, _)| inside)
}

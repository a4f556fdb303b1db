//! The title of a document: the field `title`, or else the heading that opens it.

use super::data::{self, Entry};
use super::fields::{self, Field};
use super::format::Format;
use super::markup::{quoted, words, words_of_plain_text};
use super::outline::{Outline, is_rule};
use super::tables;

/// Below this depth, a key `title` is that of a part. XML has its fields in a header.
const DEPTH_MAX: usize = 1;

pub(super) fn find(entries: &[Entry], prose: &Outline<'_>, format: Format) -> Option<String> {
    let field = Field::named("title");
    let is_title = |title: &String| !title.is_empty() && !is_slug(title);
    let in_data = |depth_max: usize| {
        let entry = data::least_nested(entries, &field).filter(|entry| entry.depth <= depth_max)?;
        Some(words_of_plain_text(&entry.value)).filter(is_title)
    };
    in_data(0)
        .or_else(|| in_header(prose.header(), &field).filter(is_title))
        .or_else(|| opening_heading(prose, format))
        .or_else(|| tables::value(prose.top(), &field).filter(is_title))
        .or_else(|| in_data(DEPTH_MAX))
}

/// A `#` in a title begins no comment.
fn in_header(header: &[&str], field: &Field) -> Option<String> {
    let found = fields::outermost(header, field)?;
    let value =
        if found.rest.is_empty() || quoted(found.rest).is_some() { found.value() } else { found.unwrapped(found.rest) };
    let has_markup = found.name.starts_with(['*', '_']) || value.contains("](");
    Some(if has_markup { words(&value) } else { words_of_plain_text(&value) })
}

/// A lower heading is the title only if no other is as high: else it begins the first section.
fn opening_heading(prose: &Outline<'_>, format: Format) -> Option<String> {
    let ((line, first), others) = prose.headings.split_first()?;
    // A section *Title*, but not a document with the title *Title 7*.
    if first.name() == "title" && !first.text.ends_with(char::is_numeric) {
        let mut lines = prose.section_below(*line).iter().map(|line| words(line));
        let text = lines.find(|text| text.contains(char::is_alphabetic))?;
        return Some(text).filter(|text| !text.to_lowercase().starts_with("status:"));
    }
    let is_restructured = format == Format::ReStructuredText;
    // In Markdown, `=` and `-` have fixed levels. In reStructuredText, the first kind of underline is the highest.
    let own_underline = underline(prose, *line).filter(|mark| is_restructured || *mark != '-');
    let has_own_style =
        own_underline.is_some() && others.iter().all(|(other, _)| underline(prose, *other) != own_underline);
    // A field such as `:orphan:` is no text.
    let has_text = |line: &&str| line.contains(char::is_alphanumeric) && !line.trim_end().ends_with(':');
    let is_top = first.level == 1 || (is_restructured && (has_own_style || !prose.lines[..*line].iter().any(has_text)));
    let is_highest = is_top || has_own_style || others.iter().all(|(_, other)| other.level > first.level);
    let opens_document = is_top || *line < prose.header().len();
    if !is_highest || !opens_document || first.begins_section() || first.introduces_header() {
        return None;
    }
    Some(words(first.text.split("{#").next()?)).filter(|title| !title.is_empty())
}

/// The mark that a heading is underlined with.
fn underline(prose: &Outline<'_>, line: usize) -> Option<char> {
    let below = prose.lines.get(line + 1)?.trim();
    below.chars().next().filter(|_| is_rule(below) && !prose.lines[line].starts_with('#'))
}

/// `pod-security-admission`.
fn is_slug(title: &str) -> bool {
    let is_of_slug =
        |character: char| character.is_ascii_lowercase() || character.is_ascii_digit() || "-_".contains(character);
    title.contains(['-', '_']) && title.starts_with(char::is_alphanumeric) && title.chars().all(is_of_slug)
}

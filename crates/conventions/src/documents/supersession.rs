//! Looks for a successor in the places where a document can name one. [`super::successors`] reads each statement.

use super::fields::{Field, is_field};
use super::header::Header;
use super::markup::{is_item, without_bullets, words};
use super::outline::{Outline, indent};
use super::successor_words::{ENDED, PASSIVE_AUXILIARIES, TWO_WAY};
use super::successors::{COLONS, in_statement, in_status, is_denied};
use super::vocabulary::{has, is_unfinished, lower_words};
use super::written::Written;
use super::{languages, neighbours, section, wording};

/// How far below the header a notice such as `> Superseded by ADR 9` may stand.
const NOTICE_LINES_MAX: usize = 4;

/// The statement about a successor that replaces this status: from the status itself, the header, or a section.
pub(super) fn instead_of(status: &str, header: &Header, prose: &Outline<'_>, labels: &[Field]) -> Option<String> {
    let is_status =
        labels.iter().any(|label| has("stage state", label.as_str()) || languages::is_status_label(label.as_str()));
    let has_ended = lower_words(status).first().is_some_and(|word| has(ENDED, word) || has(TWO_WAY, word));
    if !is_status || has_ended {
        return None;
    }
    let own_number = prose.number();
    let in_field = |(name, value): (&String, &Written)| in_statement(&field_as_statement(name, value)?, own_number);
    let in_line = |line: &&str| {
        let line = without_bullets(line);
        let parts = [Some(line), neighbours::split_value(line.split_once(':').map_or("", |(_, value)| value)).1];
        // A line in lower case goes on with a sentence, whose subject is not known.
        let mut sentences =
            parts.into_iter().flatten().filter(|part| !part.starts_with(char::is_lowercase) && !part.starts_with('|'));
        sentences.find_map(|sentence| in_notice(sentence, own_number))
    };
    in_status(status, own_number)
        .or_else(|| opening(prose).iter().find_map(in_line))
        .or_else(|| header.iter().find_map(in_field))
        .or_else(|| labels.iter().find_map(|label| in_statement(&section::status(prose, label)?, own_number)))
        .or_else(|| in_next_line(prose, labels))
        .or_else(|| in_sections(prose))
        .map(|statement| neighbours::split_value(&statement).0.to_owned())
}

/// The header, and the lines after it that can hold a notice.
fn opening<'a>(prose: &'a Outline<'_>) -> &'a [&'a str] {
    let lines = prose.above_sections();
    &lines[..lines.len().min(prose.header().len() + NOTICE_LINES_MAX)]
}

/// A link below the line `Superseded by:`, in the header or the status section.
fn in_next_line(prose: &Outline<'_>, labels: &[Field]) -> Option<String> {
    let own_number = prose.number();
    // After an empty field at the end of the header, the first paragraph may begin with an unrelated link.
    let in_header = two_line_fields(opening(prose)).filter(|(_, value)| is_item(value));
    let sections = labels.iter().filter_map(|label| section::find(prose, label));
    let in_status_section = sections.flat_map(|section| two_line_fields(section.lines));
    in_header.chain(in_status_section).find_map(|(name, value)| below_phrase(name, value, own_number))
}

/// The names and values of the record's own fields whose value is in the next line with text.
fn two_line_fields<'a>(lines: &'a [&'a str]) -> impl Iterator<Item = (&'a str, &'a str)> {
    let names = lines.iter().copied().enumerate().filter(|(_, line)| words(line).ends_with(COLONS));
    names.filter_map(|(index, name)| {
        let value = lines[index + 1..].iter().copied().find(|line| !line.trim().is_empty())?;
        let are_sibling_items = is_item(name) && depth(value) <= depth(name);
        if are_sibling_items || continues_sentence(lines, index) || neighbours::is_about_another_document(lines, index)
        {
            return None;
        }
        Some((name, value))
    })
}

/// The indentation of a line, which may be in a block quote.
fn depth(line: &str) -> usize {
    indent(line.trim_start_matches('>'))
}

/// Lower case alone does not show it, because some templates write their statuses and fields that way.
fn continues_sentence(lines: &[&str], index: usize) -> bool {
    let line = lines[index];
    let follows_prose = lines[..index].last().is_some_and(|above| !is_complete(above));
    follows_prose && !is_item(line) && without_bullets(line).starts_with(char::is_lowercase)
}

/// Whether no sentence goes on below a line, as after a full stop, a link, a status or a field.
fn is_complete(line: &str) -> bool {
    let line = without_bullets(line);
    let is_link = starts_with_link_to_document(line) && line.ends_with(')');
    if is_link || line.ends_with('.') {
        return true;
    }
    let text = words(line);
    let text = wording::without_own_subject(&text);
    if is_unfinished(text) || text.split(' ').any(|word| has(PASSIVE_AUXILIARIES, word)) {
        return false;
    }
    // Such a line is too short to have been wrapped.
    if text.split(' ').count() <= 2 {
        return true;
    }
    if text.ends_with(char::is_numeric) && wording::document_number(text).is_none() {
        return is_field(text) || wording::reads_as_status(text);
    }
    // Without a date at its end, a status could be the beginning of a sentence. A template in lower case has no such sentences.
    let is_bare_status = wording::reads_as_status(text) && !text.contains([',', '.']);
    text.starts_with(char::is_lowercase) && (is_field(text) || is_bare_status)
}

/// An item of a section *Links*, or a link below the heading *Superseded by*.
fn in_sections(prose: &Outline<'_>) -> Option<String> {
    let own_number = prose.number();
    prose.headings.iter().filter(|(_, heading)| heading.level <= 2).find_map(|(index, heading)| {
        let mut lines = prose.section_below(*index).iter().filter(|line| !line.trim().is_empty());
        if heading.name() == "links" {
            // A nested item is about the document above it.
            lines.filter(|line| indent(line) == 0).find_map(|line| in_notice(without_bullets(line), own_number))
        } else {
            below_phrase(heading.text, lines.next()?, own_number)
        }
    })
}

/// Completes a phrase that names no successor with the link to another document in the next line.
fn below_phrase(phrase: &str, line: &str, own_number: Option<u32>) -> Option<String> {
    let phrase = without_bullets(phrase);
    let line = without_bullets(line);
    if !starts_with_link_to_document(line) || !is_denied(&words(phrase)) {
        return None;
    }
    in_notice(&format!("{phrase} {line}"), own_number)
}

/// Neither a checkbox nor an entry of a table of contents is such a link.
fn starts_with_link_to_document(line: &str) -> bool {
    let Some((text, rest)) = line.strip_prefix('[').and_then(|line| line.split_once(']')) else {
        return false;
    };
    let is_checkbox = [" ", "x", "X"].contains(&text);
    !is_checkbox && !rest.starts_with("(#")
}

/// Prose needs a number or a link, because `This API is replaced by a queue` is not about the record. A field needs neither.
fn in_notice(sentence: &str, own_number: Option<u32>) -> Option<String> {
    let has_link = ["](", "][", "]]", "`_", ".md"].iter().any(|mark| sentence.contains(mark));
    let is_digit_or_colon = |character: char| character.is_numeric() || COLONS.contains(&character);
    in_statement(&words(sentence), own_number)
        .filter(|statement| has_link || neighbours::split_value(statement).0.contains(is_digit_or_colon))
}

fn field_as_statement(name: &str, value: &Written) -> Option<String> {
    let name = name.replace(['_', '-'], " ").replace("edby", "ed by");
    match value {
        Written::Text(text) => Some(format!("{name}: {}", words(text))),
        Written::List(items) => Some(format!("{name}: {}", words(&items.join(", ")))),
        _ => None,
    }
}

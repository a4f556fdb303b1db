//! Looks for a successor in the places where a document can name one. [`super::successors`] reads each statement.

use super::fields::Field;
use super::header::Header;
use super::markup::{without_bullets, words};
use super::outline::Outline;
use super::successor_words::{ENDED, TWO_WAY};
use super::successors::{COLONS, in_statement, in_status, is_denied};
use super::vocabulary::{has, lower_words};
use super::written::Written;
use super::{languages, neighbours, section};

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
        .or_else(|| prose.above_sections().iter().take(prose.header().len() + NOTICE_LINES_MAX).find_map(in_line))
        .or_else(|| header.iter().find_map(in_field))
        .or_else(|| labels.iter().find_map(|label| in_statement(&section::status(prose, label)?, own_number)))
        .or_else(|| in_sections(prose, labels))
        .map(|statement| neighbours::split_value(&statement).0.to_owned())
}

/// An item of a section *Links*, or a link below `Superseded by`. That may be a heading, or a line of the section *Status*.
fn in_sections(prose: &Outline<'_>, labels: &[Field]) -> Option<String> {
    let own_number = prose.number();
    let below_phrase = |phrase: &str, line: &str| {
        let line = without_bullets(line);
        if !line.starts_with('[') || !is_denied(&words(phrase)) {
            return None;
        }
        in_notice(&format!("{phrase} {line}"), own_number)
    };
    prose.headings.iter().filter(|(_, heading)| heading.level <= 2).find_map(|(index, heading)| {
        let mut lines = prose.section_below(*index).iter().filter(|line| !line.trim().is_empty());
        let name = heading.name();
        if name == "links" {
            // A nested item is about the document above it.
            lines
                .filter(|line| !line.starts_with([' ', '\t']))
                .find_map(|line| in_notice(without_bullets(line), own_number))
        } else if labels.iter().any(|label| label.is(&name)) {
            let phrase = lines.find(|line| words(line).ends_with(COLONS))?;
            below_phrase(phrase, lines.next()?)
        } else {
            below_phrase(heading.text, lines.next()?)
        }
    })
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

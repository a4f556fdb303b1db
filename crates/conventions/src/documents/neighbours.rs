//! What stands around a field: other fields in its line, the fields of its paragraph, and the line that introduces it.

use super::markup::{is_item, without_bullets, words};
use super::outline::indent;
use super::vocabulary::{self, Opening, has, lower_words};
use super::wording;

/// The fields that documents have beside their status.
const DOCUMENT_FIELDS: &str = "author,author s,authors,created,date,deciders,decision date,decision makers,last modified,last updated,owner,\
    owners,priority,reviewer,reviewers,supersedes,tags,updated,version,auteur,autor,datum,fecha,автор,дата,作成日,作者,日付,日期";

/// After one of these, any name with a colon begins another field.
const SEPARATORS: [&str; 11] = ["|", "｜", "·", "•", "<br>", "<br/>", "<br />", "&nbsp;", "  ", "\t", "\u{3000}"];

/// A longer text before a colon is no name.
const NAME_BYTES_MAX: usize = 40;

/// How far the search for other fields goes in a line.
const LINE_BYTES_MAX: usize = 512;

/// How far the search goes above and below a line.
const LINES_MAX: usize = 20;

pub(super) fn is_document_field(name: &str) -> bool {
    let name = lower_words(name).join(" ");
    DOCUMENT_FIELDS.split(',').any(|field| field == name)
}

/// Splits `Draft | **Owner**: Payments` into the value and the fields that follow it.
pub(super) fn split_value(text: &str) -> (&str, Option<&str>) {
    let mut depth = 0_usize;
    for (at, character) in text.char_indices().take_while(|(at, _)| *at < LINE_BYTES_MAX) {
        let (before, rest) = text.split_at(at);
        match character {
            '(' | '[' | '（' => depth += 1,
            ')' | ']' | '）' => depth = depth.saturating_sub(1),
            _ if depth == 0 && begins_field(before, rest) => {
                let is_separator = |character: char| character.is_whitespace() || "|｜·•,;/-–—".contains(character);
                return (before.trim_end_matches(is_separator), Some(rest));
            }
            _ => {}
        }
    }
    (text, None)
}

fn begins_field(before: &str, rest: &str) -> bool {
    let is_separated = SEPARATORS.iter().any(|mark| before.ends_with(mark) || before.trim_end().ends_with(mark));
    if !is_separated && !before.is_empty() && !before.ends_with(' ') {
        return false;
    }
    let Some((label, value)) = rest[..rest.floor_char_boundary(NAME_BYTES_MAX)].split_once([':', '：']) else {
        return false;
    };
    let name = label.trim_end().trim_matches(['*', '_']);
    let is_name = name.starts_with(char::is_alphabetic)
        && name.chars().all(|character| character.is_alphabetic() || " -_()".contains(character));
    if !is_name || value.starts_with("//") {
        return false;
    }
    // The value itself may have a colon: `**Superseded by:** ADR 9`.
    if !before.contains(char::is_alphanumeric) && vocabulary::opening(name) == Opening::Status {
        return false;
    }
    let is_bold = ["**", "__"]
        .iter()
        .any(|mark| label.starts_with(mark) && (label.trim_end().ends_with(mark) || value.starts_with(mark)));
    // `Implemented in version: 2` is one value.
    let is_in_phrase = name.starts_with(char::is_lowercase)
        && before.split_whitespace().count() > 1
        && before.trim_end().ends_with(char::is_alphabetic);
    is_separated || is_bold || (is_document_field(name) && !is_in_phrase)
}

/// Whether the line is nested in an item about another document, or follows a sentence that introduces one.
pub(super) fn is_about_another_document(lines: &[&str], index: usize) -> bool {
    let names_document = |line: &str| {
        let text = words(line);
        let is_named = line.contains(".md") || wording::document_number(&text).is_some();
        vocabulary::refers_to_another(&text) || (is_named && vocabulary::opening(&text) != Opening::Status)
    };
    let above = || lines[..index].iter().copied().rev().take(LINES_MAX).filter(|line| !line.trim().is_empty());
    let parent = above().find(|line| indent(line) + 2 <= indent(lines[index])).filter(|line| is_item(line));
    let introduction =
        above().next().filter(|line| line.trim_end().ends_with(':') && line.split_whitespace().count() > 2);
    parent.into_iter().chain(introduction).any(names_document)
}

/// Whether the line is in a list below a field such as `Deciders:`.
pub(super) fn is_item_of_document_field(lines: &[&str], index: usize) -> bool {
    let mut above = lines[..index].iter().rev().take(LINES_MAX);
    let label = above.find(|line| !is_item(line) && !line.trim().is_empty());
    is_item(lines[index]) && label.is_some_and(|line| words(line).strip_suffix(':').is_some_and(is_document_field))
}

/// Whether the fields or rows around the line have types, as in `- id: uuid`. One is not enough: a title can be *String*.
pub(super) fn is_in_data_model(lines: &[&str], index: usize) -> bool {
    let typed: Vec<_> = pairs_around(lines, index).into_iter().filter(|(_, value)| wording::is_type(value)).collect();
    let is_column = |name: &str| lower_words(name).last().is_some_and(|word| has("at id", word));
    typed.len() > 1 || typed.iter().any(|(name, _)| is_column(name))
}

/// Whether a field or row around the line has the author or the date.
pub(super) fn is_among_document_fields(lines: &[&str], index: usize) -> bool {
    pairs_around(lines, index).iter().any(|(name, _)| is_document_field(name))
}

/// Whether a value in a header is a status. A sentence is one too, unless it may explain a field and the header has no author or date.
pub(super) fn is_meant_as_status(value: &str, header: &[&str]) -> bool {
    let has_document_field =
        || header.iter().filter_map(|line| pair_in(line)).any(|(name, _)| is_document_field(&name));
    !wording::is_sentence(value) || !wording::may_explain_a_field(value) || has_document_field()
}

/// The names and values of the other fields or rows in the paragraph of a line.
fn pairs_around(lines: &[&str], index: usize) -> Vec<(String, String)> {
    let has_text = |line: &&&str| !line.trim().is_empty();
    let above = lines[..index].iter().rev().take(LINES_MAX).take_while(has_text);
    let below = lines[index + 1..].iter().take(LINES_MAX).take_while(has_text);
    above.chain(below).filter_map(|line| pair_in(line)).collect()
}

fn pair_in(line: &str) -> Option<(String, String)> {
    let (name, value) = without_bullets(line).trim_start_matches(['|', ':']).split_once([':', '：', '|'])?;
    Some((words(name), words(value)))
}

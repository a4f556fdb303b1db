//! Fields in prose: `Status: Accepted`, `- **Status:** Accepted`, `:status: accepted`, `status = "accepted"`.

use std::fmt;

use super::markup::{quoted, without_bullets, words};
use super::outline::{indent, is_rule};
use super::{languages, neighbours, vocabulary, wording};

/// Far more than a status or a title keeps, also with its markup.
const UNWRAPPED_BYTES_MAX: usize = 2_048;

/// A longer text before a colon is a sentence.
const NAME_WORDS_MAX: usize = 3;

/// The maximum number of lines with a field's name to examine. Each requires a scan of the lines around it.
const MENTIONS_MAX: usize = 100;

/// The name under which documents have a value, in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field(String);

impl Field {
    /// # Errors
    /// The name has no word.
    pub fn parse(name: &str) -> Result<Self, &'static str> {
        let field = Self::named(name);
        if field.0.is_empty() { Err("must be a word, such as state") } else { Ok(field) }
    }

    pub fn status() -> Self {
        Self::named("status")
    }

    pub(super) fn named(label: &str) -> Self {
        Self(words(label).trim_end_matches([':', '：']).trim_end().to_lowercase())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The names to look for in a text: this one, and for `status` also those of its translations that the text has.
    pub(super) fn labels_in(&self, text: &str) -> Vec<Self> {
        let mut labels = vec![self.clone()];
        if *self == Self::status() {
            let text = text.to_lowercase();
            labels.extend(languages::LABELS.split(',').filter(|label| text.contains(label)).map(Self::named));
        }
        labels
    }

    /// The indexes of the lines that may have this name.
    pub(super) fn mentions(&self, lines: &[&str]) -> Vec<usize> {
        (0..lines.len()).filter(|index| self.may_be_in(lines[*index])).take(MENTIONS_MAX).collect()
    }

    /// Whether a label is this name, with any markup and letter case.
    pub(super) fn is(&self, label: &str) -> bool {
        if !self.may_be_in(label) {
            return false;
        }
        let name = Self::named(label);
        // A label in two languages: `ステータス (Status)`.
        let parts = || name.0.split(['/', '(', ')', '（', '）']).map(str::trim).filter(|part| !part.is_empty());
        let is_translated = parts().count() == 2 && parts().all(languages::is_status_label);
        name == *self || (is_translated && parts().any(|part| part == self.0))
    }

    /// A cheap test that rules out most lines.
    pub(super) fn may_be_in(&self, line: &str) -> bool {
        line.to_lowercase().contains(self.0.split(' ').next().unwrap_or_default())
    }
}

impl fmt::Display for Field {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// A field at its place in a text.
pub(super) struct Found<'a> {
    pub(super) indent: usize,
    pub(super) name: &'a str,
    /// What follows the separator.
    pub(super) rest: &'a str,
    pub(super) line: &'a str,
    pub(super) below: &'a [&'a str],
}

pub(super) fn all<'a>(lines: &'a [&'a str]) -> Vec<Found<'a>> {
    (0..lines.len()).filter_map(|index| Found::at(lines[index], &lines[index + 1..])).collect()
}

pub(super) fn is_field(line: &str) -> bool {
    Found::at(line, &[]).is_some()
}

/// The least indented field with this name.
pub(super) fn outermost<'a>(lines: &'a [&'a str], field: &Field) -> Option<Found<'a>> {
    all(lines).into_iter().filter(|found| field.is(found.name)).min_by_key(|found| found.indent)
}

/// The fields with this name and the indexes of their lines, without those of a data model or of another document.
pub(super) fn named<'a>(lines: &'a [&'a str], field: &Field) -> Vec<(usize, Found<'a>)> {
    let at = |index: usize| {
        let found = Found::at(lines[index], &lines[index + 1..])?.or_neighbour(field)?;
        let is_own =
            !neighbours::is_in_data_model(lines, index) && !neighbours::is_about_another_document(lines, index);
        is_own.then_some((index, found))
    };
    field.mentions(lines).into_iter().filter_map(at).collect()
}

pub(super) fn status_in_header(header: &[&str], field: &Field) -> Option<String> {
    let follows_another = |index: usize| Found::at(header[index], &[]).is_some_and(|first| !field.is(first.name));
    let candidates = named(header, field).into_iter();
    let (_, found) = candidates.min_by_key(|(index, found)| (follows_another(*index), found.indent))?;
    let status = found.declared_status().filter(|value| neighbours::is_meant_as_status(value, header));
    status.filter(|status| !found.name.contains('`') || wording::is_known_status(status))
}

impl<'a> Found<'a> {
    pub(super) fn at(line: &'a str, below: &'a [&'a str]) -> Option<Self> {
        let text = without_bullets(line);
        let (name, rest) = text.strip_prefix([':', '{']).unwrap_or(text).split_once([':', '=', '：'])?;
        // AsciiDoc has two colons.
        let rest = rest.strip_prefix(": ").unwrap_or(rest);
        // In prose, code at the start of a line looks like a field: `status: 404`.
        let is_code = name.matches('`').count() == 1 || rest.starts_with([':', '=']) || rest.starts_with("//");
        let is_name = (1..=NAME_WORDS_MAX).contains(&name.split_whitespace().count()) && !name.starts_with('#');
        // The emphasis of `**Status:**` ends after the colon.
        let rest = if name.starts_with(['*', '_']) { rest.trim_start_matches(['*', '_']) } else { rest };
        let is_row = rest.trim().starts_with("| ");
        (is_name && !is_code && !is_row).then(|| Self { indent: indent(line), name, rest: rest.trim(), line, below })
    }

    /// The field with this name in its line: `**Date**: today | **Status**: Draft`. A line about another document has none.
    fn or_neighbour(mut self, field: &Field) -> Option<Self> {
        let is_of_another = vocabulary::refers_to_another(self.name)
            || self.name.contains(char::is_numeric)
            || vocabulary::names_other_thing(self.name);
        while !field.is(self.name) {
            let next = neighbours::split_value(self.rest).1.filter(|_| !is_of_another)?;
            self = Self { indent: self.indent, ..Self::at(next, self.below)? };
        }
        Some(self)
    }

    /// Outside the header, a sentence is no status.
    pub(super) fn status(&self) -> Option<String> {
        self.declared_status().filter(|status| !wording::is_sentence(status))
    }

    fn declared_status(&self) -> Option<String> {
        let value = words(neighbours::split_value(&self.value()).0);
        // `Status: Status: Accepted`.
        let status = value.strip_prefix(&format!("{}: ", words(self.name))).unwrap_or(&value);
        wording::declared_status(status)
    }

    /// The value with its markup, without quotes and comments. It may go on in the lines below, or begin there.
    pub(super) fn value(&self) -> String {
        let value = without_comment(self.rest);
        if value.is_empty() || matches!(value, "|" | "|-" | "|+" | ">" | ">-" | ">+") {
            return self.value_below().to_owned();
        }
        match quoted(value) {
            Some((inside, after)) if after.is_empty() || after.trim_start().starts_with([',', '}']) => {
                inside.to_owned()
            }
            _ => self.unwrapped(value),
        }
    }

    /// A text with the lines below that go on with it.
    pub(super) fn unwrapped(&self, first_line: &str) -> String {
        let mut text = first_line.to_owned();
        for line in self.below {
            let next = line.trim();
            let is_plain =
                !next.is_empty() && without_bullets(line) == next && !is_rule(next) && !next.starts_with(['#', '<']);
            let goes_on = match is_field(line) {
                true => indent(line) > self.indent && vocabulary::is_unfinished(&text),
                false => indent(line) > self.indent || vocabulary::goes_on(&text, next),
            };
            if !is_plain || !goes_on || text.len() > UNWRAPPED_BYTES_MAX {
                break;
            }
            text = format!("{text} {next}");
        }
        text
    }

    /// The first line that is nested in the field, unless that is a field itself.
    fn value_below(&self) -> &str {
        let is_item =
            |line: &str| line.trim_start().starts_with("- ") && without_bullets(self.line) == self.line.trim();
        let Some(line) = self.below.iter().find(|line| !line.trim().is_empty()) else { return "" };
        let is_nested = indent(line) > self.indent || (indent(line) == self.indent && is_item(line));
        if is_nested && !is_field(line) && !line.contains("[ ]") { without_comment(without_bullets(line)) } else { "" }
    }
}

/// Drops a comment of YAML. `#12` is a reference, and stays.
pub(super) fn without_comment(value: &str) -> &str {
    let unquoted = quoted(value).map_or(0, |(_, after)| value.len() - after.len());
    let begins_comment = |at: &usize| {
        let follows_space = *at == 0 || value[..*at].ends_with([' ', '\t']);
        *at >= unquoted && follows_space && !value[at + 1..].starts_with(char::is_numeric)
    };
    value.match_indices('#').map(|(at, _)| at).find(begins_comment).map_or(value, |at| value[..at].trim_end())
}

//! Finds the status near the top of a document.
//!
//! It reads lines, and parses neither YAML nor Markdown: documents mix them, and old versions are often invalid in both. The first field,
//! heading or table row with the right name counts. Code examples and comments do not.

use super::markup::{quoted, without_bullets, words};

/// How much of a file is near its top: room for a long list of authors, and for a table of contents.
pub(super) const TOP_BYTES: usize = 8 << 10;

/// A node takes no longer status.
const STATUS_BYTES_MAX: usize = 64;

/// Beside *Status* in the first row of a table, these name a second column. Any other word there is a status.
const COLUMNS: [&str; 14] = [
    "author",
    "authors",
    "created",
    "date",
    "deciders",
    "definition",
    "description",
    "last updated",
    "meaning",
    "owner",
    "reviewers",
    "type",
    "updated",
    "version",
];

/// The name under which documents have their status, in lower case.
#[derive(Debug, Clone)]
pub(super) struct Field(String);

impl Field {
    pub(super) fn parse(name: &str) -> Result<Self, &'static str> {
        let name = words(name).trim_end_matches(':').to_lowercase();
        if name.is_empty() { Err("must be a word, such as state") } else { Ok(Self(name)) }
    }

    /// A cheap test that rules out most lines.
    fn may_be_in(&self, line: &str) -> bool {
        line.to_lowercase().contains(self.0.split(' ').next().unwrap_or_default())
    }

    fn is(&self, label: &str) -> bool {
        words(label).trim_end_matches(':').trim_end().to_lowercase() == self.0
    }
}

/// The status in the first [`TOP_BYTES`] of a file.
pub(super) fn status(top: &[u8], field: &Field) -> Option<String> {
    let mut text = decode(top);
    if text.contains('\r') {
        text = text.replace("\r\n", "\n").replace('\r', "\n");
    }
    let mut lines: Vec<&str> = text.split('\n').collect();
    if top.len() >= TOP_BYTES {
        // It may end within a word.
        lines.pop();
    }
    let (front_matter, body) = lines.split_at(front_matter_lines(&lines));
    let status = Part { field, syntax: Syntax::Data }.find(front_matter);
    let status = status.or_else(|| Part { field, syntax: Syntax::Text }.find(body))?;
    Some(status[..status.floor_char_boundary(STATUS_BYTES_MAX)].trim_end().to_owned())
}

/// UTF-16 needs a byte order mark. Bytes that are no UTF-8 are taken for Latin-1.
fn decode(bytes: &[u8]) -> String {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => {
            if let Ok(text) = str::from_utf8(rest) {
                return text.to_owned();
            }
            let mut text = String::with_capacity(rest.len());
            for chunk in rest.utf8_chunks() {
                text.push_str(chunk.valid());
                text.extend(chunk.invalid().iter().copied().map(char::from));
            }
            text
        }
    }
}

/// How many lines there are up to the end of the front matter, or 0.
fn front_matter_lines(lines: &[&str]) -> usize {
    let mut filled = lines.iter().map(|line| line.trim_end()).enumerate().filter(|(_, line)| !line.is_empty());
    let Some((_, fence @ ("---" | "+++"))) = filled.next() else { return 0 };
    // A rule above a title is no front matter.
    let is_data = |end: &usize| lines[..*end].iter().any(|line| is_data_key(line));
    filled.find(|(_, line)| *line == fence).map(|(index, _)| index + 1).filter(is_data).unwrap_or(0)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// Front matter: `#` begins a comment.
    Data,
    /// Prose with markup, or a whole file of YAML or TOML.
    Text,
}

/// Reads the front matter, or the rest.
struct Part<'a> {
    field: &'a Field,
    syntax: Syntax,
}

impl Part<'_> {
    fn find(&self, mut lines: &[&str]) -> Option<String> {
        let (mut has_prose, mut has_title) = (false, false);
        while let [line, below @ ..] = lines {
            let trimmed = line.trim();
            let mut skipped = comment_lines(lines);
            if let Some(length) = fenced_lines(trimmed, below) {
                // Some projects put their header block into a fence. After prose, or in a later section, a fence is an example.
                let header = if has_prose { None } else { self.find(&below[..length]) };
                if header.is_some() {
                    return header;
                }
                skipped = length + 2;
            } else if skipped == 0 {
                let status = if self.field.may_be_in(line) { self.at(line, below) } else { None };
                if let Some(status) = status.filter(|status| !status.is_empty()) {
                    return Some(status);
                }
                has_prose |= match heading(trimmed, below).filter(|_| !is_rule(trimmed)) {
                    Some(title) => std::mem::replace(&mut has_title, true) && !title.eq_ignore_ascii_case("preamble"),
                    None => !trimmed.is_empty() && !is_rule(trimmed),
                };
                skipped = 1 + if opens_literal_block(trimmed, below) { nested(line, below).len() } else { 0 };
            }
            lines = lines.get(skipped..)?;
        }
        None
    }

    fn at(&self, line: &str, below: &[&str]) -> Option<String> {
        let trimmed = line.trim();
        if self.syntax == Syntax::Data {
            return self.value(self.after_name(trimmed)?, line, below);
        }
        if let Some(title) = heading(trimmed, below) {
            let unnumbered = title.trim_start_matches(|character: char| matches!(character, '0'..='9' | '.' | ' '));
            if self.field.is(unnumbered.split("{#").next()?) {
                return self.first_line(below);
            }
            // With a single mark, it is more likely a field of YAML that is commented out.
            return self.value(self.after_name(title).filter(|_| !trimmed.starts_with("# "))?, line, &[]);
        }
        if let Some(status) = self.in_table(trimmed, below) {
            return Some(status);
        }
        let value = self.after_name(trimmed).and_then(|value| self.value(value, line, below));
        // A label on a line of its own is as good as a heading.
        // A link is an entry of a table of contents.
        let is_label = || {
            trimmed.starts_with(|first: char| "*_".contains(first) || first.is_uppercase()) && !trimmed.contains('[')
        };
        let below_label = || self.first_line(below).filter(|line| !is_other_field(line));
        value.or_else(|| if is_label() && self.field.is(trimmed) { below_label() } else { None })
    }

    /// What follows the separator, if the line is the field.
    fn after_name<'a>(&self, line: &'a str) -> Option<&'a str> {
        let line = without_bullets(line);
        let (name, value) = line.strip_prefix([':', '{']).unwrap_or(line).split_once([':', '=', '：'])?;
        let value = value.strip_prefix(": ").unwrap_or(value);
        // In prose, code at the start of a line looks like a field: `status: 404`.
        let is_code = name.matches('`').count() == 1 || value.starts_with([':', '=']);
        (!is_code && self.field.is(name)).then(|| value.trim_start_matches(['*', '_']).trim())
    }

    /// The value of a field. YAML may have it in the lines below.
    fn value(&self, value: &str, line: &str, below: &[&str]) -> Option<String> {
        let value = self.without_comment(value);
        let value = if is_block_scalar(value) {
            words(nested(line, below).iter().find(|line| !line.trim().is_empty())?)
        } else if value.is_empty() {
            let mut lines = nested(line, below).iter().map(|line| self.without_comment(without_bullets(line)));
            words(lines.find(|line| !line.is_empty()).filter(|line| !is_other_field(line))?)
        } else if let Some((inside, _)) = quoted(value).filter(|(_, after)| ends_value(after)) {
            words(inside)
        } else {
            words(value)
        };
        Some(value).filter(|value| !matches!(value.as_str(), "" | "~" | "null" | "{" | "{}"))
    }

    fn without_comment<'a>(&self, value: &'a str) -> &'a str {
        let unquoted = quoted(value).map_or(0, |(_, after)| value.len() - after.len());
        let begins_comment = |at: &usize| {
            let is_reference = self.syntax == Syntax::Text && value[at + 1..].starts_with(char::is_numeric);
            *at >= unquoted && (*at == 0 || value[..*at].ends_with([' ', '\t'])) && !is_reference
        };
        value.match_indices('#').map(|(at, _)| at).find(begins_comment).map_or(value, |at| value[..at].trim_end())
    }

    /// The first line with words below a heading, unless the section is empty.
    fn first_line(&self, mut lines: &[&str]) -> Option<String> {
        while let [line, below @ ..] = lines {
            let (line, skipped) = (line.trim(), comment_lines(lines));
            lines = lines.get(skipped.max(1)..)?;
            let item = without_bullets(line);
            if skipped > 0 || is_rule(line) || item.starts_with("[ ]") || item.starts_with("[!") && item.ends_with(']')
            {
                continue;
            }
            if let Some(value) = self.after_name(line) {
                return self.value(value, line, &[]);
            }
            if words(item).starts_with("Date:") {
                continue;
            }
            // In a file of YAML, the heading was a comment.
            if heading(line, below).is_some() || line.starts_with('|') || is_data_key(line) {
                return None;
            }
            let text = words(item.trim_start_matches("[x]").trim_start_matches("[X]"));
            if !text.is_empty() {
                return Some(text);
            }
        }
        None
    }

    /// The cell beside the name, or below it in a table with a head and a single row.
    fn in_table(&self, line: &str, below: &[&str]) -> Option<String> {
        let row = cells(line);
        let column = row.iter().position(|cell| self.field.is(cell)).filter(|_| line.contains('|'))?;
        let is_head =
            below.first().is_some_and(|next| next.contains('|') && is_rule(&next.replace(['|', ':', ' '], "")));
        let beside = row.get(column + 1).map(|cell| words(cell)).filter(|_| column == 0);
        let is_pair = |beside: &String| {
            row[2..].iter().all(|cell| cell.is_empty()) && !COLUMNS.contains(&beside.to_lowercase().as_str())
        };
        if !is_head || beside.as_ref().is_some_and(is_pair) {
            return beside;
        }
        match below[1..].iter().take_while(|line| line.contains('|')).collect::<Vec<_>>().as_slice() {
            [only] => cells(only).get(column).map(|cell| words(cell)),
            _ => None,
        }
    }
}

fn cells(row: &str) -> Vec<&str> {
    let row = row.trim();
    row.strip_prefix('|').unwrap_or(row).split('|').map(str::trim).collect()
}

/// The title, if the line is a heading of Markdown, AsciiDoc or reStructuredText.
fn heading<'a>(line: &'a str, below: &[&str]) -> Option<&'a str> {
    let title = line.trim_start_matches(['#', '=']);
    if title.len() < line.len() && !title.starts_with(char::is_numeric) {
        return Some(title.trim_end_matches(['#', '=']).trim());
    }
    // A rule below a field ends a header block.
    let is_field = line.trim_end_matches(':').contains([':', '=']);
    below.first().filter(|next| !line.is_empty() && !is_field && is_rule(next.trim())).map(|_| line)
}

/// Whether a line repeats one mark: it is a rule, or underlines a heading.
fn is_rule(line: &str) -> bool {
    line.len() >= 3 && "-=~^*#+_".chars().any(|mark| line.trim_start_matches(mark).is_empty())
}

/// If the line opens a code fence, how many lines are in it.
fn fenced_lines(line: &str, below: &[&str]) -> Option<usize> {
    let mark = line.chars().next().filter(|mark| matches!(mark, '`' | '~'))?;
    let language = line.trim_start_matches(mark);
    let fence = &line[..line.len() - language.len()];
    // A long line of tildes underlines a heading of reStructuredText.
    if fence.len() < 3 || language.contains(mark) || fence.len() > 4 && language.is_empty() {
        return None;
    }
    let closes = |line: &&str| line.trim().starts_with(fence) && line.trim().trim_start_matches(mark).is_empty();
    Some(below.iter().position(closes).unwrap_or(below.len()))
}

/// How many of the first lines are nothing but an HTML comment.
fn comment_lines(lines: &[&str]) -> usize {
    if !lines.first().is_some_and(|line| line.trim_start().starts_with("<!--")) {
        return 0;
    }
    match lines.iter().position(|line| line.contains("-->")) {
        Some(0) if !lines[0].trim_end().ends_with("-->") => 0,
        Some(last) => last + 1,
        None => lines.len(),
    }
}

/// The first lines of `below` that are indented more than `line`, or are its list in YAML.
fn nested<'a, 'b>(line: &str, below: &'a [&'b str]) -> &'a [&'b str] {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let is_item = |other: &str| other.trim_start().starts_with("- ") && without_bullets(line) == line.trim();
    let is_nested = |other: &str| {
        other.trim().is_empty() || indent(other) > indent(line) || indent(other) == indent(line) && is_item(other)
    };
    &below[..below.iter().take_while(|other| is_nested(other)).count()]
}

/// Whether the indented lines below are a text of YAML, or code: after `::` in reStructuredText, or after `For example:` in Markdown.
fn opens_literal_block(line: &str, below: &[&str]) -> bool {
    let is_indented_code = matches!(below, [blank, code, ..] if blank.trim().is_empty() && code.starts_with("    "));
    let introduces =
        line.ends_with(':') && line.contains(' ') && line.starts_with(char::is_uppercase) && is_indented_code;
    let is_code = introduces || line.starts_with(".. code") || line.ends_with("::") && !line.starts_with(".. ");
    is_code || line.split_once(": ").is_some_and(|(_, value)| is_block_scalar(value.trim()))
}

fn is_block_scalar(value: &str) -> bool {
    matches!(value, "|" | "|-" | "|+" | ">" | ">-" | ">+")
}

/// Whether a line begins as those of YAML and TOML usually do: `last-updated:`, `title =`.
fn is_data_key(line: &str) -> bool {
    let rest = line.trim_start_matches(|character: char| character.is_ascii_alphanumeric() || "-_".contains(character));
    line.starts_with(|first: char| first.is_ascii_lowercase())
        && (rest == ":" || rest.starts_with(": ") || rest.starts_with(" = "))
}

/// Whether the line below an empty field is the next field: `Last changed: today`.
fn is_other_field(line: &str) -> bool {
    line.split_once([':', '=']).is_some_and(|(name, _)| name.split_whitespace().count() <= 2)
}

/// Whether nothing but the punctuation of JSON follows a quoted value.
fn ends_value(after: &str) -> bool {
    after.is_empty() || after.trim_start().starts_with([',', '}'])
}

#[cfg(test)]
mod tests;

//! Escapes characters that control a terminal, or that let one text pass for another.
//!
//! Text from users may hold control characters, and characters that change the direction of writing. They are shown as escapes.

use std::fmt::{self, Write as _};

/// Text for people, line by line.
///
/// A line feed within a line is from what users wrote, and is escaped: a status cannot begin a row of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Lines(Vec<String>);

impl Lines {
    /// The lines of a text whose line feeds are all the program's own.
    pub(crate) fn of(text: &str) -> Self {
        text.split('\n').map(str::to_owned).collect()
    }
}

impl From<String> for Lines {
    fn from(line: String) -> Self {
        Self(vec![line])
    }
}

impl From<&str> for Lines {
    fn from(line: &str) -> Self {
        line.to_owned().into()
    }
}

impl FromIterator<String> for Lines {
    fn from_iter<Texts: IntoIterator<Item = String>>(lines: Texts) -> Self {
        Self(lines.into_iter().collect())
    }
}

impl Extend<String> for Lines {
    fn extend<Texts: IntoIterator<Item = String>>(&mut self, lines: Texts) {
        self.0.extend(lines);
    }
}

impl IntoIterator for Lines {
    type Item = String;
    type IntoIter = std::vec::IntoIter<String>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl fmt::Display for Lines {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.0.iter().map(|line| one_line(line)).collect();
        formatter.write_str(&lines.join("\n"))
    }
}

/// Control characters (C0, DEL and C1), those with the property `Bidi_Control` of Unicode, its line breaks, and spaces without width.
fn steers(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200b}' | '\u{2028}' | '\u{2029}' | '\u{2060}')
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// A text with an escape for each character that steers, but for those that `keep` keeps.
fn escaped(text: &str, keep: impl Fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            _ if !steers(character) || keep(character) => escaped.push(character),
            '\n' => escaped.push_str("\\n"),
            '\t' => escaped.push_str("\\t"),
            // Writing to a string does not fail.
            _ => drop(write!(escaped, "{}", character.escape_unicode())),
        }
    }
    escaped
}

/// A text that stays within its line.
pub(crate) fn one_line(text: &str) -> String {
    escaped(text, |_| false)
}

/// A text of several lines, some of which users may have written.
pub(super) fn plain(text: &str) -> String {
    escaped(&text.replace("\r\n", "\n"), |character| matches!(character, '\n' | '\t'))
}

/// JSON with escapes for what its writer leaves as it is. It is the same value.
pub(super) fn plain_json(json: &str) -> String {
    let mut plain = String::with_capacity(json.len());
    for character in json.chars() {
        // A line feed is between values: within a text it is escaped already.
        match character {
            '\n' => plain.push(character),
            _ if steers(character) => drop(write!(plain, "\\u{:04x}", u32::from(character))),
            _ => plain.push(character),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_text_of_users_stays_in_its_line_and_cannot_steer_the_terminal() {
        let lines: Lines = ["open\nmerged\tb", "\u{1b}[2J\u{9b}2J\r\u{7f}", "a\u{202e}b\u{2066}"]
            .map(str::to_owned)
            .into_iter()
            .collect();
        let expected = "open\\nmerged\\tb\n\\u{1b}[2J\\u{9b}2J\\u{d}\\u{7f}\na\\u{202e}b\\u{2066}";
        assert_eq!(lines.to_string(), expected);
        assert_eq!(Lines::of("a\nb\n").to_string(), "a\nb\n");
    }

    #[test]
    fn a_document_keeps_its_lines() {
        assert_eq!(plain("a\u{1b}[2Jb\rc\td\r\ne\n"), "a\\u{1b}[2Jb\\u{d}c\td\ne\n");
    }

    #[test]
    fn json_stays_the_same_value() {
        let value = json!({"\u{7f}a": "\u{0}\u{1b}\u{85}\u{200f}\u{202e}é\u{1f600}\n\\u0085"});
        for json in [value.to_string(), serde_json::to_string_pretty(&value).unwrap()] {
            let plain = plain_json(&json);
            assert!(plain.chars().all(|character| character == '\n' || !steers(character)), "{plain}");
            assert_eq!(serde_json::from_str::<serde_json::Value>(&plain).unwrap(), value);
        }
    }
}

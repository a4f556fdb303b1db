//! From the bytes of a file to its text.

use std::borrow::Cow;

use plimsoll_domain::text::{Decoded, decode_lossy};

use super::format::Format;
use super::html_tables;
use super::outline::is_rule;

/// How much of a file is read.
pub const READ_BYTES_MAX: usize = 256 << 10;

pub(super) struct Text {
    /// With `\n` as its only line end. If the file was cut, so is its last line, which may end within a word.
    pub(super) text: String,
    pub(super) has_replaced_bytes: bool,
}

pub(super) fn decode(bytes: &[u8]) -> Text {
    let Decoded { text, has_replaced_bytes, .. } = decode_lossy(&bytes[..bytes.len().min(READ_BYTES_MAX)]);
    let mut text = if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.into_owned() };
    if bytes.len() >= READ_BYTES_MAX {
        text.truncate(text.rfind('\n').unwrap_or_default());
    }
    // A character that was cut in half is gone with the last line. And an image is no text.
    let has_replaced_bytes = has_replaced_bytes && text.contains(char::REPLACEMENT_CHARACTER) && !text.contains('\0');
    Text { text, has_replaced_bytes }
}

/// Replaces rare forms of markup with common ones that mean the same.
pub(super) fn with_common_markup(text: &str, format: Format) -> Cow<'_, str> {
    match format {
        Format::Text | Format::TaskList | Format::AsciiDoc => html_tables::as_markdown(text),
        Format::ReStructuredText => Cow::Owned(text.lines().flat_map(|line| [with_common_rule(line), "\n"]).collect()),
        Format::Yaml | Format::Toml | Format::Json | Format::Xml => Cow::Borrowed(text),
    }
}

/// In reStructuredText, any punctuation can underline a heading. Three backticks or dots are more likely a fence or an ellipsis.
fn with_common_rule(line: &str) -> &str {
    let marks = line.trim_end();
    let is_underline = |mark: char| mark.is_ascii_punctuation() && marks.trim_start_matches(mark).is_empty();
    if marks.len() > 3 && marks.starts_with(is_underline) && !is_rule(marks) { "____" } else { line }
}

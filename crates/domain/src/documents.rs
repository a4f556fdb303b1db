//! Reads the status and the title of a document, as its writer means them.
//!
//! A false status is worse than none. So the document's own status wins, in this order:
//!
//! 1. a field of the front matter, or of the header at the top;
//! 2. a section *Status*;
//! 3. a table row near the top;
//! 4. any other field near the top.
//!
//! `data` has the parsers for YAML, TOML, JSON and XML. Prose is read by lines, because documents mix several kinds of markup, and old
//! versions are often invalid in all of them. `examples` hides what does not count, and `outline` finds headings and the header.

mod data;
mod examples;
mod field_choice;
mod fields;
mod format;
mod markup;
mod outline;
mod section;
mod tables;
mod templates;
#[cfg(test)]
mod tests;
mod text;
mod title;
mod vocabulary;

use self::data::Entry;
pub use self::field_choice::FieldSurvey;
pub use self::fields::Field;
pub use self::format::Format;
use self::outline::Outline;
pub use self::templates::is_template;
pub use self::text::READ_BYTES_MAX;
use crate::id::{Status, Title};

/// What a version of a file says about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Document {
    pub status: Option<Status>,
    pub title: Option<Title>,
    /// Whether it has a table of other documents with their statuses, and no status of its own.
    pub is_index: bool,
}

impl Document {
    /// Reads the first [`READ_BYTES_MAX`] of a file. `field` names the status.
    pub fn read(bytes: &[u8], format: Format, field: &Field) -> Self {
        let text = text::decode(bytes);
        let parts = Parts::of(&text, format);
        let status = parts.status(field);
        let is_of_single_row =
            || status == tables::value(parts.prose.top(), field) && !tables::has_pair(parts.prose.top(), field);
        let is_index = tables::is_index(parts.prose.top(), field) && (status.is_none() || is_of_single_row());
        let status = status.and_then(|status| Status::parse(cut(&status, Status::BYTES_MAX)).ok());
        let title = title::find(&parts.data, &parts.prose);
        Self { status, title: title.and_then(|title| Title::parse(cut(&title, Title::BYTES_MAX)).ok()), is_index }
    }
}

/// A file as data and prose. Either can be empty.
struct Parts<'a> {
    /// The front matter, or the whole of a file of data.
    data: Vec<Entry>,
    prose: Outline<'a>,
}

impl<'a> Parts<'a> {
    fn of(text: &'a str, format: Format) -> Self {
        let lines: Vec<&str> = text.lines().collect();
        let (data, prose) = match format {
            Format::Text | Format::AsciiDoc => data::split_front_matter(&lines),
            _ => (data::entries(text, format), &[][..]),
        };
        Self { data, prose: Outline::of(examples::without_examples(prose, format)) }
    }

    fn status(&self, field: &Field) -> Option<String> {
        let least_nested = data::least_nested(&self.data, field);
        let in_data = least_nested.and_then(Entry::status);
        if in_data.is_some() && least_nested.is_some_and(|entry| entry.depth == 0) {
            return in_data;
        }
        fields::status_in_header(self.prose.header(), field)
            .or_else(|| section::status(&self.prose, field))
            .or_else(|| tables::value(self.prose.top(), field).filter(|value| vocabulary::may_be_status(value)))
            .or(in_data)
            .or_else(|| fields::status_anywhere(self.prose.top(), field))
    }
}

fn cut(text: &str, bytes_max: usize) -> &str {
    text[..text.floor_char_boundary(bytes_max)].trim_end()
}

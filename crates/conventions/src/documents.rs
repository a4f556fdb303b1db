//! Reads the status, the title and the attributes of a document, as its writer means them.
//!
//! A false status is worse than none. So the document's own status wins, in this order:
//!
//! 1. a field of the front matter, or a field or table of the header at the top;
//! 2. in a `tasks.md`, the progress of its checkboxes;
//! 3. a section *Status*;
//! 4. any other table row or field near the top whose value reads as a status.
//!
//! If the document names its successor, that statement replaces a status that looks alive.
//!
//! `data` has the parsers for YAML, TOML, JSON and XML. Prose is read by lines, because documents mix several kinds of markup, and old
//! versions are often invalid in all of them. `examples` hides what does not count, and `outline` finds headings and the header.

mod attributes;
mod body;
mod checkboxes;
mod data;
mod examples;
mod field_choice;
mod fields;
mod fingerprint;
mod format;
mod header;
mod header_lines;
mod header_rows;
mod html_tables;
mod languages;
mod lists;
mod markup;
mod neighbours;
mod outline;
mod parts;
mod section;
mod successor_words;
mod successors;
mod supersession;
mod tables;
mod task_examples;
mod tasks;
mod templates;
#[cfg(test)]
mod tests;
mod text;
mod title;
mod vocabulary;
mod wording;
mod written;

use std::collections::BTreeMap;

use plimsoll_domain::id::{Status, Title};
use plimsoll_domain::projection::AttributeName;

pub use self::attributes::{Reading, Shape, Unusable, WantedFields};
pub use self::field_choice::FieldSurvey;
pub use self::fields::Field;
pub use self::fingerprint::Fingerprint;
pub(crate) use self::fingerprint::specific_words;
pub use self::format::Format;
pub use self::lists::example_of_list;
use self::parts::Parts;
pub(crate) use self::tasks::title_at;
pub use self::templates::is_template;
pub use self::text::READ_BYTES_MAX;
use self::text::Text;
use self::written::Written;

/// What a version of a file says about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Document {
    pub status: Option<Status>,
    /// Whether the status is not its own, but was given to all documents without one.
    pub has_default_status: bool,
    pub title: Option<Title>,
    /// Whether it has a table of other documents with their statuses, and no status of its own.
    pub is_index: bool,
    /// One for each name that was asked for.
    pub attributes: BTreeMap<AttributeName, Reading>,
    pub fingerprint: Fingerprint,
    /// Whether it has bytes that could not be decoded, and were read as U+FFFD.
    pub has_replaced_bytes: bool,
}

impl Document {
    /// Reads the first [`READ_BYTES_MAX`] of a file. `field` names the status.
    pub fn read(bytes: &[u8], format: Format, field: &Field) -> Self {
        Self::read_with_attributes(bytes, format, field, &WantedFields::new())
    }

    /// Also reads these fields of its header.
    pub fn read_with_attributes(bytes: &[u8], format: Format, field: &Field, wanted: &WantedFields) -> Self {
        let Text { text, has_replaced_bytes } = text::decode(bytes);
        let plain = text::with_common_markup(&text, format);
        let parts = Parts::of(&plain, format);
        let labels = field.labels_in(&text);
        let declared = || labels.iter().find_map(|label| parts.declared_status(label));
        let status = match &parts.tasks {
            // The count for a file that was cut would be false.
            Some(_) if bytes.len() >= READ_BYTES_MAX => declared(),
            Some(tasks) => declared().or_else(|| tasks.progress()),
            None => parts.status(&labels),
        };
        let top = parts.prose.top();
        let is_of_single_row = |label: &Field| status == tables::value(top, label) && !tables::has_pair(top, label);
        let is_index =
            labels.iter().any(|label| tables::is_index(top, label) && (status.is_none() || is_of_single_row(label)));
        let header = header::read(&parts, format, &labels);
        let successor =
            status.as_ref().and_then(|status| supersession::instead_of(status, &header, &parts.prose, &labels));
        let status = successor.or(status).and_then(|status| Status::parse(cut(&status, Status::BYTES_MAX)).ok());
        let title = title::find(&parts.data, &parts.prose, format);
        let title = title.and_then(|title| Title::parse(cut(&title, Title::BYTES_MAX)).ok());
        let fingerprint = Fingerprint::of(&text, &header, title.as_ref(), &labels);
        Self {
            status,
            has_default_status: false,
            title,
            is_index,
            attributes: attributes::select(header, wanted),
            fingerprint,
            has_replaced_bytes,
        }
    }

    /// Gives it this status if it has none. `bytes` are those that it was read from: an image is no document.
    pub fn set_default_status(&mut self, status: &Status, bytes: &[u8]) {
        if self.status.is_none() && !text::decode(bytes).text.contains('\0') {
            self.status = Some(status.clone());
            self.has_default_status = true;
        }
    }

    /// The names of the fields that have values in the header of a file.
    pub fn field_names(bytes: &[u8], format: Format, field: &Field) -> Vec<AttributeName> {
        let text = text::decode(bytes).text;
        let plain = text::with_common_markup(&text, format);
        let mut header = header::read(&Parts::of(&plain, format), format, &field.labels_in(&text));
        header.retain(|_, value| *value != Written::Empty);
        header.keys().filter_map(|name| AttributeName::parse(name).ok()).collect()
    }
}

fn cut(text: &str, bytes_max: usize) -> &str {
    text[..text.floor_char_boundary(bytes_max)].trim_end()
}

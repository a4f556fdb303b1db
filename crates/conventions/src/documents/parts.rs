//! A file, split into data and prose.

use super::data::{self, Entry};
use super::fields::{self, Field};
use super::format::Format;
use super::outline::Outline;
use super::tasks::TaskList;
use super::{body, examples, section, tables};

/// The data or the prose can be empty.
pub(super) struct Parts<'a> {
    /// The front matter, or the whole of a file of data.
    pub(super) data: Vec<Entry>,
    /// Of a task list, only the text above its tasks.
    pub(super) prose: Outline<'a>,
    pub(super) tasks: Option<TaskList>,
}

impl<'a> Parts<'a> {
    pub(super) fn of(text: &'a str, format: Format) -> Self {
        let lines: Vec<&str> = text.lines().collect();
        let (data, prose) = match format {
            Format::Text | Format::ReStructuredText | Format::TaskList | Format::AsciiDoc => {
                data::split_front_matter(&lines)
            }
            _ => (data::entries(text, format), &[][..]),
        };
        let tasks = if format == Format::TaskList { TaskList::of(prose) } else { None };
        let outline = Outline::of(examples::without_examples(prose, format));
        let prose = if let Some(tasks) = &tasks { tasks.preface(&outline) } else { outline };
        Self { data, prose, tasks }
    }

    /// The status in the front matter or the header.
    pub(super) fn declared_status(&self, label: &Field) -> Option<String> {
        let in_data = data::least_nested(&self.data, label).filter(|entry| entry.depth == 0);
        in_data
            .and_then(Entry::status)
            .or_else(|| fields::status_in_header(self.prose.header(), label))
            .or_else(|| tables::status_in_header(self.prose.header(), label))
    }

    pub(super) fn status(&self, labels: &[Field]) -> Option<String> {
        labels
            .iter()
            .find_map(|label| self.declared_status(label).or_else(|| section::status(&self.prose, label)))
            .or_else(|| labels.iter().find_map(|label| body::status(&self.prose, label)))
            .or_else(|| labels.iter().find_map(|label| data::nested_status(&self.data, label)))
    }
}

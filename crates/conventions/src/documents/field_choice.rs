//! Finds the field that has the status in a folder of documents, if it is not named `status`.

use std::collections::BTreeMap;

use super::fields::{self, Field};
use super::markup::words;
use super::{Format, Parts, text, wording};

/// The fields that are used without being asked for, in this order.
const ALTERNATIVES: [&str; 2] = ["state", "stage"];

/// A field is suggested only if at least a fifth of the documents have a status in it. A spec often has several other files beside it.
const DOCUMENTS_PER_STATUS_MAX: usize = 5;

/// Counts the fields of today's documents.
#[derive(Debug, Default)]
pub struct FieldSurvey {
    documents: usize,
    with_status: usize,
    /// For each of the alternatives, the documents that have it in their front matter.
    with_alternative: [usize; ALTERNATIVES.len()],
    by_name: BTreeMap<String, Values>,
}

/// How many documents have each kind of value in a field.
#[derive(Debug, Default)]
struct Values {
    statuses: usize,
    other_names: usize,
    sentences: usize,
}

impl FieldSurvey {
    pub fn add(&mut self, bytes: &[u8], format: Format) {
        let text = text::decode(bytes).text;
        let plain = text::with_common_markup(&text, format);
        let parts = Parts::of(&plain, format);
        self.documents += 1;
        self.with_status += usize::from(parts.status(&Field::status().labels_in(&text)).is_some());
        let own = || parts.data.iter().filter(|entry| entry.depth == 0);
        for (count, name) in self.with_alternative.iter_mut().zip(ALTERNATIVES) {
            let value = own().find(|entry| entry.key.eq_ignore_ascii_case(name)).and_then(|entry| entry.status());
            *count += usize::from(value.is_some_and(|value| wording::reads_as_status(&value)));
        }
        let in_header = fields::all(parts.prose.header()).into_iter().map(|found| (found.name, found.value()));
        let sections = parts.prose.headings.iter().filter_map(|(line, heading)| {
            let first = parts.prose.section_below(*line).iter().find(|line| line.contains(char::is_alphabetic))?;
            Some((heading.text, (*first).to_owned()))
        });
        let mut first_values = BTreeMap::new();
        for (name, value) in
            own().map(|entry| (entry.key.as_str(), entry.value.clone())).chain(in_header).chain(sections)
        {
            first_values.entry(Field::named(name).to_string()).or_insert_with(|| words(&value));
        }
        for (name, value) in first_values.into_iter().filter(|(name, value)| !name.is_empty() && !value.is_empty()) {
            let is_status = wording::is_known_status(&value) || ALTERNATIVES.contains(&name.as_str());
            let values = self.by_name.entry(name).or_default();
            if is_status && wording::is_short_name(&value) {
                values.statuses += 1;
            } else if wording::reads_as_status(&value) {
                values.other_names += 1;
            } else {
                values.sentences += 1;
            }
        }
    }

    /// `state`, or else `stage`, if more documents have it in their front matter than have a status.
    pub fn alternative(&self) -> Option<Field> {
        let mut counts = ALTERNATIVES.into_iter().zip(self.with_alternative);
        counts.find(|(_, count)| *count > self.with_status).map(|(name, _)| Field::named(name))
    }

    /// The field to suggest if no document has a status. At least half of its values are statuses, and none is a sentence.
    pub fn likeliest(&self) -> Option<Field> {
        let suitable = self.by_name.iter().filter(|(_, values)| {
            let is_common = values.statuses * DOCUMENTS_PER_STATUS_MAX >= self.documents;
            is_common && values.statuses >= values.other_names && values.sentences == 0
        });
        suitable.rev().max_by_key(|(_, values)| values.statuses).map(|(name, _)| Field::named(name))
    }
}

//! Finds the field that has the status in a folder of documents, if it is not named `status`.

use std::collections::BTreeMap;

use super::fields::{self, Field};
use super::markup::words;
use super::vocabulary::{self, Opening};
use super::{Format, Parts, text};

/// The fields that are used without being asked for, in this order.
const ALTERNATIVES: [&str; 2] = ["state", "stage"];

/// Counts the fields of today's documents.
#[derive(Debug, Default)]
pub struct FieldSurvey {
    with_status: usize,
    /// For each of the alternatives, the documents that have it in their front matter.
    with_alternative: [usize; ALTERNATIVES.len()],
    /// For each name, the documents in which its value reads like a status.
    like_status: BTreeMap<String, usize>,
}

impl FieldSurvey {
    pub fn add(&mut self, bytes: &[u8], format: Format) {
        let text = text::decode(bytes);
        let parts = Parts::of(&text, format);
        self.with_status += usize::from(parts.status(&Field::status()).is_some());
        let own = || parts.data.iter().filter(|entry| entry.depth == 0);
        for (count, name) in self.with_alternative.iter_mut().zip(ALTERNATIVES) {
            *count += usize::from(own().any(|entry| entry.key.eq_ignore_ascii_case(name) && entry.status().is_some()));
        }
        let in_header = fields::all(parts.prose.header()).into_iter().map(|found| (found.name, found.value()));
        let sections = parts.prose.headings.iter().filter_map(|(line, heading)| {
            let first = parts.prose.section_below(*line).iter().find(|line| line.contains(char::is_alphabetic))?;
            Some((heading.text, (*first).to_owned()))
        });
        for (name, value) in
            own().map(|entry| (entry.key.as_str(), entry.value.clone())).chain(in_header).chain(sections)
        {
            let name = Field::named(name);
            if vocabulary::opening(&words(&value)) == Opening::Status || ALTERNATIVES.contains(&name.as_str()) {
                *self.like_status.entry(name.to_string()).or_default() += 1;
            }
        }
    }

    /// `state`, or else `stage`, if more documents have it in their front matter than have a status.
    pub fn alternative(&self) -> Option<Field> {
        let mut counts = ALTERNATIVES.into_iter().zip(self.with_alternative);
        counts.find(|(_, count)| *count > self.with_status).map(|(name, _)| Field::named(name))
    }

    /// The field to suggest if no document has a status.
    pub fn likeliest(&self) -> Option<Field> {
        self.like_status.iter().rev().max_by_key(|(_, count)| **count).map(|(name, _)| Field::named(name))
    }
}

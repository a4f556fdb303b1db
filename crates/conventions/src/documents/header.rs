//! All fields of a document's header, with their values as they are written.
//!
//! A status or a title is reduced to its words, and cut to fit. These values are neither: they can be addresses, versions or code.

use std::collections::BTreeMap;

use super::fields::{self, Field};
use super::format::Format;
use super::parts::Parts;
use super::written::Written;
use super::{data, header_lines, header_rows, tables};

/// By name, in lower case.
pub(super) type Header = BTreeMap<String, Written>;

/// Of several fields with one name, the one wins that would win as a status. `labels` are the names of the status.
pub(super) fn read(parts: &Parts<'_>, format: Format, labels: &[Field]) -> Header {
    let mut found = keys_at(&parts.data, 0, format);
    for block in [top_header(parts, labels), late_header(parts, labels).unwrap_or_default()] {
        let in_prose = header_lines::fields(block).into_iter().chain(header_rows::fields(block));
        found.extend(in_prose.map(|(label, value)| (Field::named(&label).to_string(), value)));
    }
    // One level down is a header such as `metadata`. Keys further down count only if the status is that deep too.
    let status = labels.iter().find_map(|label| data::least_nested(&parts.data, label));
    for depth in 1..=status.map_or(1, |entry| entry.depth.max(1)) {
        found.extend(keys_at(&parts.data, depth, format));
    }
    let mut header = Header::new();
    for (name, value) in found {
        header.entry(name).or_insert(value);
    }
    header
}

fn keys_at(entries: &[data::Entry], depth: usize, format: Format) -> Vec<(String, Written)> {
    let mut by_name: BTreeMap<String, Vec<Written>> = BTreeMap::new();
    for entry in entries.iter().filter(|entry| entry.depth == depth) {
        // A key that was read by lines still has its quotes.
        let name = entry.key.trim().trim_matches(['"', '\'', '*']).to_lowercase();
        by_name.entry(name).or_default().push(entry.written.clone());
    }
    let one_value = |mut values: Vec<Written>| {
        // XML writes a list by repeating an element.
        if format == Format::Xml && values.len() > 1 { Written::list(values) } else { values.swap_remove(0) }
    };
    by_name.into_iter().map(|(name, values)| (name, one_value(values))).collect()
}

/// The outline takes any first heading for the title. But below the status, a lower one such as `## Phase 1` begins a section.
fn top_header<'a>(parts: &'a Parts<'_>, labels: &[Field]) -> &'a [&'a str] {
    let header = parts.prose.header();
    let lower = parts.prose.headings.iter().find(|(_, heading)| heading.level > 1 && !heading.introduces_header());
    let Some(above) = lower.and_then(|(line, _)| header.get(..*line)) else { return header };
    let is_above =
        |label: &Field| data::least_nested(&parts.data, label).is_some() || status_in(above, label).is_some();
    if labels.iter().any(is_above) { above } else { header }
}

fn status_in(lines: &[&str], label: &Field) -> Option<String> {
    fields::status_in_header(lines, label).or_else(|| tables::status_in_header(lines, label))
}

/// The list or table that has the status, if that stands below an introduction or a heading.
fn late_header<'a>(parts: &'a Parts<'_>, labels: &[Field]) -> Option<&'a [&'a str]> {
    if labels.iter().any(|label| parts.declared_status(label).is_some()) {
        return None;
    }
    let status = parts.status(labels)?;
    let mut start = 0;
    parts.prose.top().split(|line| line.trim().is_empty()).find(|paragraph| {
        let first = start;
        start += paragraph.len() + 1;
        labels.iter().any(|label| status_in(paragraph, label).as_ref() == Some(&status))
            && !parts.prose.is_about_something_else(first + paragraph.len() - 1)
    })
}

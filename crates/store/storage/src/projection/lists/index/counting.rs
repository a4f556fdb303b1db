//! Counts the selected rows, and looks for texts among them.

use std::cell::LazyCell;

use plimsoll_domain::projection::ListFilter;

use super::row_set::RowSet;
use super::selection::{Selection, ranges};
use super::tables::Tables;
use crate::projection::lists::census::{Census, Folders, TextCensus, most_frequent};
use crate::projection::lists::listed::Field;
use crate::projection::lists::probe::{Finding, Probe};
use crate::projection::unknown::UnknownArtifacts;

/// A text that comes close to a missing one is looked for among only this many. They take a millisecond or two.
const CLOSE_LOOKS_MAX: usize = 50_000;

/// A probe tests this many rows of a text before it selects all rows of the prefixes.
const QUICK_LOOKS_MAX: usize = 16;

impl Tables {
    pub(crate) fn count_statuses(&mut self, filter: &ListFilter, limit: usize) -> Census {
        let has_whole_statuses = filter.covers_all_ids() && !filter.has_any_for_content();
        let tallies = has_whole_statuses.then(|| self.statuses.tally_whole(&filter.conditions));
        let selected = Selection::new(self, filter).into_rows();
        let tallies = tallies.unwrap_or_else(|| self.statuses.tally(&selected));
        let (groups, distinct) = self.statuses.largest_groups(&tallies, limit);
        let folders = self.folders(filter, &selected).found;
        Census { groups, distinct, total: selected.len() as u64, folders, unknown: UnknownArtifacts::default() }
    }

    pub(crate) fn count_texts(&self, filter: &ListFilter, field: &Field, limit: usize) -> TextCensus {
        let column = self.column(field);
        let selected = Selection::new(self, filter).into_rows();
        let with_text = selected.intersection(column.rows_with_any_text());
        let (most, distinct) = if with_text.len() == column.rows_with_any_text().len() {
            most_frequent(column.numbers().map(|number| (number, column.rows_of(number).len() as u64)), limit)
        } else {
            let mut counts = vec![0_u32; column.numbers_end()];
            with_text.iter().flat_map(|row| column.numbers_of(row)).for_each(|number| counts[*number as usize] += 1);
            most_frequent(column.numbers().map(|number| (number, counts[number as usize].into())), limit)
        };
        TextCensus {
            texts: most.into_iter().map(|(number, count)| (column.texts.text(number).to_owned(), count)).collect(),
            distinct,
            without_text: (selected.len() - with_text.len()) as u64,
            unknown: UnknownArtifacts::default(),
        }
    }

    /// Takes a filter that has only prefixes.
    pub(crate) fn probe(&self, filter: &ListFilter, probes: &[Probe]) -> Vec<Finding> {
        let selected = LazyCell::new(|| Selection::new(self, filter).into_rows());
        let has_any_of = |rows: &RowSet| {
            rows.iter().take(QUICK_LOOKS_MAX).any(|row| filter.covers(self.ids.texts.text(row)))
                || (rows.len() > QUICK_LOOKS_MAX && !rows.intersection(&selected).is_empty())
        };
        let finding_of = |probe: &Probe| {
            let column = self.column(&probe.field);
            let is_found = has_any_of(column.rows_with(&probe.text));
            let is_field_used = is_found || has_any_of(column.rows_with_any_text());
            let mut finding = Finding { is_found, is_field_used, ..Finding::default() };
            if is_field_used && !is_found {
                for number in column.numbers().take(CLOSE_LOOKS_MAX) {
                    let text = column.texts.text(number);
                    if probe.comes_close(text) && has_any_of(column.rows_of(number)) {
                        finding.note(probe, text);
                    }
                }
            }
            finding
        };
        probes.iter().map(finding_of).collect()
    }

    /// The first and the last id of a folder decide its deepest folder, so the ids between them are skipped.
    fn folders<'a>(&self, filter: &'a ListFilter, selected: &RowSet) -> Folders<'a> {
        let ids = &self.ids;
        let bits = selected.to_bits();
        let is_in_folder = |row: &u32| bits.contains(*row) && ids.has_folder_below(*row, &filter.prefix);
        let mut folders = Folders::below(&filter.prefix);
        for (mut from, to) in ranges(self, filter) {
            while let Some(first) = ids.sorted.between(from, to).find(is_in_folder) {
                let Some(path) = folders.note(ids.texts.text(first)) else { return folders };
                let end = ids.range_of(path).1.min(to);
                let last = ids.sorted.between(from, end).rfind(is_in_folder).unwrap_or(first);
                folders.note(ids.texts.text(last));
                from = end;
            }
        }
        folders
    }
}

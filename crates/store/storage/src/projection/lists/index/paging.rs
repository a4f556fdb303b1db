//! Chooses the artifacts of a page.
//!
//! If many rows are selected, it walks along the order from the page's start, and soon has enough. If few are, it picks the first of those
//! directly. A walk that takes too long, because the selected rows all come late, gives way to the other method.

use std::cmp::Ordering;

use plimsoll_domain::projection::{ListFilter, ListOrder, SortDirection};

use super::ranking::Ranking;
use super::row_set::RowSet;
use super::selection::{Selection, ranges};
use super::tables::Tables;
use crate::projection::lists::census::least;
use crate::projection::lists::rows::{Chosen, ListPlace, PageRequest};

/// Comparing a row with others takes about this many times as long as walking past one.
const PICK_COST: usize = 16;

/// A walk may test this many rows in vain against the rest of the filter, and this many more for each one that it finds.
const MISSES_AT_FIRST: usize = if cfg!(test) { 4 } else { 256 };
const MISSES_PER_ROW: usize = if cfg!(test) { 1 } else { 64 };

struct Paging<'a> {
    tables: &'a Tables,
    filter: &'a ListFilter,
    order: &'a ListOrder,
    ranking: Option<&'a Ranking>,
    after: Option<&'a ListPlace>,
    wanted: usize,
}

impl Tables {
    /// The artifacts of a page, and the first one of the next page if there is one.
    pub(crate) fn page(&self, filter: &ListFilter, request: &PageRequest) -> Vec<Chosen> {
        let PageRequest { order, after, limit } = request;
        let ranking = self.ranking(order);
        let paging = Paging { tables: self, filter, order, ranking, after: after.as_ref(), wanted: limit + 1 };
        let chosen = |row: u32| Chosen {
            id: self.ids.texts.text(row).to_owned(),
            sequence: self.sequences.get(row)[0],
            key: ranking.map_or(&[][..], |ranking| ranking.keys.get(row)).into(),
        };
        paging.rows().into_iter().map(chosen).collect()
    }
}

impl Paging<'_> {
    fn rows(&self) -> Vec<u32> {
        let selection = Selection::new(self.tables, self.filter);
        if selection.has_rest()
            && let Some(rows) = self.walk(&selection.candidates, |row| selection.accepts(row))
        {
            return rows;
        }
        let selected = selection.into_rows();
        self.walk(&selected, |_| true).unwrap_or_else(|| self.pick(&selected))
    }

    /// `None` if picking is quicker.
    fn walk(&self, candidates: &RowSet, accepts: impl Fn(u32) -> bool) -> Option<Vec<u32>> {
        let expected_steps = self.wanted.saturating_mul(self.tables.artifacts()) / candidates.len().max(1);
        if expected_steps > candidates.len() * PICK_COST {
            return None;
        }
        if let Some(Ranking { sorted, .. }) = self.ranking {
            let start = sorted.seek(|row| !self.is_after_start(row));
            return self.take(sorted.between(start, sorted.end()), candidates, accepts);
        }
        let sorted = &self.tables.ids.sorted;
        let ranges = ranges(self.tables, self.filter).into_iter();
        if self.order.direction == SortDirection::Ascending {
            let start = sorted.seek(|row| !self.is_after_start(row));
            self.take(ranges.flat_map(|(from, to)| sorted.between(from.max(start), to)), candidates, accepts)
        } else {
            let end = sorted.seek(|row| self.is_after_start(row));
            self.take(ranges.flat_map(|(from, to)| sorted.between(from, to.min(end))).rev(), candidates, accepts)
        }
    }

    fn take(
        &self,
        in_order: impl Iterator<Item = u32>,
        candidates: &RowSet,
        accepts: impl Fn(u32) -> bool,
    ) -> Option<Vec<u32>> {
        let bits = candidates.to_bits();
        let steps_max = candidates.len() * PICK_COST;
        let mut found = Vec::new();
        let mut misses = 0;
        for (step, row) in in_order.enumerate() {
            if step > steps_max {
                return None;
            }
            if !bits.contains(row) {
                continue;
            }
            if accepts(row) {
                found.push(row);
            } else {
                misses += 1;
            }
            if found.len() == self.wanted {
                break;
            }
            if misses > MISSES_AT_FIRST + found.len() * MISSES_PER_ROW {
                return None;
            }
        }
        Some(found)
    }

    fn pick(&self, selected: &RowSet) -> Vec<u32> {
        let later = selected.iter().filter(|row| self.is_after_start(*row));
        least(later, self.wanted, |one, other| self.compare(*one, *other))
    }

    fn compare(&self, one: u32, other: u32) -> Ordering {
        let ids = &self.tables.ids;
        match self.ranking {
            Some(ranking) => ranking.compare(ids, one, other),
            None => self.order.compare_keys(&[], &[], || ids.compare(one, other)),
        }
    }

    fn is_after_start(&self, row: u32) -> bool {
        self.after.is_none_or(|ListPlace { key, artifact }| {
            let own_key = self.ranking.map_or(&[][..], |ranking| ranking.keys.get(row));
            let compare_ids = || self.tables.ids.texts.get(row).cmp(artifact.as_str().as_bytes());
            self.order.compare_keys(own_key, &key.0, compare_ids).is_gt()
        })
    }
}

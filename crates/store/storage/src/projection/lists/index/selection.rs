//! The rows that a filter selects.
//!
//! Its conditions for statuses, attributes and conflicts are unions and intersections of sets, which take microseconds. The *rest*, which
//! is the prefixes, the times and the searches, has to look at rows. A page tests only the rows that it comes to, and a count tests all.

use std::borrow::Cow;

use plimsoll_domain::projection::{AttributeCondition, AttributeFilter, AttributeName, ListFilter};

use super::row_set::{RowSet, filter_block};
use super::sorted_rows::Place;
use super::tables::Tables;
use super::words::Search;
use crate::projection::lists::listed::Field;

/// Reading the id of a row takes about this many times as long as passing a row in the order of ids.
const ID_COST: usize = 8;

pub(super) struct Selection<'a> {
    tables: &'a Tables,
    filter: &'a ListFilter,
    /// The rows that meet the conditions.
    pub(super) candidates: Cow<'a, RowSet>,
    search: Option<Search<'a>>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(tables: &'a Tables, filter: &'a ListFilter) -> Self {
        let search = filter.text.as_ref().map(|term| tables.words().search(&tables.ids, term));
        Self { tables, filter, candidates: candidates(tables, filter), search }
    }

    pub(super) fn has_rest(&self) -> bool {
        let filter = self.filter;
        !filter.covers_all_ids() || filter.has_any_for_since() || !filter.search.is_empty() || self.search.is_some()
    }

    /// Whether a candidate meets the rest.
    pub(super) fn accepts(&self, row: u32) -> bool {
        let Self { tables, filter, search, .. } = self;
        let id = || tables.ids.texts.text(row);
        (!filter.has_any_for_since() || filter.allows_since(tables.statuses.since(row)))
            && (filter.covers_all_ids() || filter.covers(id()))
            && (filter.search.is_empty() || filter.search.matches(id()))
            && search.as_ref().is_none_or(|search| search.finds(row))
    }

    /// All selected rows.
    pub(super) fn into_rows(self) -> Cow<'a, RowSet> {
        let Self { tables, filter, candidates: mut rows, search } = self;
        if !filter.covers_all_ids() {
            rows = Cow::Owned(within_prefixes(tables, filter, &rows));
        }
        if filter.has_any_for_since() {
            rows = Cow::Owned(rows.filter(|row| filter.allows_since(tables.statuses.since(row))));
        }
        if let Some(search) = search {
            rows = Cow::Owned(search.find_among(&rows));
        }
        if !filter.search.is_empty() {
            let ids = &tables.ids.texts;
            rows = Cow::Owned(rows.filter_blocks(|block, rows| match std::str::from_utf8(ids.block(block)) {
                Ok(joined) if !filter.search.matches(joined) => 0,
                _ => filter_block(block, rows, |row| filter.search.matches(ids.text(row))),
            }));
        }
        rows
    }
}

/// The places between which the ids have each of the filter's prefixes.
pub(super) fn ranges(tables: &Tables, filter: &ListFilter) -> Vec<(Place, Place)> {
    filter.prefixes().into_iter().map(|prefix| tables.ids.range_of(prefix)).collect()
}

fn within_prefixes(tables: &Tables, filter: &ListFilter, rows: &RowSet) -> RowSet {
    let sorted = &tables.ids.sorted;
    let ranges = ranges(tables, filter);
    if rows.len() * ID_COST < ranges.iter().map(|(from, to)| sorted.count_between(*from, *to)).sum() {
        return rows.filter(|row| filter.covers(tables.ids.texts.text(row)));
    }
    let bits = rows.to_bits();
    let in_ranges = ranges.into_iter().flat_map(|(from, to)| sorted.between(from, to));
    RowSet::Many(in_ranges.filter(|row| bits.contains(*row)).collect())
}

fn candidates<'a>(tables: &'a Tables, filter: &ListFilter) -> Cow<'a, RowSet> {
    let conditions = &filter.conditions;
    let column = |name: &AttributeName| tables.column(&Field::Attribute(name.clone()));
    let matching = |filter: &AttributeFilter| column(&filter.name).rows_with(&filter.value);
    let mut wanted = Vec::new();
    let mut unwanted = Vec::new();
    if conditions.has_any_for_status() {
        let allowed = tables.statuses.allowed(conditions).map(|number| tables.statuses.column.rows_of(number));
        wanted.push(RowSet::union(&Vec::from_iter(allowed)));
    }
    match filter.conflicted {
        Some(true) => wanted.push(Cow::Borrowed(&tables.conflicted)),
        Some(false) => unwanted.push(&tables.conflicted),
        None => {}
    }
    for condition in conditions.for_attributes() {
        match condition {
            AttributeCondition::AnyOf(filters) => {
                wanted.push(RowSet::union(&Vec::from_iter(filters.iter().map(matching))));
            }
            AttributeCondition::Not(filter) => unwanted.push(matching(filter)),
            AttributeCondition::Without(name) => unwanted.push(column(name).rows_with_any_text()),
        }
    }
    wanted.sort_by_key(|rows| rows.len());
    let rows = wanted.into_iter().reduce(|rows, others| Cow::Owned(rows.intersection(&others)));
    let rows = rows.unwrap_or(Cow::Borrowed(tables.statuses.all_rows()));
    if unwanted.is_empty() { rows } else { Cow::Owned(rows.without(&RowSet::union(&unwanted))) }
}

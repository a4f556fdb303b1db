//! The rows in one order other than that of their ids.
//!
//! A build meets the rows in the order of their ids. Inserting each at once would search a different part of a large ranking each time, and
//! mostly wait for memory. So a new ranking only collects its rows, and then inserts them in the order of their keys.

use std::cmp::Ordering;

use plimsoll_domain::projection::ListOrder;

use super::ids::Ids;
use super::slices::Slices;
use super::sorted_rows::{Place, SortedRows};
use super::waiting_rows::WaitingRows;

/// One step inserts this many of the collected rows. It takes about a millisecond.
const STEP_ROWS_MAX: usize = if cfg!(test) { 16 } else { 1_024 };

pub(super) struct Ranking {
    pub(super) order: ListOrder,
    /// By row. Once the ranking is complete, `sorted` has exactly the rows whose keys are not empty.
    pub(super) keys: Slices<u8>,
    pub(super) sorted: SortedRows,
    /// The rows with a key that `sorted` lacks, and perhaps some that have changed since they were collected.
    waiting: WaitingRows,
    is_collecting: bool,
}

impl Ranking {
    pub(super) fn new(order: ListOrder) -> Self {
        let (keys, sorted, waiting) = Default::default();
        Self { order, keys, sorted, waiting, is_collecting: true }
    }

    /// An empty key removes the row.
    pub(super) fn set(&mut self, ids: &Ids, row: u32, key: &[u8]) {
        let old = self.keys.get(row);
        if old == key {
            return;
        }
        let is_new = old.is_empty();
        if !is_new && let Ok(place) = self.search(ids, row) {
            self.sorted.remove(place);
        }
        self.keys.set(row, key);
        if is_new && self.is_collecting {
            self.waiting.push(row, &self.keys);
        } else {
            self.insert(ids, row);
        }
    }

    /// Ends the collecting, and inserts the next collected rows.
    pub(super) fn complete_step(&mut self, ids: &Ids) {
        self.is_collecting = false;
        for _ in 0..STEP_ROWS_MAX {
            let Some(row) = self.waiting.pop(&self.keys) else { break };
            self.insert(ids, row);
        }
        if self.waiting.is_empty() {
            self.waiting = WaitingRows::default();
        }
    }

    pub(super) const fn is_complete(&self) -> bool {
        !self.is_collecting && self.waiting.is_empty()
    }

    #[inline]
    pub(super) fn compare(&self, ids: &Ids, one: u32, other: u32) -> Ordering {
        self.order.compare_keys(self.keys.get(one), self.keys.get(other), || ids.compare(one, other))
    }

    pub(super) fn bytes(&self) -> usize {
        self.keys.bytes() + self.sorted.bytes() + self.waiting.bytes()
    }

    /// Does nothing if the row has no key, or is in its place already.
    fn insert(&mut self, ids: &Ids, row: u32) {
        if !self.keys.get(row).is_empty()
            && let Err(place) = self.search(ids, row)
        {
            self.sorted.insert(place, row);
        }
    }

    /// Where a row is, or else where it belongs.
    fn search(&self, ids: &Ids, row: u32) -> Result<Place, Place> {
        let place = self.sorted.seek(|other| self.compare(ids, other, row).is_lt());
        if self.sorted.get(place) == Some(row) { Ok(place) } else { Err(place) }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// A change gives an artifact a key, or deletes it if the key is empty. `None` is a step of completing.
        #[test]
        fn rows_that_change_while_a_ranking_is_completed_end_in_their_places(
            first in prop::collection::vec("[ab]{1,2}", 0..80),
            changes in prop::collection::vec(prop::option::weighted(0.9, (0..90_u32, "[ab]{0,2}")), 0..60),
        ) {
            let mut ids = Ids::default();
            let mut ranking = Ranking::new(ListOrder::parse("title").unwrap());
            let mut keys = BTreeMap::new();
            for change in (0..).zip(first).map(Some).chain(changes) {
                let Some((number, key)) = change else {
                    ranking.complete_step(&ids);
                    continue;
                };
                let id = format!("{number:02}");
                let row = ids.row_of(&id).unwrap_or_else(|| ids.add(&id));
                ranking.set(&ids, row, key.as_bytes());
                if key.is_empty() {
                    ids.remove(row);
                    keys.remove(&id);
                } else {
                    keys.insert(id, key);
                }
            }
            while !ranking.is_complete() {
                ranking.complete_step(&ids);
            }
            let expected = BTreeSet::from_iter(keys.iter().map(|(id, key)| (key, id.as_str())));
            let found = ranking.sorted.between(Place::START, ranking.sorted.end()).map(|row| ids.texts.text(row));
            prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(expected.into_iter().map(|(_, id)| id)));
            prop_assert_eq!(ranking.waiting.bytes(), 0);
        }
    }
}

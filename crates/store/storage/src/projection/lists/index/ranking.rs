//! The rows in one order other than that of their ids.

use std::cmp::Ordering;

use plimsoll_domain::projection::ListOrder;

use super::ids::Ids;
use super::slices::Slices;
use super::sorted_rows::{Place, SortedRows};

pub(super) struct Ranking {
    pub(super) order: ListOrder,
    /// By row. A row that is not in `sorted` has an empty key.
    pub(super) keys: Slices<u8>,
    pub(super) sorted: SortedRows,
}

impl Ranking {
    pub(super) fn new(order: ListOrder) -> Self {
        Self { order, keys: Slices::default(), sorted: SortedRows::default() }
    }

    /// An empty key removes the row.
    pub(super) fn set(&mut self, ids: &Ids, row: u32, key: &[u8]) {
        let old = self.keys.get(row);
        if old == key {
            return;
        }
        if !old.is_empty() {
            self.sorted.remove(self.place_of(ids, row));
        }
        self.keys.set(row, key);
        if !key.is_empty() {
            self.sorted.insert(self.place_of(ids, row), row);
        }
    }

    #[inline]
    pub(super) fn compare(&self, ids: &Ids, one: u32, other: u32) -> Ordering {
        self.order.compare_keys(self.keys.get(one), self.keys.get(other), || ids.compare(one, other))
    }

    pub(super) fn bytes(&self) -> usize {
        self.keys.bytes() + self.sorted.bytes()
    }

    fn place_of(&self, ids: &Ids, row: u32) -> Place {
        self.sorted.seek(|other| self.compare(ids, other, row).is_lt())
    }
}

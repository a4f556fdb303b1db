//! Gives each artifact of an index a number, its *row*, and keeps the rows in the order of their ids.

use std::cmp::Ordering;

use super::row_set::Bits;
use super::slices::Slices;
use super::sorted_rows::{Place, SortedRows};

#[derive(Default)]
pub(super) struct Ids {
    pub(super) texts: Slices<u8>,
    pub(super) sorted: SortedRows,
    /// For each row, the length of its id up to the last `/`.
    folder_lengths: Vec<u16>,
    /// The rows of deleted artifacts, which are used again.
    free: Vec<u32>,
    /// All other rows rise with their ids, and so are compared without reading those.
    out_of_order: Bits,
    /// The greatest id that any row has had.
    greatest: String,
}

impl Ids {
    pub(super) fn row_of(&self, id: &str) -> Option<u32> {
        if id > self.greatest.as_str() {
            return None;
        }
        self.sorted.get(self.first_from(id)).filter(|row| self.texts.get(*row) == id.as_bytes())
    }

    /// Takes an id that has no row.
    pub(super) fn add(&mut self, id: &str) -> u32 {
        let is_greatest = id > self.greatest.as_str();
        let place = if is_greatest { self.sorted.end() } else { self.first_from(id) };
        let reused = self.free.pop();
        let row = reused.unwrap_or_else(|| {
            self.folder_lengths.push(0);
            u32::try_from(self.folder_lengths.len() - 1).expect("the budget holds fewer rows")
        });
        if is_greatest {
            id.clone_into(&mut self.greatest);
        }
        if !is_greatest || reused.is_some() {
            self.out_of_order.insert(row);
        }
        self.folder_lengths[row as usize] = id.rfind('/').map_or(0, |slash| slash as u16 + 1);
        self.texts.set(row, id.as_bytes());
        self.sorted.insert(place, row);
        row
    }

    pub(super) fn remove(&mut self, row: u32) {
        self.sorted.remove(self.sorted.seek(|other| self.compare(other, row).is_lt()));
        self.texts.set(row, &[]);
        self.free.push(row);
    }

    #[inline]
    pub(super) fn compare(&self, one: u32, other: u32) -> Ordering {
        if self.out_of_order.contains(one) || self.out_of_order.contains(other) {
            return self.texts.get(one).cmp(self.texts.get(other));
        }
        one.cmp(&other)
    }

    /// The place of the first id that is not less than a text.
    pub(super) fn first_from(&self, text: &str) -> Place {
        self.sorted.seek(|row| self.texts.get(row) < text.as_bytes())
    }

    /// The places between which the ids begin with a prefix.
    pub(super) fn range_of(&self, prefix: &str) -> (Place, Place) {
        if prefix.is_empty() {
            return (Place::START, self.sorted.end());
        }
        let is_not_after = |id: &[u8]| id[..id.len().min(prefix.len())] <= *prefix.as_bytes();
        (self.first_from(prefix), self.sorted.seek(|row| is_not_after(self.texts.get(row))))
    }

    /// Whether an id that begins with a prefix has a `/` after it.
    #[inline]
    pub(super) fn has_folder_below(&self, row: u32, prefix: &str) -> bool {
        usize::from(self.folder_lengths[row as usize]) > prefix.len()
    }

    pub(super) fn bytes(&self) -> usize {
        let of_lists = self.folder_lengths.capacity() * size_of::<u16>() + self.free.capacity() * size_of::<u32>();
        self.texts.bytes() + self.sorted.bytes() + self.out_of_order.bytes() + of_lists
    }
}

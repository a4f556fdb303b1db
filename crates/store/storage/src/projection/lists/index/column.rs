//! The texts that one field has: for each row its texts, and for each text its rows.
//!
//! Each distinct text is stored once, under a number. It leaves with its last row.

use super::row_set::RowSet;
use super::slices::Slices;
use super::sorted_rows::{Place, SortedRows};

#[derive(Default)]
pub(super) struct Column {
    /// By number.
    pub(super) texts: Slices<u8>,
    /// By number. The set of a free number is empty.
    rows: Vec<RowSet>,
    bytes_in_sets: usize,
    /// The numbers in use, in the order of their texts.
    sorted: SortedRows,
    free: Vec<u32>,
    /// By row.
    numbers: Slices<u32>,
    with_any_text: RowSet,
}

impl Column {
    /// A text that is given twice counts once.
    pub(super) fn set(&mut self, row: u32, texts: &[&str]) {
        let old = self.numbers.get(row);
        if old.iter().map(|number| self.texts.get(*number)).eq(texts.iter().map(|text| text.as_bytes())) {
            return;
        }
        let old = old.to_vec();
        for number in &old {
            self.change_rows(*number, |rows| rows.remove(row));
        }
        let mut new = Vec::with_capacity(texts.len());
        for text in texts {
            let number = self.number_of(text).unwrap_or_else(|| self.add_text(text));
            if self.change_rows(number, |rows| rows.insert(row)) {
                new.push(number);
            }
        }
        self.numbers.set(row, &new);
        if new.is_empty() {
            self.with_any_text.remove(row);
        } else {
            self.with_any_text.insert(row);
        }
        old.into_iter().for_each(|number| self.remove_text_if_unused(number));
    }

    #[inline]
    pub(super) fn numbers_of(&self, row: u32) -> &[u32] {
        self.numbers.get(row)
    }

    pub(super) fn rows_of(&self, number: u32) -> &RowSet {
        &self.rows[number as usize]
    }

    pub(super) fn rows_with(&self, text: &str) -> &RowSet {
        self.number_of(text).map_or(RowSet::EMPTY, |number| self.rows_of(number))
    }

    pub(super) const fn rows_with_any_text(&self) -> &RowSet {
        &self.with_any_text
    }

    /// The numbers in use, in the order of their texts.
    pub(super) fn numbers(&self) -> impl Iterator<Item = u32> {
        self.sorted.between(Place::START, self.sorted.end())
    }

    /// All numbers are less than this.
    pub(super) const fn numbers_end(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn bytes(&self) -> usize {
        let of_lists = self.rows.capacity() * size_of::<RowSet>() + self.free.capacity() * size_of::<u32>();
        let of_sets = self.bytes_in_sets + self.with_any_text.bytes();
        self.texts.bytes() + self.sorted.bytes() + self.numbers.bytes() + of_lists + of_sets
    }

    fn place_of(&self, text: &[u8]) -> Place {
        self.sorted.seek(|number| self.texts.get(number) < text)
    }

    fn number_of(&self, text: &str) -> Option<u32> {
        self.sorted.get(self.place_of(text.as_bytes())).filter(|number| self.texts.get(*number) == text.as_bytes())
    }

    fn add_text(&mut self, text: &str) -> u32 {
        let number = self.free.pop().unwrap_or_else(|| {
            if self.rows.len() == self.rows.capacity() {
                self.rows.reserve_exact(self.rows.len() / 4 + 4);
            }
            self.rows.push(RowSet::default());
            u32::try_from(self.rows.len() - 1).expect("the budget holds fewer texts")
        });
        self.sorted.insert(self.place_of(text.as_bytes()), number);
        self.texts.set(number, text.as_bytes());
        number
    }

    fn remove_text_if_unused(&mut self, number: u32) {
        if self.rows_of(number).is_empty() {
            self.sorted.remove(self.place_of(self.texts.get(number)));
            self.texts.set(number, &[]);
            self.free.push(number);
        }
    }

    fn change_rows<Outcome>(&mut self, number: u32, change: impl FnOnce(&mut RowSet) -> Outcome) -> Outcome {
        let rows = &mut self.rows[number as usize];
        self.bytes_in_sets -= rows.bytes();
        let outcome = change(rows);
        self.bytes_in_sets += rows.bytes();
        outcome
    }
}

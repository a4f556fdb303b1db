//! A merge sort that works in short steps, for the rows that a new ranking has collected.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::mem;

use byteview::ByteView;

use super::slices::Slices;

/// Rows are sorted this many at a time, while their keys are still in the processor's cache.
const RUN_ROWS_MAX: usize = if cfg!(test) { 4 } else { 1_024 };

/// Gives rows back in the order of their keys. A row whose key changes meanwhile is still returned, but perhaps out of order.
#[derive(Default)]
pub(super) struct WaitingRows {
    unsorted: Vec<u32>,
    runs: BinaryHeap<Reverse<Run>>,
    rows: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Run {
    /// A copy of the key of `first`, so that comparing two runs does not look their keys up.
    key: ByteView,
    first: u32,
    /// In descending order.
    rest: Vec<u32>,
}

impl WaitingRows {
    pub(super) fn push(&mut self, row: u32, keys: &Slices<u8>) {
        self.unsorted.push(row);
        self.rows += 1;
        if self.unsorted.len() == RUN_ROWS_MAX {
            self.close_run(keys);
        }
    }

    pub(super) fn pop(&mut self, keys: &Slices<u8>) -> Option<u32> {
        self.close_run(keys);
        let mut least = self.runs.peek_mut()?;
        let Reverse(run) = &mut *least;
        let row = run.first;
        // All runs empty at about the same time, so each has to give its memory back on the way.
        if run.rest.len() < run.rest.capacity() / 2 {
            run.rest.shrink_to_fit();
        }
        match run.rest.pop() {
            Some(next) => (run.key, run.first) = (keys.get(next).into(), next),
            None => drop(PeekMut::pop(least)),
        }
        self.rows -= 1;
        Some(row)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.rows == 0
    }

    pub(super) fn bytes(&self) -> usize {
        self.rows * size_of::<u32>() + self.runs.capacity() * size_of::<Run>()
    }

    fn close_run(&mut self, keys: &Slices<u8>) {
        let mut rest = mem::take(&mut self.unsorted);
        rest.sort_unstable_by_key(|row| Reverse((keys.get(*row), *row)));
        if let Some(first) = rest.pop() {
            self.runs.push(Reverse(Run { key: keys.get(first).into(), first, rest }));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn rows_come_back_in_the_order_of_their_keys(texts in prop::collection::vec("[abc]{1,3}", 0..50)) {
            let (mut keys, mut waiting) = (Slices::default(), WaitingRows::default());
            for (row, text) in (0..).zip(&texts) {
                keys.set(row, text.as_bytes());
                waiting.push(row, &keys);
            }
            let mut expected = Vec::from_iter((0..).take(texts.len()));
            expected.sort_by_key(|row| keys.get(*row));
            prop_assert_eq!(Vec::from_iter(std::iter::from_fn(|| waiting.pop(&keys))), expected);
        }
    }
}

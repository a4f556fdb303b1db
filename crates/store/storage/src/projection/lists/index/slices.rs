//! A short slice for each row, such as its id, without an allocation for each.
//!
//! The slices of 64 rows lie one after another in a block. A change moves the rest of its block, so no garbage is left to collect.

use std::ops::Range;

use memchr::memmem::Finder;

/// A set of rows of one block fits a `u64`.
pub(super) const BLOCK_ROWS: u32 = u64::BITS;

/// The slice of a row is empty until it is set.
#[derive(Default)]
pub(super) struct Slices<Item> {
    blocks: Vec<Block<Item>>,
    bytes_in_blocks: usize,
}

#[derive(Default)]
struct Block<Item> {
    items: Vec<Item>,
    /// Where each slice ends. It is `None` while the first slices all have `width` items, and the others are empty.
    ends: Option<Box<[u32; BLOCK_ROWS as usize]>>,
    width: usize,
}

impl<Item: Copy + Default> Slices<Item> {
    #[inline]
    pub(super) fn get(&self, row: u32) -> &[Item] {
        let block = self.blocks.get((row / BLOCK_ROWS) as usize);
        block.map_or(&[], |block| &block.items[block.range((row % BLOCK_ROWS) as usize)])
    }

    pub(super) fn set(&mut self, row: u32, items: &[Item]) {
        let number = (row / BLOCK_ROWS) as usize;
        if number >= self.blocks.len() {
            if items.is_empty() {
                return;
            }
            self.blocks.resize_with(number + 1, Block::default);
        }
        let block = &mut self.blocks[number];
        self.bytes_in_blocks -= block.bytes();
        block.set((row % BLOCK_ROWS) as usize, items);
        self.bytes_in_blocks += block.bytes();
    }

    /// The slices of a block, joined.
    pub(super) fn block(&self, block: u32) -> &[Item] {
        self.blocks.get(block as usize).map_or(&[], |block| &block.items)
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes_in_blocks + self.blocks.capacity() * size_of::<Block<Item>>()
    }
}

impl Slices<u8> {
    /// The slice of a row that was set from a text.
    pub(super) fn text(&self, row: u32) -> &str {
        std::str::from_utf8(self.get(row)).unwrap_or_default()
    }

    /// The rows of a block that contain a needle, which must not be empty.
    pub(super) fn containing(&self, block: u32, needle: &Finder<'_>) -> u64 {
        let Some(block) = self.blocks.get(block as usize) else { return 0 };
        let mut found = 0;
        let mut from = 0;
        while let Some(offset) = needle.find(&block.items[from..]) {
            let start = from + offset;
            let slot = block.slot_at(start);
            from = block.range(slot).end;
            found |= u64::from(start + needle.needle().len() <= from) << slot;
        }
        found
    }
}

impl<Item: Copy> Block<Item> {
    #[inline]
    fn range(&self, slot: usize) -> Range<usize> {
        match &self.ends {
            Some(ends) => slot.checked_sub(1).map_or(0, |before| ends[before] as usize)..ends[slot] as usize,
            None => (slot * self.width).min(self.items.len())..((slot + 1) * self.width).min(self.items.len()),
        }
    }

    fn slot_at(&self, offset: usize) -> usize {
        match &self.ends {
            Some(ends) => ends.partition_point(|end| *end as usize <= offset),
            None => offset / self.width,
        }
    }

    fn set(&mut self, slot: usize, new: &[Item]) {
        let old = self.range(slot);
        if old.len() == new.len() {
            return self.items[old].copy_from_slice(new);
        }
        if self.items.is_empty() {
            self.ends = None;
            self.width = new.len();
        }
        let continues_the_pattern = new.len() == self.width && slot * self.width == self.items.len();
        if self.ends.is_none() && !continues_the_pattern {
            self.ends = Some(Box::new(std::array::from_fn(|slot| self.range(slot).end as u32)));
        }
        if let Some(ends) = &mut self.ends {
            ends[slot..].iter_mut().for_each(|end| *end = *end - old.len() as u32 + new.len() as u32);
        }
        let length = self.items.len() - old.len() + new.len();
        if length > self.items.capacity() {
            self.items.reserve_exact(length + length / 4 - self.items.len());
        }
        self.items.splice(old, new.iter().copied());
        // Rows are first set in their order, so the block is now as large as it will usually be.
        if slot + 1 == BLOCK_ROWS as usize || length < self.items.capacity() / 2 {
            // The allocator would keep the whole allocation if it were only asked to shrink it a little.
            self.items = self.items.as_slice().into();
        }
    }

    fn bytes(&self) -> usize {
        self.items.capacity() * size_of::<Item>() + self.ends.as_deref().map_or(0, size_of_val)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_row_has_its_latest_slice_and_a_match_never_spans_two_rows(
            first in prop::collection::vec("[ab]{2}", 0..70),
            changes in prop::collection::vec((0..128_u32, "[ab]{0,4}"), 0..20),
        ) {
            let mut slices = Slices::<u8>::default();
            let mut expected = vec![String::new(); 128];
            for (row, text) in (0..).zip(first).chain(changes) {
                slices.set(row, text.as_bytes());
                expected[row as usize] = text;
            }
            for (row, text) in (0..).zip(&expected) {
                prop_assert_eq!(slices.text(row), text);
                let found = slices.containing(row / BLOCK_ROWS, &Finder::new("ab"));
                prop_assert_eq!(found >> (row % BLOCK_ROWS) & 1 == 1, text.contains("ab"));
            }
        }
    }
}

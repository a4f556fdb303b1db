//! The texts that a search looks at, already folded.
//!
//! A search matches any part of a word, so it passes over the bytes. A Bloom filter of the trigrams in each block lets it skip most blocks.

use memchr::memmem::Finder;
use plimsoll_domain::projection::{SearchTerm, SearchWord, folded};

use super::ids::Ids;
use super::row_set::{RowSet, filter_block};
use super::slices::{BLOCK_ROWS, Slices};
use crate::projection::lists::listed::Listed;

/// No UTF-8 has this byte, so no match spans two texts.
const SEPARATOR: u8 = 0xff;

/// The size of a block's filter. Ordinary titles set about half of its bits.
const FILTER_BITS: usize = 2_048;

/// The filters of this many blocks are stored together, so that one `u64` has the same bit of each.
const GROUP_BLOCKS: u32 = u64::BITS;

/// A filter keeps the bits of texts that were replaced, until its block has had this many such changes.
const CHANGES_MAX: u8 = 64;

#[derive(Default)]
pub(super) struct Words {
    /// By row: the id, a separator, and then the title and each value with separators between them. Most ids are their own folded form.
    /// Those are left out here, and are searched where [`Ids`] has them.
    entries: Slices<u8>,
    filters: Vec<Box<[u64; FILTER_BITS]>>,
    /// By block.
    changes: Vec<u8>,
}

/// One search in the words of an index.
pub(super) struct Search<'a> {
    words: &'a Words,
    ids: &'a Ids,
    /// Each word with its parts.
    sought: Vec<(SearchWord<'a>, Vec<Finder<'a>>)>,
    /// By group, the blocks that may have all words.
    candidates: Vec<u64>,
}

impl Words {
    pub(super) fn set(&mut self, ids: &Ids, row: u32, artifact: &Listed<'_>) {
        let mut entry = Vec::with_capacity(128);
        let id = folded(artifact.id);
        if id != artifact.id {
            entry.extend(id.as_bytes());
        }
        for text in artifact.searched_texts() {
            entry.push(SEPARATOR);
            entry.extend(folded(text).as_bytes());
        }
        if self.entries.get(row) != entry {
            self.replace(ids, row, &entry);
            self.add_to_filter(row / BLOCK_ROWS, [&entry, artifact.id.as_bytes()]);
        }
    }

    pub(super) fn remove(&mut self, ids: &Ids, row: u32) {
        self.replace(ids, row, &[]);
    }

    pub(super) fn search<'a>(&'a self, ids: &'a Ids, term: &'a SearchTerm) -> Search<'a> {
        let parts_of = |word: SearchWord<'a>| word.parts().filter(|part| !part.is_empty());
        let mut bits = Vec::from_iter(term.words().flat_map(parts_of).flat_map(|part| bits_of(part.as_bytes())));
        bits.sort_unstable();
        bits.dedup();
        let with_all_bits = |filter: &[u64; FILTER_BITS]| bits.iter().fold(u64::MAX, |all, bit| all & filter[*bit]);
        Search {
            words: self,
            ids,
            sought: term.words().map(|word| (word, parts_of(word).map(Finder::new).collect())).collect(),
            candidates: self.filters.iter().map(|filter| with_all_bits(filter)).collect(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.entries.bytes() + self.filters.len() * size_of::<[u64; FILTER_BITS]>() + self.changes.capacity()
    }

    fn replace(&mut self, ids: &Ids, row: u32, entry: &[u8]) {
        let is_change = !self.entries.get(row).is_empty();
        self.entries.set(row, entry);
        if !is_change {
            return;
        }
        let block = row / BLOCK_ROWS;
        let changes = &mut self.changes[block as usize];
        *changes = (*changes + 1) % CHANGES_MAX;
        if *changes == 0 {
            let filter = &mut self.filters[(block / GROUP_BLOCKS) as usize];
            filter.iter_mut().for_each(|blocks| *blocks &= !(1 << (block % GROUP_BLOCKS)));
            let entries = self.entries.block(block).to_vec();
            self.add_to_filter(block, [&entries, ids.texts.block(block)]);
        }
    }

    fn add_to_filter(&mut self, block: u32, texts: [&[u8]; 2]) {
        let group = (block / GROUP_BLOCKS) as usize;
        self.filters.resize_with(self.filters.len().max(group + 1), || Box::new([0; FILTER_BITS]));
        self.changes.resize(self.changes.len().max(block as usize + 1), 0);
        let filter = &mut self.filters[group];
        texts.into_iter().flat_map(bits_of).for_each(|bit| filter[bit] |= 1 << (block % GROUP_BLOCKS));
    }
}

impl Search<'_> {
    pub(super) fn finds(&self, row: u32) -> bool {
        self.is_candidate(row / BLOCK_ROWS) && self.sought.iter().all(|(word, _)| self.has_word(row, *word))
    }

    /// The same for many rows.
    pub(super) fn find_among(&self, rows: &RowSet) -> RowSet {
        rows.filter_blocks(|block, rows| match rows {
            _ if !self.is_candidate(block) => 0,
            one if one.is_power_of_two() => filter_block(block, one, |row| self.finds(row)),
            _ => self.find_in_block(block, rows),
        })
    }

    fn find_in_block(&self, block: u32, mut rows: u64) -> u64 {
        let entries = &self.words.entries;
        for (word, parts) in &self.sought {
            for part in parts {
                if rows == 0 {
                    return 0;
                }
                let in_entries = entries.containing(block, part);
                let only_in_ids = rows & !in_entries & self.ids.texts.containing(block, part);
                rows &= in_entries | filter_block(block, only_in_ids, |row| self.has_folded_id(row));
            }
            if !word.is_plain() || parts.is_empty() {
                rows = filter_block(block, rows, |row| self.has_word(row, *word));
            }
        }
        rows
    }

    #[inline]
    fn is_candidate(&self, block: u32) -> bool {
        let blocks = self.candidates.get((block / GROUP_BLOCKS) as usize);
        blocks.is_some_and(|blocks| blocks >> (block % GROUP_BLOCKS) & 1 == 1)
    }

    fn has_folded_id(&self, row: u32) -> bool {
        self.words.entries.get(row).first() == Some(&SEPARATOR)
    }

    fn has_word(&self, row: u32, word: SearchWord<'_>) -> bool {
        let mut texts = self.words.entries.get(row).split(|byte| *byte == SEPARATOR);
        (self.has_folded_id(row) && word.is_in(self.ids.texts.text(row)))
            || texts.any(|text| std::str::from_utf8(text).is_ok_and(|text| word.is_in(text)))
    }
}

/// The bit of a filter for each trigram of a text.
fn bits_of(text: &[u8]) -> impl Iterator<Item = usize> {
    text.windows(3).map(|bytes| {
        let hash = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0]).wrapping_mul(0x9e37_79b1);
        (hash >> (u32::BITS - FILTER_BITS.ilog2())) as usize
    })
}

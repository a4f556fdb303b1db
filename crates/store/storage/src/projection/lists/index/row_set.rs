//! Sets of rows. A sparse set is a sorted list, and a dense one has a bit for each row, so neither needs much over four bytes a member.

use std::borrow::Cow;

use super::slices::BLOCK_ROWS;

/// A set with at most this many members is always a list.
const ALWAYS_FEW: usize = 64;

/// A list becomes bits when it has more than one of this many rows, because the bits are then smaller.
const DENSE_FROM: usize = 32;

/// Bits become a list again below one of this many rows. The gap keeps a set from changing its form at each write.
const SPARSE_FROM: usize = 128;

#[derive(Debug, Clone)]
pub(super) enum RowSet {
    /// A unique value needs no allocation.
    One(u32),
    Few(Vec<u32>),
    Many(Bits),
}

#[derive(Debug, Clone, Default)]
pub(super) struct Bits {
    blocks: Vec<u64>,
    members: usize,
}

impl RowSet {
    pub(super) const EMPTY: &Self = &Self::Few(Vec::new());

    pub(super) fn len(&self) -> usize {
        match self {
            Self::Many(bits) => bits.members,
            _ => self.few().len(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn contains(&self, row: u32) -> bool {
        match self {
            Self::Many(bits) => bits.contains(row),
            _ => self.few().binary_search(&row).is_ok(),
        }
    }

    /// In ascending order.
    pub(super) fn iter(&self) -> impl Iterator<Item = u32> {
        let of_bits = (0..).zip(self.many()).flat_map(|(block, rows)| rows_of(block, *rows));
        self.few().iter().copied().chain(of_bits)
    }

    /// Returns whether the row is new.
    pub(super) fn insert(&mut self, row: u32) -> bool {
        if self.contains(row) {
            return false;
        }
        match self {
            Self::Few(rows) if rows.is_empty() => *self = Self::One(row),
            Self::One(other) => *self = Self::Few(vec![row.min(*other), row.max(*other)]),
            Self::Few(rows) => {
                if rows.len() == rows.capacity() {
                    rows.reserve_exact(rows.len() / 4 + 2);
                }
                rows.insert(rows.partition_point(|other| *other < row), row);
            }
            Self::Many(bits) => bits.insert(row),
        }
        self.choose_form();
        true
    }

    pub(super) fn remove(&mut self, row: u32) {
        match self {
            Self::One(only) if *only == row => *self = Self::default(),
            Self::One(_) => {}
            Self::Few(rows) => {
                if let Ok(place) = rows.binary_search(&row) {
                    rows.remove(place);
                }
                if rows.len() < rows.capacity() / 2 {
                    rows.shrink_to_fit();
                }
            }
            Self::Many(bits) => bits.remove(row),
        }
        self.choose_form();
    }

    pub(super) fn union<'a>(sets: &[&'a Self]) -> Cow<'a, Self> {
        if let [only] = sets {
            return Cow::Borrowed(only);
        }
        let mut blocks = Vec::new();
        for set in sets {
            let needed = set.few().last().map_or(set.many().len(), |last| (last / BLOCK_ROWS) as usize + 1);
            blocks.resize(needed.max(blocks.len()), 0);
            blocks.iter_mut().zip(set.many()).for_each(|(block, rows)| *block |= rows);
            set.few().iter().for_each(|row| blocks[(row / BLOCK_ROWS) as usize] |= bit_of(*row));
        }
        Cow::Owned(Self::of_blocks(blocks))
    }

    /// It is quickest if this set is the smaller one.
    pub(super) fn intersection(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::Many(own), Self::Many(others)) => {
                Self::of_blocks(own.blocks.iter().zip(&others.blocks).map(|(own, others)| own & others).collect())
            }
            (Self::Many(_), _) => other.filter(|row| self.contains(row)),
            _ => self.filter(|row| other.contains(row)),
        }
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        let Self::Many(own) = self else { return self.filter(|row| !other.contains(row)) };
        let mut blocks = own.blocks.clone();
        blocks.iter_mut().zip(&other.to_bits().blocks).for_each(|(own, others)| *own &= !others);
        Self::of_blocks(blocks)
    }

    pub(super) fn filter(&self, is_kept: impl Fn(u32) -> bool) -> Self {
        self.filter_blocks(|block, rows| filter_block(block, rows, &is_kept))
    }

    /// `keep` gets each block that has members, with those members, and returns the ones to keep.
    pub(super) fn filter_blocks(&self, keep: impl Fn(u32, u64) -> u64) -> Self {
        if let Self::Many(bits) = self {
            let kept = (0..).zip(&bits.blocks).map(|(block, rows)| if *rows == 0 { 0 } else { keep(block, *rows) });
            return Self::of_blocks(kept.collect());
        }
        let mut kept = Vec::new();
        for rows in self.few().chunk_by(|one, next| one / BLOCK_ROWS == next / BLOCK_ROWS) {
            let block = rows[0] / BLOCK_ROWS;
            kept.extend(rows_of(block, keep(block, rows.iter().fold(0, |bits, row| bits | bit_of(*row)))));
        }
        Self::Few(kept)
    }

    /// For a caller that is about to test many rows.
    pub(super) fn to_bits(&self) -> Cow<'_, Bits> {
        match self {
            Self::Many(bits) => Cow::Borrowed(bits),
            _ => Cow::Owned(Bits::from_iter(self.few().iter().copied())),
        }
    }

    /// The memory that it has allocated.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::One(_) => 0,
            Self::Few(rows) => rows.capacity() * size_of::<u32>(),
            Self::Many(bits) => bits.bytes(),
        }
    }

    fn of_blocks(blocks: Vec<u64>) -> Self {
        let members = blocks.iter().filter(|rows| **rows != 0).map(|rows| rows.count_ones() as usize).sum();
        Self::Many(Bits { blocks, members })
    }

    fn few(&self) -> &[u32] {
        match self {
            Self::One(row) => std::slice::from_ref(row),
            Self::Few(rows) => rows,
            Self::Many(_) => &[],
        }
    }

    fn many(&self) -> &[u64] {
        if let Self::Many(bits) = self { &bits.blocks } else { &[] }
    }

    fn choose_form(&mut self) {
        match self {
            Self::Few(rows) if rows.len() > ALWAYS_FEW && rows.len() * DENSE_FROM > rows[rows.len() - 1] as usize => {
                *self = Self::Many(self.to_bits().into_owned());
            }
            Self::Many(bits) if bits.members * SPARSE_FROM < bits.blocks.len() * BLOCK_ROWS as usize => {
                *self = Self::Few(self.iter().collect());
            }
            _ => {}
        }
    }
}

impl Default for RowSet {
    fn default() -> Self {
        Self::Few(Vec::new())
    }
}

impl Bits {
    #[inline]
    pub(super) fn contains(&self, row: u32) -> bool {
        self.blocks.get((row / BLOCK_ROWS) as usize).is_some_and(|rows| rows & bit_of(row) != 0)
    }

    #[inline]
    pub(super) fn insert(&mut self, row: u32) {
        let block = (row / BLOCK_ROWS) as usize;
        if block >= self.blocks.len() {
            self.blocks.resize(block + 1, 0);
        }
        self.members += usize::from(!self.contains(row));
        self.blocks[block] |= bit_of(row);
    }

    fn remove(&mut self, row: u32) {
        if self.contains(row) {
            self.members -= 1;
            self.blocks[(row / BLOCK_ROWS) as usize] &= !bit_of(row);
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.blocks.capacity() * size_of::<u64>()
    }
}

impl FromIterator<u32> for Bits {
    fn from_iter<Rows: IntoIterator<Item = u32>>(rows: Rows) -> Self {
        let mut bits = Self::default();
        rows.into_iter().for_each(|row| bits.insert(row));
        bits
    }
}

/// Keeps some of the rows of a block.
pub(super) fn filter_block(block: u32, rows: u64, is_kept: impl Fn(u32) -> bool) -> u64 {
    rows_of(block, rows).fold(0, |kept, row| kept | u64::from(is_kept(row)) << (row % BLOCK_ROWS))
}

fn rows_of(block: u32, mut rows: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let row = (rows != 0).then(|| block * BLOCK_ROWS + rows.trailing_zeros())?;
        rows &= rows - 1;
        Some(row)
    })
}

const fn bit_of(row: u32) -> u64 {
    1 << (row % BLOCK_ROWS)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    /// Sets of all three forms, some of which have changed their form twice.
    fn sets() -> impl Strategy<Value = (RowSet, BTreeSet<u32>)> {
        let rows = || prop_oneof![200 => 0..300_u32, 1 => 0..40_000_u32];
        let lists = || prop_oneof![prop::collection::vec(rows(), 0..3), prop::collection::vec(rows(), 0..400)];
        (lists(), lists()).prop_map(|(inserted, removed)| {
            let (mut set, mut expected) = (RowSet::default(), BTreeSet::new());
            inserted.into_iter().for_each(|row| assert_eq!(set.insert(row), expected.insert(row)));
            for row in removed {
                set.remove(row);
                expected.remove(&row);
            }
            (set, expected)
        })
    }

    proptest! {
        #[test]
        fn all_forms_behave_like_a_plain_set((one, plain_one) in sets(), (other, plain_other) in sets()) {
            for (set, expected) in [
                (RowSet::union(&[&one, &other]).into_owned(), &plain_one | &plain_other),
                (one.intersection(&other), &plain_one & &plain_other),
                (one.without(&other), &plain_one - &plain_other),
                (one.filter(|row| row % 3 == 0), plain_one.iter().copied().filter(|row| row % 3 == 0).collect()),
                (other.clone(), plain_other.clone()),
            ] {
                prop_assert_eq!(set.len(), expected.len());
                prop_assert_eq!(Vec::from_iter(set.iter()), Vec::from_iter(expected));
            }
        }
    }
}

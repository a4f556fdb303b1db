//! A multimap from hashes to values that keeps the newest entries.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::mem;

/// Two generations of at most `ENTRIES_MAX` entries each. When the current one is full, the previous one is evicted.
pub(super) struct Generations<Value, const ENTRIES_MAX: usize> {
    /// `None` is only the start of a range.
    current: BTreeSet<(u64, Option<Value>)>,
    previous: BTreeSet<(u64, Option<Value>)>,
}

impl<Value, const ENTRIES_MAX: usize> Default for Generations<Value, ENTRIES_MAX> {
    fn default() -> Self {
        Self { current: BTreeSet::new(), previous: BTreeSet::new() }
    }
}

impl<Value: Ord, const ENTRIES_MAX: usize> Generations<Value, ENTRIES_MAX> {
    pub(super) fn insert(&mut self, hash: u64, value: Value) {
        if self.current.len() == ENTRIES_MAX {
            self.previous = mem::take(&mut self.current);
        }
        self.current.insert((hash, Some(value)));
    }

    /// A value that is in both generations comes twice.
    pub(super) fn get(&self, hash: u64) -> impl Iterator<Item = &Value> {
        let ranges = [&self.current, &self.previous].map(|entries| entries.range((hash, None)..));
        let found = ranges.into_iter().flat_map(move |range| range.take_while(move |(other, _)| *other == hash));
        found.filter_map(|(_, value)| value.as_ref())
    }
}

pub(super) fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_entries_stay_and_the_oldest_are_evicted() {
        let mut generations = Generations::<&str, 3>::default();
        (1..=7).for_each(|hash| generations.insert(hash, "spec"));
        assert_eq!([1, 2, 3, 4, 5, 6, 7, 8].map(|hash| generations.get(hash).count()), [0, 0, 0, 1, 1, 1, 1, 0]);
    }
}

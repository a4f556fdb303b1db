//! Sets of projects, as ranges of their numbers. Both "all 10,000" and "these ten" take a few bytes.

use std::ops::Range;

/// Projects are numbered from 0, in the order in which a queue has met them.
pub type ProjectNumber = u32;

/// The most names that a queue remembers, with those of renamed and removed projects. A list of projects reads them all.
pub const KNOWN_PROJECTS_MAX: u32 = 100_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProjectSet(Vec<Range<ProjectNumber>>);

impl ProjectSet {
    pub fn contains(&self, project: ProjectNumber) -> bool {
        let index = self.0.partition_point(|range| range.end <= project);
        self.0.get(index).is_some_and(|range| range.contains(&project))
    }

    pub fn count(&self) -> u32 {
        self.ranges().map(|range| range.end - range.start).sum()
    }

    pub fn iter(&self) -> impl Iterator<Item = ProjectNumber> {
        self.ranges().flatten()
    }

    pub(super) fn ranges(&self) -> impl Iterator<Item = Range<ProjectNumber>> {
        self.0.iter().cloned()
    }

    /// Its run-length encoding: how many numbers are skipped and how many are taken, in turn.
    pub fn to_runs(&self) -> Vec<u32> {
        let previous_ends = [0].into_iter().chain(self.ranges().map(|range| range.end));
        self.ranges().zip(previous_ends).flat_map(|(range, end)| [range.start - end, range.end - range.start]).collect()
    }

    pub fn from_runs(runs: &[u32]) -> Option<Self> {
        let (pairs, []) = runs.as_chunks() else { return None };
        let mut ranges: Vec<Range<ProjectNumber>> = Vec::new();
        for &[skipped, taken] in pairs {
            let start = ranges.last().map_or(0, |last| last.end).checked_add(skipped)?;
            ranges.push(start..start.checked_add(taken).filter(|end| *end <= KNOWN_PROJECTS_MAX)?);
        }
        runs.iter().skip(1).all(|run| *run > 0).then_some(Self(ranges))
    }

    /// Its bitmap, with 32 projects in a word. It is shorter than the runs of a scattered set.
    pub fn to_bits(&self) -> Vec<u32> {
        let mut words = vec![0; self.0.last().map_or(0, |last| last.end.div_ceil(32)) as usize];
        self.iter().for_each(|project| words[project as usize / 32] |= 1 << (project % 32));
        words
    }

    pub fn from_bits(words: &[u32]) -> Option<Self> {
        let bits = words.iter().flat_map(|word| (0..32).map(move |bit| word >> bit & 1 == 1));
        let projects = (0..).zip(bits).filter_map(|(project, is_set)| is_set.then_some(project));
        (words.len() <= KNOWN_PROJECTS_MAX.div_ceil(32) as usize).then(|| projects.collect())
    }
}

impl FromIterator<ProjectNumber> for ProjectSet {
    fn from_iter<Numbers: IntoIterator<Item = ProjectNumber>>(numbers: Numbers) -> Self {
        let mut numbers = Vec::from_iter(numbers);
        numbers.sort_unstable();
        let runs = numbers.chunk_by(|one, next| next - one <= 1);
        Self(runs.map(|run| run[0]..run[run.len() - 1].saturating_add(1)).collect())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn both_encodings_refuse_a_number_beyond_the_limit() {
        for (number, is_read) in [(KNOWN_PROJECTS_MAX - 1, true), (KNOWN_PROJECTS_MAX, false)] {
            let set = ProjectSet::from_iter([number]);
            assert_eq!(ProjectSet::from_runs(&set.to_runs()).is_some(), is_read);
            assert_eq!(ProjectSet::from_bits(&set.to_bits()).is_some(), is_read);
        }
    }

    proptest! {
        #[test]
        fn a_set_has_its_numbers_also_after_its_encoding(numbers in prop::collection::vec(0..40_u32, 0..40)) {
            let set = ProjectSet::from_runs(&ProjectSet::from_iter(numbers.clone()).to_runs()).unwrap();
            prop_assert_eq!(&ProjectSet::from_bits(&set.to_bits()).unwrap(), &set);
            prop_assert!((0..42).all(|number| set.contains(number) == numbers.contains(&number)));
            prop_assert!(set.iter().eq((0..42).filter(|number| numbers.contains(number))));
        }
    }
}

//! The status of each row, and the time since which it has it.

use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{Conditions, status_group};
use plimsoll_domain::timestamp::UnixNanos;

use super::column::Column;
use super::row_set::RowSet;
use crate::projection::lists::census::{GroupCount, Tally, most_frequent};

#[derive(Default)]
pub(super) struct Statuses {
    pub(super) column: Column,
    /// The group of each status. Its rows are the numbers of the statuses.
    groups: Column,
    /// By row.
    since: Vec<UnixNanos>,
    /// By the number of a status, the earliest `since` of its rows. It is `None` from when that row leaves until the next count.
    oldest: Vec<Option<UnixNanos>>,
}

impl Statuses {
    /// Every row in use has a status.
    pub(super) const fn all_rows(&self) -> &RowSet {
        self.column.rows_with_any_text()
    }

    #[inline]
    pub(super) fn since(&self, row: u32) -> UnixNanos {
        self.since[row as usize]
    }

    pub(super) fn set(&mut self, row: u32, status: &str, since: UnixNanos) {
        if planted::has(Bug::IndexKeepsOldStatus)
            && self.column.numbers_of(row).iter().any(|old| self.column.rows_of(*old).len() > 1)
        {
            return;
        }
        self.replace(row, &[status]);
        let number = self.column.numbers_of(row)[0];
        self.since.resize(self.since.len().max(row as usize + 1), since);
        self.since[row as usize] = since;
        self.oldest.resize(self.column.numbers_end(), None);
        let oldest = &mut self.oldest[number as usize];
        *oldest = oldest.map(|oldest| oldest.min(since));
        if self.groups.numbers_of(number).is_empty() {
            self.groups.set(number, &[&status_group(status)]);
        }
    }

    pub(super) fn remove(&mut self, row: u32) {
        self.replace(row, &[]);
    }

    /// The numbers of the statuses that meet some conditions.
    pub(super) fn allowed(&self, conditions: &Conditions) -> impl Iterator<Item = u32> {
        self.column.numbers().filter(|number| {
            let group = self.groups.texts.get(self.groups.numbers_of(*number)[0]);
            conditions.allow_status_in(self.column.texts.get(*number), group)
        })
    }

    /// Tallies all rows of the statuses that meet some conditions, by the number of the status. It usually reads no row.
    pub(super) fn tally_whole(&mut self, conditions: &Conditions) -> Vec<Tally> {
        let mut tallies = vec![Tally::NONE; self.column.numbers_end()];
        for number in Vec::from_iter(self.allowed(conditions)) {
            let rows = self.column.rows_of(number);
            let oldest = &mut self.oldest[number as usize];
            *oldest = oldest.or_else(|| rows.iter().map(|row| self.since[row as usize]).min());
            tallies[number as usize] = Tally { count: rows.len() as u64, oldest: oldest.unwrap_or_default() };
        }
        tallies
    }

    /// Tallies some rows, by the number of their status.
    pub(super) fn tally(&self, rows: &RowSet) -> Vec<Tally> {
        let mut tallies = vec![Tally::NONE; self.column.numbers_end()];
        rows.iter().for_each(|row| tallies[self.column.numbers_of(row)[0] as usize].add(self.since(row)));
        tallies
    }

    /// The `limit` largest groups of some tallies, and the number of all their groups.
    pub(super) fn largest_groups(&self, tallies: &[Tally], limit: usize) -> (Vec<GroupCount>, u64) {
        let statuses_of = |group: u32| self.groups.rows_of(group).iter();
        let count_of = |group: u32| statuses_of(group).map(|number| tallies[number as usize].count).sum();
        let (largest, distinct) = most_frequent(self.groups.numbers().map(|group| (group, count_of(group))), limit);
        let groups = largest.into_iter().map(|(group, _)| {
            let spellings = statuses_of(group).map(|number| (self.column.texts.text(number), tallies[number as usize]));
            GroupCount::of(self.groups.texts.text(group), spellings)
        });
        (groups.collect(), distinct)
    }

    pub(super) fn bytes(&self) -> usize {
        let of_times = self.since.capacity() * size_of::<UnixNanos>();
        self.column.bytes() + self.groups.bytes() + of_times + self.oldest.capacity() * size_of::<Option<UnixNanos>>()
    }

    fn replace(&mut self, row: u32, status: &[&str]) {
        let old = self.column.numbers_of(row).first().copied();
        self.column.set(row, status);
        let Some(number) = old else { return };
        let since = self.since(row);
        self.oldest[number as usize].take_if(|oldest| *oldest == since);
        if self.column.rows_of(number).is_empty() {
            self.groups.set(number, &[]);
        }
    }
}

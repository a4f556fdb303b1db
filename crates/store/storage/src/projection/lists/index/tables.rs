//! All that an index knows about the artifacts of its tenant.

use std::collections::BTreeMap;

use plimsoll_domain::projection::{ListOrder, Sortable as _};

use super::column::Column;
use super::ids::Ids;
use super::parts::{Contents, Part};
use super::ranking::Ranking;
use super::row_set::RowSet;
use super::slices::Slices;
use super::statuses::Statuses;
use super::words::Words;
use crate::projection::lists::listed::{Field, Listed};

/// Its readers panic if a part that they need is missing.
#[derive(Default)]
pub(crate) struct Tables {
    pub(super) ids: Ids,
    pub(super) statuses: Statuses,
    /// The rows that have lost decisions.
    pub(super) conflicted: RowSet,
    /// By row, the sequence of its head.
    pub(super) sequences: Slices<u64>,
    pub(super) parts: BTreeMap<Part, Contents>,
}

impl Tables {
    /// Gives an artifact its new state in the parts that are wanted. It has to be in the base already, unless that is wanted too.
    pub(super) fn set(&mut self, artifact: &Listed<'_>, is_wanted: impl Fn(&Part) -> bool) {
        let mut row = self.ids.row_of(artifact.id);
        if is_wanted(&Part::Base) {
            let row = *row.get_or_insert_with(|| self.ids.add(artifact.id));
            self.statuses.set(row, artifact.status(), artifact.since());
            self.sequences.set(row, &[artifact.sequence]);
            if artifact.is_conflicted {
                self.conflicted.insert(row);
            } else {
                self.conflicted.remove(row);
            }
        }
        let Some(row) = row else { return };
        let wanted = self.parts.iter_mut().filter(|(part, _)| is_wanted(part));
        wanted.for_each(|(_, contents)| contents.set(&self.ids, row, artifact));
    }

    pub(super) fn remove(&mut self, id: &str) {
        let Some(row) = self.ids.row_of(id) else { return };
        self.parts.values_mut().for_each(|contents| contents.remove(&self.ids, row));
        self.statuses.remove(row);
        self.conflicted.remove(row);
        self.ids.remove(row);
    }

    /// Takes a step with the work that a part has put off until it has all rows. Returns whether that is done.
    pub(super) fn complete_step(&mut self, part: &Part) -> bool {
        let Some(Contents::Ranking(ranking)) = self.parts.get_mut(part) else { return true };
        ranking.complete_step(&self.ids);
        ranking.is_complete()
    }

    pub(super) fn artifacts(&self) -> usize {
        self.statuses.all_rows().len()
    }

    pub(super) fn bytes_of(&self, part: &Part) -> usize {
        match self.parts.get(part) {
            Some(contents) => size_of::<Contents>() + contents.bytes(),
            None => {
                let of_states = self.statuses.bytes() + self.conflicted.bytes() + self.sequences.bytes();
                size_of::<Self>() + self.ids.bytes() + of_states
            }
        }
    }

    pub(super) fn column(&self, field: &Field) -> &Column {
        match self.parts.get(&Part::of_field(field)) {
            Some(Contents::Column(_, column)) => column,
            _ if *field == Field::Status => &self.statuses.column,
            _ => panic!("the index has no column for {field:?}"),
        }
    }

    /// `None` for the order of ids.
    pub(super) fn ranking(&self, order: &ListOrder) -> Option<&Ranking> {
        let part = Part::of_order(order);
        match self.parts.get(&part) {
            Some(Contents::Ranking(ranking)) => Some(ranking),
            _ if part == Part::Base => None,
            _ => panic!("the index has no ranking for {order}"),
        }
    }

    pub(super) fn words(&self) -> &Words {
        let Some(Contents::Words(words)) = self.parts.get(&Part::Words) else { panic!("the index has no words") };
        words
    }
}

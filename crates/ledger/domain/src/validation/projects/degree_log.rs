//! The changes of the degree with which builds have listed a project. One that was never broken has no row.

use super::degree::Degree;
use super::set::ProjectNumber;
use crate::Sequence;

/// A change rewrites one page, and 10,000 changes are 157 reads.
const PAGE_CHANGES_MAX: usize = 64;

/// Identifies a page. Page 0 has the latest changes, and full ones are numbered from 1.
pub type DegreePage = (ProjectNumber, u32);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DegreeLog {
    /// How many full pages come before these changes.
    pub earlier_pages: u32,
    /// Each new degree with the event that has brought it, oldest first.
    pub changes: Vec<(Sequence, Degree)>,
}

impl DegreeLog {
    /// Whether the degree as of an event is known without earlier pages.
    pub(in crate::validation) fn covers(&self, event: Sequence) -> bool {
        self.earlier_pages == 0 || self.changes.first().is_some_and(|(first, _)| *first <= event)
    }

    pub(in crate::validation) fn as_of(&self, event: Sequence) -> Degree {
        let known = self.changes.partition_point(|(changed_by, _)| *changed_by <= event);
        self.changes[..known].last().map_or(Degree::GREEN, |(_, degree)| *degree)
    }

    /// The pages to write for a change of page 0, with their numbers.
    pub(super) fn appended(mut self, change: (Sequence, Degree)) -> Vec<(u32, Self)> {
        if self.changes.len() < PAGE_CHANGES_MAX {
            self.changes.push(change);
            return vec![(0, self)];
        }
        let earlier_pages = self.earlier_pages + 1;
        vec![(0, Self { earlier_pages, changes: vec![change] }), (earlier_pages, self)]
    }
}

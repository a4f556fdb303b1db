//! The parts that an index has only while reads need them.

use plimsoll_domain::projection::{ListFilter, ListOrder, OrderKey};

use super::column::Column;
use super::ids::Ids;
use super::ranking::Ranking;
use super::words::Words;
use crate::projection::lists::listed::{Field, Listed};

/// What is built, and evicted, as a whole.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    /// The ids, the statuses, their times, and which rows have conflicts. Every other part needs it, so it sorts first.
    Base,
    Column(Field),
    Ranking(ListOrder),
    Words,
}

impl Part {
    /// The parts that a filter needs.
    pub(crate) fn of_filter(filter: &ListFilter) -> impl Iterator<Item = Self> {
        let columns = filter.conditions.attribute_names().map(|name| Self::Column(Field::Attribute(name.clone())));
        columns.chain(filter.text.is_some().then_some(Self::Words)).chain([Self::Base])
    }

    pub(crate) fn of_field(field: &Field) -> Self {
        if *field == Field::Status { Self::Base } else { Self::Column(field.clone()) }
    }

    pub(crate) fn of_order(order: &ListOrder) -> Self {
        if order.key == OrderKey::Id { Self::Base } else { Self::Ranking(order.clone()) }
    }
}

/// The data of a part other than the base.
pub(super) enum Contents {
    Column(Field, Column),
    Ranking(Ranking),
    Words(Words),
}

impl Contents {
    /// `None` for the base.
    pub(super) fn empty(part: &Part) -> Option<Self> {
        match part {
            Part::Base => None,
            Part::Column(field) => Some(Self::Column(field.clone(), Column::default())),
            Part::Ranking(order) => Some(Self::Ranking(Ranking::new(order.clone()))),
            Part::Words => Some(Self::Words(Words::default())),
        }
    }

    pub(super) fn set(&mut self, ids: &Ids, row: u32, artifact: &Listed<'_>) {
        match self {
            Self::Column(field, column) => column.set(row, &artifact.texts_of(field)),
            Self::Ranking(ranking) => ranking.set(ids, row, &ranking.order.key_of(artifact).0),
            Self::Words(words) => words.set(ids, row, artifact),
        }
    }

    pub(super) fn remove(&mut self, ids: &Ids, row: u32) {
        match self {
            Self::Column(_, column) => column.set(row, &[]),
            Self::Ranking(ranking) => ranking.set(ids, row, &[]),
            Self::Words(words) => words.remove(ids, row),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Column(_, column) => column.bytes(),
            Self::Ranking(ranking) => ranking.bytes(),
            Self::Words(words) => words.bytes(),
        }
    }
}

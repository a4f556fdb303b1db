//! How far a visitor has come in the trial. It follows from the cut, and from the history of the sample spec in each region.

use plimsoll_server::http::trial::Side;
use plimsoll_wire::http::v1::HistoryEntry;

use crate::context::{self, Context};

/// A part of the spec that is merged by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Field {
    Status,
    Attribute(&'static str),
}

/// A transition that sets a field, as people see it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Write<'a> {
    pub(super) field: Field,
    pub(super) value: String,
    pub(super) region: &'a str,
    pub(super) time: String,
}

pub(super) enum Stage<'a> {
    Connected,
    Cut {
        region: &'a str,
    },
    Disagreeing {
        region: &'a str,
    },
    Merging,
    /// Both sides wrote during the cut. It has the latest write of each field that was set.
    Merged(Vec<Write<'a>>),
}

impl<'a> Stage<'a> {
    /// `before_cut` is the id of the latest transition before the last cut, if that is known.
    pub(super) fn of(context: &'a Context, sides: &'a [Side], fields: &[Field], before_cut: Option<&str>) -> Self {
        let winners_of = |side: &'a Side| -> Vec<Write<'a>> {
            fields.iter().filter_map(|field| field.writes(context, &side.history).next()).collect()
        };
        let winners: Vec<Vec<Write<'a>>> = sides.iter().map(winners_of).collect();
        if let Some(Side { region, .. }) = sides.iter().find(|side| side.is_cut) {
            // Each side has taken a write if each has a winner that another side lacks.
            let is_news = |winner: &Write<'a>| {
                !sides.iter().all(|side| winner.field.writes(context, &side.history).any(|known| known == *winner))
            };
            let has_each_written = winners.iter().all(|of_side| of_side.iter().any(is_news));
            let values_of = |index: usize| winners[index].iter().map(|winner| &winner.value);
            let differ = (1..winners.len()).any(|index| values_of(index).ne(values_of(0)));
            return if has_each_written && differ { Self::Disagreeing { region } } else { Self::Cut { region } };
        }
        if winners.windows(2).any(|pair| pair[0] != pair[1]) {
            return Self::Merging;
        }
        let was_cut = sides.iter().find(|side| side.was_cut);
        was_cut.map_or(Self::Connected, |side| Self::after_cut(context, side, fields, before_cut))
    }

    fn after_cut(context: &'a Context, was_cut: &'a Side, fields: &[Field], before_cut: Option<&str>) -> Self {
        let history = &was_cut.history;
        let start = history.iter().position(|entry| Some(entry.transition_id.as_str()) == before_cut);
        // The oldest is the status that the spec began with.
        let during_cut = &history[..start.unwrap_or(history.len().saturating_sub(1))];
        let is_of_cut_side = |entry: &HistoryEntry| context.region_of(&entry.stamp) == Some(&was_cut.region);
        if during_cut.iter().any(is_of_cut_side) && !during_cut.iter().all(is_of_cut_side) {
            Self::Merged(fields.iter().filter_map(|field| field.writes(context, during_cut).next()).collect())
        } else {
            Self::Connected
        }
    }
}

impl Field {
    /// Its writes in a history, the winner first.
    pub(super) fn writes<'a>(
        self,
        context: &'a Context,
        history: &'a [HistoryEntry],
    ) -> impl Iterator<Item = Write<'a>> {
        history.iter().filter_map(move |entry| {
            Some(Write {
                field: self,
                value: self.value_in(entry)?,
                region: context.region_of(&entry.stamp).unwrap_or_default(),
                time: context::happened_at(entry).unwrap_or_default(),
            })
        })
    }

    fn value_in(self, entry: &HistoryEntry) -> Option<String> {
        match self {
            Self::Status => (!entry.callback).then(|| entry.status.clone()),
            Self::Attribute(name) => {
                let json = entry.attributes.get(name)?;
                Some(json.as_str().map_or_else(|| json.to_string(), str::to_owned))
            }
        }
    }
}

//! Version 7 of facts and heads: with deletions of their own, remainders, refs that are opened without a status, repeats, or the start of a run.
//!
//! A fact has the layout of version 6 with its repeats and earlier undo marks before the fields of version 5, and two more kinds of body.
//! A head has the fields of version 3, if it needs them, and the fields below between those of version 4 and those of version 5. All other records keep their bytes.

use plimsoll_domain::projection::{Body, Fact, Gap, Place, Projection, Repeats, RunStart};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::stamp::{StampV1, place};
use super::v6::{RepeatsV6, UndoMarkV6};
use super::{RecordError, decode, encode};

pub const SCHEMA: u8 = 7;

/// Whether a fact is written in this version, which releases up to protocol 23 cannot read.
pub fn is_needed_for(fact: &Fact) -> bool {
    match &fact.body {
        Body::Transition(transition) => {
            fact.is_remainder || fact.repeats.is_some() || transition.opens_ref_without_status()
        }
        Body::Tombstone(_) => false,
        Body::Deletion(_) => true,
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct RepeatsV7<'a> {
    #[serde(borrow)]
    latest: RepeatsV6<'a>,
    earlier_marks: Vec<UndoMarkV6<'a>>,
}

impl<'a> RepeatsV7<'a> {
    pub(super) fn of(repeats: &'a Repeats) -> Self {
        Self {
            latest: RepeatsV6::of(repeats),
            earlier_marks: repeats.earlier_marks.iter().map(UndoMarkV6::of).collect(),
        }
    }

    pub(super) fn read(self) -> Result<Repeats, RecordError> {
        let earlier_marks = self.earlier_marks.into_iter().map(UndoMarkV6::read).collect::<Result<_, _>>()?;
        Ok(Repeats { earlier_marks, ..self.latest.read()? })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct HeadV7 {
    has_undo_marks: bool,
    run_start: Option<RunStartV7>,
    gap: Option<(PlaceV7, RunStartV7)>,
    purged_up_to: Option<PlaceV7>,
}

/// The stamp, and the writer's time.
#[derive(Serialize, Deserialize)]
struct PlaceV7(StampV1, Option<u64>);

#[derive(Serialize, Deserialize)]
struct RunStartV7 {
    place: PlaceV7,
    since: Option<u64>,
}

impl HeadV7 {
    /// `None` if the head needs no version 7.
    pub(super) fn of(projection: &Projection, gap: Option<Gap>, purged_up_to: Option<Place>) -> Option<Self> {
        let run_start = projection.winner.as_ref().and_then(|winner| winner.run_start);
        (run_start.is_some() || gap.is_some() || purged_up_to.is_some()).then(|| Self {
            has_undo_marks: projection.has_undo_marks,
            run_start: run_start.map(RunStartV7::from),
            gap: gap.map(|Gap { after, next }| (after.into(), next.into())),
            purged_up_to: purged_up_to.map(PlaceV7::from),
        })
    }

    /// Returns the head's own fields: its gap, and how far it is purged.
    pub(super) fn add_to(self, projection: &mut Projection) -> Result<(Option<Gap>, Option<Place>), RecordError> {
        projection.has_undo_marks = self.has_undo_marks;
        if let Some(start) = self.run_start.map(RunStartV7::read).transpose()? {
            let winner = projection.winner.as_mut().filter(|winner| start.place < winner.place);
            winner.ok_or(RecordError::Order)?.run_start = Some(start);
        }
        let gap = match self.gap {
            Some((after, next)) => Some(Gap { after: after.read()?, next: next.read()? }),
            None => None,
        };
        Ok((gap, self.purged_up_to.map(PlaceV7::read).transpose()?))
    }
}

impl From<Place> for PlaceV7 {
    fn from(place: Place) -> Self {
        Self(place.stamp().into(), place.occurred_at().map(UnixNanos::get))
    }
}

impl PlaceV7 {
    fn read(self) -> Result<Place, RecordError> {
        place(self.1, self.0.into())
    }
}

impl From<RunStart> for RunStartV7 {
    fn from(start: RunStart) -> Self {
        Self { place: start.place.into(), since: start.posted_since.map(UnixNanos::get) }
    }
}

impl RunStartV7 {
    fn read(self) -> Result<RunStart, RecordError> {
        Ok(RunStart { place: self.place.read()?, posted_since: self.since.map(UnixNanos::new) })
    }
}

/// How far the upgrade of a store to format 9 has come. The default is that of a store which needed none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredUpgrade {
    /// The heads from this key on are not corrected yet. `None` once all are.
    pub next_head: Option<Vec<u8>>,
    /// The first and the last sequence of a corrected age, and the time of the last, in nanoseconds.
    pub corrected: Option<(u64, u64, u64)>,
}

pub fn encode_upgrade(upgrade: &StoredUpgrade) -> Vec<u8> {
    encode(SCHEMA, upgrade)
}

pub fn decode_upgrade(value: &[u8]) -> Result<StoredUpgrade, RecordError> {
    decode(SCHEMA, value)
}

//! Version 8 of facts and heads: with what the decisions knew.
//!
//! It wraps a whole record of an earlier version. The body is the length of the added part, then that record, and then the added part. So
//! a reader that needs only the first fields of a fact skips it. All other records keep their bytes.
//!
//! Nearly every write has this part. To keep it small, its stamps are relative to the latest stamp of the wrapped record.

use plimsoll_domain::id::{Author, NodeId, Status, TransitionId};
use plimsoll_domain::projection::{
    Acceptance, Acceptances, Body, Decisions, Fact, Hole, Knowledge, LostDecision, Place, Projection,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use serde::{Deserialize, Serialize};

use super::stamp::{StampV1, place};
use super::{FORMAT_BINCODE_2, RecordError, append, decode, decode_start, decode_tail, encode, schema_of};

pub const SCHEMA: u8 = 8;

/// Whether a fact is written in this version, which releases up to protocol 24 cannot read.
pub const fn is_needed_for(fact: &Fact) -> bool {
    !fact.acceptances.is_empty()
}

/// The record of an earlier version that a value is or wraps, and the added part if it has one.
pub(crate) fn unwrap(value: &[u8]) -> Result<(&[u8], Option<&[u8]>), RecordError> {
    if schema_of(value) != Some(SCHEMA) {
        return Ok((value, None));
    }
    let (length, rest) = decode_start::<usize>(SCHEMA, value)?;
    let inner_bytes = rest.len().checked_sub(length).ok_or(RecordError::Frame { length, left: rest.len() })?;
    let (inner, added) = rest.split_at(inner_bytes);
    Ok((inner, Some(added)))
}

fn wrap(record: &mut Vec<u8>, added: &impl Serialize) {
    let inner_end = record.len();
    append(added, record);
    let added_end = record.len();
    record.extend([FORMAT_BINCODE_2, SCHEMA]);
    append(&(added_end - inner_end), record);
    let header_bytes = record.len() - added_end;
    record.rotate_right(header_bytes);
}

/// Adds the acceptances of a fact to its record, if it has any.
pub(super) fn wrap_fact(record: &mut Vec<u8>, fact: &Fact) {
    if is_needed_for(fact) {
        let base = Base(fact.last);
        wrap(record, &Vec::from_iter(fact.acceptances.iter().map(|acceptance| AcceptanceV8::of(acceptance, base))));
    }
}

pub(super) fn add_to_fact(added: &[u8], fact: &mut Fact) -> Result<(), RecordError> {
    let base = Base(fact.last);
    let stored: Vec<AcceptanceV8> = decode_tail(added)?;
    fact.acceptances = Acceptances::from_iter(stored.into_iter().map(|acceptance| acceptance.read(base)));
    if fact.acceptances.is_empty() || matches!(fact.body, Body::Tombstone(_)) {
        return Err(RecordError::Name("kind of write"));
    }
    if fact.acceptances.iter().any(|acceptance| !(fact.first..=fact.last).contains(&acceptance.stamp)) {
        return Err(RecordError::Stamps);
    }
    Ok(())
}

/// Adds the decisions of an artifact to the record of its head, if any of them has an acceptance.
pub(super) fn wrap_head(record: &mut Vec<u8>, projection: &Projection) {
    let Some(seen) = projection.seen.filter(|_| !projection.decisions.known.is_empty()) else { return };
    let known = KnowledgeV8::of(&projection.decisions.known, Base(seen));
    wrap(record, &HeadV8 { known, details: DetailsV8::of(projection, Base(seen)) });
}

/// The projection has its winner's place already.
pub(super) fn add_to_head(added: &[u8], projection: &mut Projection) -> Result<(), RecordError> {
    let base = Base(projection.seen.ok_or(RecordError::Stamps)?);
    let HeadV8 { known, details } = decode_tail(added)?;
    let decisions = match details {
        None => Decisions { open: projection.winning_place().into_iter().collect(), ..Decisions::default() },
        Some(details) => details.read(base)?,
    };
    projection.decisions = Decisions { known: known.read(base), ..decisions };
    if projection.decisions.known.is_empty() { Err(RecordError::Stamps) } else { Ok(()) }
}

/// The stamp to which all others of a record are relative.
#[derive(Clone, Copy)]
struct Base(Timestamp);

/// The node, unless it is that of the base, and the nanoseconds up to the base.
#[derive(Serialize, Deserialize)]
struct StampV8(Option<u64>, u64);

/// The stamp, and the writer's time.
#[derive(Serialize, Deserialize)]
struct PlaceV8(StampV8, Option<u64>);

impl Base {
    fn write(self, stamp: Timestamp) -> StampV8 {
        let node = (stamp.node != self.0.node).then_some(stamp.node.number());
        StampV8(node, self.0.time.get().wrapping_sub(stamp.time.get()))
    }

    fn read(self, StampV8(node, before): StampV8) -> Timestamp {
        let time = UnixNanos::new(self.0.time.get().wrapping_sub(before));
        Timestamp { time, node: node.map_or(self.0.node, NodeId::new) }
    }

    fn write_place(self, place: Place) -> PlaceV8 {
        PlaceV8(self.write(place.stamp()), place.occurred_at().map(UnixNanos::get))
    }

    fn read_place(self, PlaceV8(stamp, occurred_at): PlaceV8) -> Result<Place, RecordError> {
        place(occurred_at, self.read(stamp))
    }
}

#[derive(Serialize, Deserialize)]
struct KnowledgeV8 {
    floor: u64,
    latest: Vec<StampV8>,
}

impl KnowledgeV8 {
    fn of(knowledge: &Knowledge, base: Base) -> Self {
        let latest = knowledge.latest().iter().map(|stamp| base.write(*stamp)).collect();
        Self { floor: knowledge.floor().get(), latest }
    }

    fn read(self, base: Base) -> Knowledge {
        Knowledge::new(UnixNanos::new(self.floor), self.latest.into_iter().map(|stamp| base.read(stamp)))
    }
}

#[derive(Serialize, Deserialize)]
struct AcceptanceV8 {
    stamp: StampV8,
    has_won: bool,
    by_person: bool,
    settles: Vec<StampV8>,
    knowledge: KnowledgeV8,
}

impl AcceptanceV8 {
    fn of(acceptance: &Acceptance, base: Base) -> Self {
        Self {
            stamp: base.write(acceptance.stamp),
            has_won: acceptance.has_won,
            by_person: acceptance.by_person,
            settles: acceptance.settles.iter().map(|stamp| base.write(*stamp)).collect(),
            knowledge: KnowledgeV8::of(&acceptance.knowledge, base),
        }
    }

    fn read(self, base: Base) -> Acceptance {
        Acceptance {
            stamp: base.read(self.stamp),
            knowledge: self.knowledge.read(base),
            has_won: self.has_won,
            by_person: self.by_person,
            settles: self.settles.into_iter().map(|stamp| base.read(stamp)).collect(),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct HeadV8<'a> {
    known: KnowledgeV8,
    /// `None` if only the winner is open, and the other fields are empty.
    #[serde(borrow)]
    details: Option<DetailsV8<'a>>,
}

#[derive(Serialize, Deserialize)]
struct DetailsV8<'a> {
    has_settled_conflicts: bool,
    has_fork: bool,
    has_retries: bool,
    is_outdated: bool,
    /// The last stamp of each hole, and the time after which it begins.
    missing: Vec<(StampV8, u64)>,
    open: Vec<PlaceV8>,
    unrecorded: Option<PlaceV8>,
    #[serde(borrow)]
    lost: Vec<LostV8<'a>>,
}

#[derive(Serialize, Deserialize)]
struct LostV8<'a> {
    place: PlaceV8,
    /// The id and the status.
    #[serde(borrow)]
    transition: Option<(&'a str, &'a str)>,
    author: Option<&'a str>,
}

impl<'a> DetailsV8<'a> {
    fn of(projection: &'a Projection, base: Base) -> Option<Self> {
        let Decisions {
            known: _,
            missing,
            open,
            unrecorded,
            lost,
            has_settled_conflicts,
            has_fork,
            has_retries,
            is_outdated,
        } = &projection.decisions;
        let is_usual = open.as_slice() == projection.winning_place().as_slice()
            && missing.is_empty()
            && unrecorded.is_none()
            && lost.is_empty()
            && !has_settled_conflicts
            && !has_fork
            && !has_retries
            && !is_outdated;
        let write_hole = |hole: &Hole| (base.write(Timestamp { time: hole.up_to, node: hole.node }), hole.after.get());
        let write_lost = |lost: &'a LostDecision| LostV8 {
            place: base.write_place(lost.place),
            transition: lost.transition.as_ref().map(|(id, status)| (id.as_str(), status.as_str())),
            author: lost.author.as_ref().map(Author::as_str),
        };
        (!is_usual).then(|| Self {
            has_settled_conflicts: *has_settled_conflicts,
            has_fork: *has_fork,
            has_retries: *has_retries,
            is_outdated: *is_outdated,
            missing: missing.iter().map(write_hole).collect(),
            open: open.iter().map(|place| base.write_place(*place)).collect(),
            unrecorded: unrecorded.map(|place| base.write_place(place)),
            lost: lost.iter().map(write_lost).collect(),
        })
    }

    /// All but what is known.
    fn read(self, base: Base) -> Result<Decisions, RecordError> {
        let read_hole = |(last, after)| {
            let Timestamp { time: up_to, node } = base.read(last);
            Hole { node, after: UnixNanos::new(after), up_to }
        };
        Ok(Decisions {
            known: Knowledge::default(),
            missing: self.missing.into_iter().map(read_hole).collect(),
            open: self.open.into_iter().map(|place| base.read_place(place)).collect::<Result<_, _>>()?,
            unrecorded: self.unrecorded.map(|place| base.read_place(place)).transpose()?,
            lost: self.lost.into_iter().map(|lost| lost.read(base)).collect::<Result<_, _>>()?,
            has_settled_conflicts: self.has_settled_conflicts,
            has_fork: self.has_fork,
            has_retries: self.has_retries,
            is_outdated: self.is_outdated,
        })
    }
}

impl LostV8<'_> {
    fn read(self, base: Base) -> Result<LostDecision, RecordError> {
        let transition = match self.transition {
            Some((id, status)) => Some((TransitionId::parse(id)?, Status::parse(status)?)),
            None => None,
        };
        let author = self.author.map(Author::parse).transpose()?;
        Ok(LostDecision { place: base.read_place(self.place)?, transition, author })
    }
}

/// The entry of an artifact in the index of those that have lost decisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredConflict {
    /// The stamp of the winner or of the oldest lost decision, whichever is later.
    pub since: Timestamp,
    /// Set if the artifact is deleted.
    pub deleted_at: Option<Timestamp>,
}

impl StoredConflict {
    /// `None` if the artifact has no lost decision.
    pub fn of(projection: &Projection) -> Option<Self> {
        let oldest = projection.decisions.lost.iter().map(|lost| lost.place.stamp()).min()?;
        let deleted_at = projection.tombstone.filter(|_| !projection.is_visible());
        Some(Self { since: oldest.max(projection.winning_place()?.stamp()), deleted_at })
    }
}

pub fn encode_conflict(conflict: StoredConflict) -> Vec<u8> {
    encode(SCHEMA, &(StampV1::from(conflict.since), conflict.deleted_at.map(StampV1::from)))
}

pub fn decode_conflict(value: &[u8]) -> Result<StoredConflict, RecordError> {
    let (since, deleted_at): (StampV1, Option<StampV1>) = decode(SCHEMA, value)?;
    Ok(StoredConflict { since: since.into(), deleted_at: deleted_at.map(Timestamp::from) })
}

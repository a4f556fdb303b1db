//! Version 2 of the records that changed since version 1: those of data directories of format 3.
//!
//! - A *pack* is a row of the log with the facts of consecutive sequences, so that a group of small facts is one row.
//! - A *location* says where in the log a fact is: its sequence, and how many facts of its pack come before it.
//! - A *head* holds, beside the projection, the newest entries of the artifact's history and, while they are few, its
//!   refs: most artifacts are one row.
//!
//! Each is read in version 1 too: a row with one fact is a pack of one, a sequence alone is a location at the front of its
//! pack, and a head without history and refs has all of them in the tables for what does not fit.

use plimsoll_domain::projection::{self, Gap, Projection, RefKey, RefState};
use plimsoll_domain::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

use super::stamp::StampV1;
use super::v1::{self, HeadV1, RefRowV1};
use super::v3::{self, HeadV3};
use super::v4::{self, HeadV4};
use super::v5::{self, EncodedHeadV5, HeadV5};
use super::v6;
use super::v7::{self, HeadV7};
use super::v8;
use super::{FORMAT_FRAMES, RecordError, body_of, decode, decode_start, encoded, is_v1, schema_of, write};

const SCHEMA: u8 = 2;

/// Where in the log a fact is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FactLocation {
    /// The sequence of the fact itself.
    pub sequence: u64,
    /// How many sequences before it its pack begins; at most `sequence`.
    pub offset: u16,
}

impl FactLocation {
    /// The sequence of the first fact of its pack: the key of the pack.
    pub const fn pack(self) -> u64 {
        self.sequence - self.offset as u64
    }
}

/// The history of an artifact, as far as its head holds it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredHistory {
    /// Entries up to this place are in a table, those after it here; `None` where all are here.
    pub apart: Option<projection::Place>,
    /// The newest entries, by place.
    pub recent: Vec<(projection::Place, FactLocation)>,
}

/// The refs of an artifact, as far as its head holds them: all or none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoredRefs {
    /// All of them, by key.
    Here(Vec<(RefKey, RefState)>),
    /// They are in a table.
    Apart,
}

/// An artifact: its projection, and what else is small.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredHead {
    pub projection: Projection,
    /// The sequence of the latest change; 0 before the first.
    pub sequence: u64,
    /// Its newest history.
    pub history: StoredHistory,
    pub refs: StoredRefs,
    pub gap: Option<Gap>,
    /// A purge has left only what it keeps up to this place, and nothing was merged since.
    pub purged_up_to: Option<projection::Place>,
}

impl Default for StoredHead {
    /// An artifact without facts.
    fn default() -> Self {
        Self {
            projection: Projection::default(),
            sequence: 0,
            history: StoredHistory::default(),
            refs: StoredRefs::Here(Vec::new()),
            gap: None,
            purged_up_to: None,
        }
    }
}

impl From<v1::StoredHead> for StoredHead {
    fn from(v1::StoredHead { projection, sequence }: v1::StoredHead) -> Self {
        let history = StoredHistory { apart: projection.seen.map(Into::into), recent: Vec::new() };
        let refs = if projection.refs.count == 0 { StoredRefs::Here(Vec::new()) } else { StoredRefs::Apart };
        Self { projection, sequence, history, refs, gap: None, purged_up_to: None }
    }
}

#[derive(Serialize, Deserialize)]
struct FactLocationV2(u64, u16);

/// Begins as a head of version 1 does: bincode writes the fields of a field as its own.
#[derive(Serialize, Deserialize)]
struct HeadV2<'a> {
    #[serde(borrow)]
    head: HeadV1<'a>,
    history_apart: Option<StampV1>,
    recent: Vec<(StampV1, FactLocationV2)>,
    refs: Option<Vec<RefRowV1<'a>>>,
}

impl TryFrom<FactLocationV2> for FactLocation {
    type Error = RecordError;

    fn try_from(FactLocationV2(sequence, offset): FactLocationV2) -> Result<Self, RecordError> {
        if u64::from(offset) > sequence {
            return Err(RecordError::Place);
        }
        Ok(Self { sequence, offset })
    }
}

/// Writes a head in the oldest version that can hold it: this one, or one from [3](super::v3) to [8](super::v8).
pub fn encode_head(head: &StoredHead) -> Vec<u8> {
    encoded(|value| write_head(head, value))
}

/// The same, in place of the contents of a buffer.
pub fn write_head(head: &StoredHead, value: &mut Vec<u8>) {
    write_without_decisions(head, value);
    v8::wrap_head(value, &head.projection);
}

fn write_without_decisions(head: &StoredHead, value: &mut Vec<u8>) {
    let refs = match &head.refs {
        StoredRefs::Here(refs) => Some(refs.iter().map(|(key, state)| RefRowV1::of(key, state)).collect()),
        StoredRefs::Apart => None,
    };
    let recent = head.history.recent.iter();
    let base = HeadV2 {
        head: HeadV1::of(&head.projection, head.sequence),
        history_apart: head.history.apart.map(|place| place.stamp().into()),
        recent: recent
            .map(|(place, location)| (place.stamp().into(), FactLocationV2(location.sequence, location.offset)))
            .collect(),
        refs,
    };
    let named = HeadV5::of(&head.projection);
    if let Some(run) = HeadV7::of(&head.projection, head.gap, head.purged_up_to) {
        // Most heads with a run need no times, and every post writes its head.
        let times = HeadV3::is_needed_for(head).then(|| HeadV3::of(head));
        let texts = HeadV4::of(&head.projection).unwrap_or_default();
        return write(v7::SCHEMA, &(base, texts, times, run, named.unwrap_or_default()), value);
    }
    if named.is_some() || head.projection.has_undo_marks {
        let schema = if head.projection.has_undo_marks { v6::SCHEMA } else { v5::SCHEMA };
        let texts = HeadV4::of(&head.projection).unwrap_or_default();
        return write(schema, &(base, HeadV3::of(head), texts, named.unwrap_or_default()), value);
    }
    match HeadV4::of(&head.projection) {
        Some(metadata) => write(v4::SCHEMA, &(base, HeadV3::of(head), metadata), value),
        None if HeadV3::is_needed_for(head) => write(v3::SCHEMA, &(base, HeadV3::of(head)), value),
        None => write(SCHEMA, &base, value),
    }
}

/// A head whose attributes and marks are still in its record. A scan looks at many heads, and decodes those of only a few.
pub struct ScannedHead<'a> {
    /// Without attributes and marks.
    pub base: StoredHead,
    named: Option<EncodedHeadV5<'a>>,
}

impl<'a> ScannedHead<'a> {
    /// A quick test without decoding. If it is false, no attribute and no item of a list has this text.
    pub fn may_have_attribute_text(&self, text: &str) -> bool {
        self.named.is_some_and(|named| named.may_have_text(text))
    }

    /// Decodes the attributes without copying them.
    pub fn attributes(&self) -> Result<HeadV5<'a>, RecordError> {
        self.named.map_or_else(|| Ok(HeadV5::default()), EncodedHeadV5::decode)
    }

    pub fn into_whole(mut self) -> Result<StoredHead, RecordError> {
        if let Some(named) = self.named {
            named.decode()?.add_to(&mut self.base.projection.registers)?;
        }
        Ok(self.base)
    }
}

/// Reads a head, of any version.
pub fn decode_head(value: &[u8]) -> Result<StoredHead, RecordError> {
    scan_head(value)?.into_whole()
}

pub fn scan_head(value: &[u8]) -> Result<ScannedHead<'_>, RecordError> {
    if is_v1(value) {
        return Ok(ScannedHead { base: v1::decode_head(value)?.into(), named: None });
    }
    let (value, decisions) = v8::unwrap(value)?;
    let mut run = None;
    let (HeadV2 { head, history_apart, recent, refs }, times, metadata, named) = match schema_of(value) {
        Some(v7::SCHEMA) => {
            let ((base, metadata, times, of_v7), named): ((_, HeadV4<'_>, Option<HeadV3>, HeadV7), _) =
                decode_start(v7::SCHEMA, value)?;
            run = Some(of_v7);
            (base, times, Some(metadata), Some(EncodedHeadV5(named)))
        }
        Some(schema @ (v5::SCHEMA | v6::SCHEMA)) => {
            let ((base, times, metadata), named): ((_, HeadV3, HeadV4<'_>), _) = decode_start(schema, value)?;
            (base, Some(times), Some(metadata), Some(EncodedHeadV5(named)))
        }
        Some(v4::SCHEMA) => {
            let (base, times, metadata): (_, HeadV3, HeadV4<'_>) = decode(v4::SCHEMA, value)?;
            (base, Some(times), Some(metadata), None)
        }
        Some(v3::SCHEMA) => decode(v3::SCHEMA, value).map(|(base, times)| (base, Some(times), None, None))?,
        _ => (decode(SCHEMA, value)?, None, None, None),
    };
    let v1::StoredHead { mut projection, sequence } = head.try_into()?;
    projection.has_undo_marks = schema_of(value) == Some(v6::SCHEMA);
    let place = |stamp: StampV1| projection::Place::from(Timestamp::from(stamp));
    let recent = convert_all(recent, |(stamp, location)| Ok((place(stamp), location.try_into()?)))?;
    let history = StoredHistory { apart: history_apart.map(place), recent };
    let refs = match refs {
        None => StoredRefs::Apart,
        Some(refs) => StoredRefs::Here(convert_all(refs, <_>::try_from)?),
    };
    if let StoredRefs::Here(refs) = &refs {
        check_refs(refs, projection.refs.count)?;
    }
    let mut head = StoredHead { projection, sequence, history, refs, gap: None, purged_up_to: None };
    if let Some(times) = times {
        times.add_to(&mut head)?;
    }
    if let Some(run) = run {
        (head.gap, head.purged_up_to) = run.add_to(&mut head.projection)?;
    }
    if let Some(metadata) = metadata {
        metadata.add_to(&mut head.projection)?;
    }
    if let Some(named) = named {
        named.add_since_to(&mut head.projection)?;
    }
    if let Some(decisions) = decisions {
        v8::add_to_head(decisions, &mut head.projection)?;
    }
    let places = head.history.apart.into_iter().chain(head.history.recent.iter().map(|(place, _)| *place));
    if !places.is_sorted_by(|one, next| one < next) {
        return Err(RecordError::Order);
    }
    Ok(ScannedHead { base: head, named })
}

/// Leaves room for the entry that the next write adds. Collecting results would grow the list several times.
fn convert_all<Stored, Entry>(
    stored: Vec<Stored>,
    convert: impl Fn(Stored) -> Result<Entry, RecordError>,
) -> Result<Vec<Entry>, RecordError> {
    let mut entries = Vec::with_capacity(stored.len() + usize::from(!stored.is_empty()));
    for one in stored {
        entries.push(convert(one)?);
    }
    Ok(entries)
}

fn check_refs(refs: &[(RefKey, RefState)], counted: u64) -> Result<(), RecordError> {
    if !refs.is_sorted_by(|(one, _), (next, _)| one < next) {
        return Err(RecordError::Order);
    }
    if refs.len() as u64 != counted {
        return Err(RecordError::RefsCount { listed: refs.len(), counted });
    }
    Ok(())
}

pub fn encode_location(location: FactLocation) -> Vec<u8> {
    encoded(|value| write_location(location, value))
}

/// The same, in place of the contents of a buffer.
pub fn write_location(location: FactLocation, value: &mut Vec<u8>) {
    write(SCHEMA, &FactLocationV2(location.sequence, location.offset), value);
}

/// Reads a location; a bare sequence of version 1 too.
pub fn decode_location(value: &[u8]) -> Result<FactLocation, RecordError> {
    if is_v1(value) {
        return Ok(FactLocation { sequence: v1::decode_number(value)?, offset: 0 });
    }
    decode::<FactLocationV2>(SCHEMA, value)?.try_into()
}

/// The length of a fact in a pack, little-endian, before the fact.
const LENGTH_BYTES: usize = size_of::<u32>();

/// Writes a pack of facts as [`v1::encode_fact`] writes them; one of no bytes stands for a fact that was removed.
///
/// # Panics
/// If a fact has 4 GiB.
pub fn encode_pack(facts: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let bytes: usize = facts.iter().map(|fact| LENGTH_BYTES + fact.as_ref().len()).sum();
    let mut value = Vec::with_capacity(2 + bytes);
    value.extend([FORMAT_FRAMES, SCHEMA]);
    for fact in facts.iter().map(AsRef::as_ref) {
        value.extend(u32::try_from(fact.len()).expect("a fact is smaller than 4 GiB").to_le_bytes());
        value.extend_from_slice(fact);
    }
    value
}

/// The facts of a pack, in the order of their sequences, each as [`v1::decode_fact`] reads them; `None` where one was
/// removed. A fact of version 1 is a pack of one.
pub fn decode_pack(value: &[u8]) -> Result<Vec<Option<&[u8]>>, RecordError> {
    if is_v1(value) {
        return Ok(vec![Some(value)]);
    }
    let mut rest = body_of(FORMAT_FRAMES, SCHEMA, value)?;
    let mut facts = Vec::new();
    while !rest.is_empty() {
        let cut = |length| RecordError::Frame { length, left: rest.len() };
        let (length, after) = rest.split_first_chunk::<LENGTH_BYTES>().ok_or(cut(LENGTH_BYTES))?;
        let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        let (fact, after) = after.split_at_checked(length).ok_or(cut(length))?;
        facts.push((!fact.is_empty()).then_some(fact));
        rest = after;
    }
    Ok(facts)
}

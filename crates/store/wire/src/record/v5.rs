//! Version 5 of facts and heads: with attributes, marks of refs, or a `since`.
//!
//! Each is the record of version 4, followed by the fields below. It is written only if it has one of them, so all other records keep their
//! bytes. A merge never refuses attributes, so this part of a head has no limit. Its texts are borrowed when it is read, and a damaged
//! length allocates nothing.

use std::collections::BTreeMap;

use plimsoll_domain::projection::{
    AttributeName, AttributeValue, Fact, Metadata, Number, Place, Placed, Projection, RefKey, RefMark, Registers,
    SortDirection, SortKey, Transition,
};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::stamp::{StampV1, place};
use super::{RecordError, configuration, decode_tail};

pub(crate) const SCHEMA: u8 = 5;

/// Whether a fact is written in this version, which releases up to protocol 21 cannot read.
pub fn is_needed_for(fact: &Fact) -> bool {
    fact.transition().is_some_and(|Transition { metadata, since, .. }| {
        !metadata.attributes.is_empty() || !metadata.ref_marks.is_empty() || since.is_some()
    })
}

/// Follows a fact of version 4.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct FactV5<'a> {
    since: Option<u64>,
    #[serde(borrow)]
    attributes: Vec<AttributeV5<'a>>,
    #[serde(borrow)]
    ref_marks: Vec<MarkV5<'a>>,
}

impl<'a> FactV5<'a> {
    /// `None` if the fact needs no version 5.
    pub(super) fn of(fact: &'a Fact) -> Option<Self> {
        let Transition { metadata, since, .. } = fact.transition().filter(|_| is_needed_for(fact))?;
        Some(Self {
            since: since.map(UnixNanos::get),
            attributes: metadata.attributes.iter().map(|(name, value)| AttributeV5::of(name, value.as_ref())).collect(),
            ref_marks: metadata.ref_marks.iter().map(|(key, mark)| MarkV5::of(key, *mark)).collect(),
        })
    }

    /// Returns its `since`.
    pub(super) fn add_to(self, metadata: &mut Metadata) -> Result<Option<UnixNanos>, RecordError> {
        metadata.attributes = sorted(self.attributes.into_iter().map(AttributeV5::read))?;
        metadata.ref_marks = sorted(self.ref_marks.into_iter().map(MarkV5::read))?;
        Ok(self.since.map(UnixNanos::new))
    }
}

/// Follows a head of version 4.
#[derive(Default, Serialize, Deserialize)]
pub struct HeadV5<'a> {
    since: Option<u64>,
    #[serde(borrow)]
    attributes: Vec<(PlaceV5, AttributeV5<'a>)>,
    #[serde(borrow)]
    ref_marks: Vec<(PlaceV5, MarkV5<'a>)>,
}

impl<'a> HeadV5<'a> {
    /// `None` if the projection needs no version 5.
    pub(super) fn of(projection: &'a Projection) -> Option<Self> {
        let since = projection.winner.as_ref().and_then(|winner| winner.posted_since).map(UnixNanos::get);
        let attributes = projection.registers.attributes.iter();
        let ref_marks = projection.registers.ref_marks.iter();
        let is_needed = since.is_some() || attributes.len() + ref_marks.len() > 0;
        is_needed.then(|| Self {
            since,
            attributes: attributes
                .map(|(name, placed)| (placed.place.into(), AttributeV5::of(name, placed.value.as_ref())))
                .collect(),
            ref_marks: ref_marks.map(|(key, placed)| (placed.place.into(), MarkV5::of(key, placed.value))).collect(),
        })
    }

    /// The name with each of the [texts](AttributeValue::texts) of each attribute.
    pub fn texts(&self) -> impl Iterator<Item = (&str, &str)> {
        let attributes = self.attributes.iter();
        attributes.flat_map(|(_, AttributeV5 { name, value })| value.texts().iter().map(move |text| (*name, *text)))
    }

    /// The [texts](AttributeValue::texts) of one attribute.
    pub fn texts_of(&self, name: &AttributeName) -> &[&'a str] {
        self.value_of(name).texts()
    }

    pub fn sort_key(&self, name: &AttributeName, direction: SortDirection) -> SortKey {
        match self.value_of(name) {
            ValueV5::Number(json) => SortKey::of_number(json, direction),
            value => SortKey::of_texts(value.texts(), direction),
        }
    }

    fn value_of(&self, name: &AttributeName) -> &ValueV5<'a> {
        let found = self.attributes.iter().find(|(_, attribute)| attribute.name == name.as_str());
        found.map_or(&ValueV5::Removed, |(_, attribute)| &attribute.value)
    }

    pub(super) fn add_to(self, registers: &mut Registers) -> Result<(), RecordError> {
        registers.attributes =
            sorted(self.attributes.into_iter().map(|(place, attribute)| place.with(attribute.read()?)))?;
        registers.ref_marks = sorted(self.ref_marks.into_iter().map(|(place, mark)| place.with(mark.read()?)))?;
        Ok(())
    }
}

/// The bytes of a [`HeadV5`].
#[derive(Clone, Copy)]
pub(super) struct EncodedHeadV5<'a>(pub(super) &'a [u8]);

impl<'a> EncodedHeadV5<'a> {
    /// Decodes only the first field.
    pub(super) fn add_since_to(self, projection: &mut Projection) -> Result<(), RecordError> {
        let (since, _): (Option<u64>, _) = bincode::serde::decode_from_slice(self.0, configuration())?;
        if let Some(since) = since {
            projection.winner.as_mut().ok_or(RecordError::Name("since"))?.posted_since = Some(UnixNanos::new(since));
        }
        Ok(())
    }

    /// All values but booleans are stored as their texts.
    pub(super) fn may_have_text(self, text: &str) -> bool {
        if matches!(text, "" | "true" | "false") {
            return true;
        }
        let text = text.as_bytes();
        // The first byte saves a call for most windows.
        self.0.windows(text.len()).any(|window| window[0] == text[0] && window == text)
    }

    pub(super) fn decode(self) -> Result<HeadV5<'a>, RecordError> {
        decode_tail(self.0)
    }
}

#[derive(Serialize, Deserialize)]
struct PlaceV5 {
    stamp: StampV1,
    occurred_at: Option<u64>,
}

impl From<Place> for PlaceV5 {
    fn from(place: Place) -> Self {
        Self { stamp: place.stamp().into(), occurred_at: place.occurred_at().map(UnixNanos::get) }
    }
}

impl PlaceV5 {
    fn with<Name, Value>(self, (name, value): (Name, Value)) -> Result<(Name, Placed<Value>), RecordError> {
        Ok((name, Placed { place: place(self.occurred_at, self.stamp.into())?, value }))
    }
}

#[derive(Serialize, Deserialize)]
struct AttributeV5<'a> {
    name: &'a str,
    #[serde(borrow)]
    value: ValueV5<'a>,
}

#[derive(Serialize, Deserialize)]
enum ValueV5<'a> {
    Removed,
    Text(&'a str),
    /// Its canonical JSON.
    Number(&'a str),
    Boolean(bool),
    List(#[serde(borrow)] Vec<&'a str>),
}

impl<'a> ValueV5<'a> {
    fn texts(&self) -> &[&'a str] {
        match self {
            Self::Removed => &[],
            Self::Text(text) | Self::Number(text) => std::slice::from_ref(text),
            Self::Boolean(true) => &["true"],
            Self::Boolean(false) => &["false"],
            Self::List(items) => items,
        }
    }
}

impl<'a> AttributeV5<'a> {
    fn of(name: &'a AttributeName, value: Option<&'a AttributeValue>) -> Self {
        let value = match value {
            None => ValueV5::Removed,
            Some(AttributeValue::Text(text)) => ValueV5::Text(text),
            Some(AttributeValue::Number(number)) => ValueV5::Number(number.as_str()),
            Some(AttributeValue::Boolean(truth)) => ValueV5::Boolean(*truth),
            Some(list @ AttributeValue::List(_)) => ValueV5::List(list.texts().collect()),
        };
        Self { name: name.as_str(), value }
    }

    fn read(self) -> Result<(AttributeName, Option<AttributeValue>), RecordError> {
        let name = AttributeName::parse(self.name).map_err(|_| RecordError::Name("name of an attribute"))?;
        let value = match self.value {
            ValueV5::Removed => None,
            ValueV5::Text(text) => Some(AttributeValue::Text(text.into())),
            ValueV5::Number(text) => {
                Some(AttributeValue::Number(Number::from_stored(text).ok_or(RecordError::Name("number"))?))
            }
            ValueV5::Boolean(truth) => Some(AttributeValue::Boolean(truth)),
            ValueV5::List(items) => Some(AttributeValue::List(items.into_iter().map(Into::into).collect())),
        };
        Ok((name, value))
    }
}

#[derive(Serialize, Deserialize)]
struct MarkV5<'a> {
    target_repo: &'a str,
    idempotency_key: &'a str,
    is_removed: bool,
}

impl<'a> MarkV5<'a> {
    fn of(key: &'a RefKey, mark: RefMark) -> Self {
        Self {
            target_repo: &key.target_repo,
            idempotency_key: &key.idempotency_key,
            is_removed: mark == RefMark::Removed,
        }
    }

    fn read(self) -> Result<(RefKey, RefMark), RecordError> {
        let key = RefKey::parse("mark", self.target_repo.into(), self.idempotency_key.into())?;
        Ok((key, if self.is_removed { RefMark::Removed } else { RefMark::Restored }))
    }
}

/// Collects entries that must be in the order of their names.
pub(super) fn sorted<Name: Ord, Value>(
    entries: impl Iterator<Item = Result<(Name, Value), RecordError>>,
) -> Result<BTreeMap<Name, Value>, RecordError> {
    let mut map = BTreeMap::new();
    for entry in entries {
        let (name, value) = entry?;
        if map.last_key_value().is_some_and(|(last, _)| *last >= name) {
            return Err(RecordError::Order);
        }
        map.insert(name, value);
    }
    Ok(map)
}

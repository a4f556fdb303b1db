//! The merged metadata of an artifact.
//!
//! The title, the URL, each attribute and the mark of each ref is a last-writer-wins register: it has the value of the transition with the
//! greatest place that names it. A removal is a value too, so a late post cannot bring back what it has removed.

use std::collections::BTreeMap;

use super::attribute::{AttributeName, AttributeValue};
use super::metadata::{Metadata, RefMark, digest_attribute, digest_mark, digest_texts};
use super::place::Place;
use super::produced_refs::RefKey;
use super::shared_marks;
use super::transition::ProducedRef;
use crate::digester::Digester;
use crate::id::{DocumentUrl, Title};
use crate::planted::{self, Bug};

/// A value, with the place of the transition that gives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed<Value> {
    pub place: Place,
    pub value: Value,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Registers {
    pub title: Option<Placed<Title>>,
    pub url: Option<Placed<DocumentUrl>>,
    pub attributes: BTreeMap<AttributeName, Placed<Option<AttributeValue>>>,
    pub ref_marks: BTreeMap<RefKey, Placed<RefMark>>,
}

impl Registers {
    /// What readers see.
    pub fn visible(&self) -> Metadata {
        Metadata {
            title: value_of(self.title.as_ref()).cloned(),
            url: value_of(self.url.as_ref()).cloned(),
            attributes: self.values().map(|(name, value)| (name.clone(), Some(value.clone()))).collect(),
            ref_marks: self.removed_refs().map(|key| (key.clone(), RefMark::Removed)).collect(),
        }
    }

    /// The same, where a mark holds for all of the artifact's `refs` with the same URL.
    pub fn visible_with(&self, refs: &[ProducedRef]) -> Metadata {
        let mut marks = self.ref_marks.clone();
        let resolved = refs.iter().filter_map(|produced| Some((&produced.key, produced.resolution.as_ref()?)));
        shared_marks::share(&mut marks, resolved, |placed| (placed.place, placed.value));
        let removed = marks.into_iter().filter(|(_, placed)| placed.value == RefMark::Removed);
        Metadata { ref_marks: removed.map(|(key, placed)| (key, placed.value)).collect(), ..self.visible() }
    }

    /// The attributes that are not removed.
    pub fn values(&self) -> impl Iterator<Item = (&AttributeName, &AttributeValue)> {
        self.attributes.iter().filter_map(|(name, placed)| Some((name, placed.value.as_ref()?)))
    }

    /// The size of the attributes and marks, which can be much larger than the rest of a projection.
    pub fn named_bytes(&self) -> usize {
        let of_attributes = self.attributes.iter().map(|(name, placed)| name.bytes_with(placed.value.as_ref()));
        of_attributes.chain(self.ref_marks.keys().map(RefKey::text_bytes)).sum()
    }

    /// Merges the metadata of the transition with this place.
    pub(super) fn merge(&mut self, place: Place, posted: &Metadata) {
        if planted::has(Bug::AttributesAsWhole) && !posted.attributes.is_empty() {
            self.attributes.retain(|_, placed| placed.place > place);
        }
        write(&mut self.title, place, posted.title.as_ref());
        write(&mut self.url, place, posted.url.as_ref());
        write_each(&mut self.attributes, place, &posted.attributes);
        write_each(&mut self.ref_marks, place, &posted.ref_marks);
    }

    /// Empties the registers that have their values from some places.
    pub(super) fn withdraw(&mut self, is_withdrawn: impl Fn(Place) -> bool) {
        self.title.take_if(|placed| is_withdrawn(placed.place));
        self.url.take_if(|placed| is_withdrawn(placed.place));
        self.attributes.retain(|_, placed| !is_withdrawn(placed.place));
        self.ref_marks.retain(|_, placed| !is_withdrawn(placed.place));
    }

    /// How many registers have been written.
    pub(super) fn written(&self) -> usize {
        usize::from(self.title.is_some())
            + usize::from(self.url.is_some())
            + self.attributes.len()
            + self.ref_marks.len()
    }

    /// The place of each register that has been written.
    pub(super) fn places(&self) -> impl Iterator<Item = Place> {
        let of_texts = self.title.iter().map(|placed| placed.place).chain(self.url.iter().map(|placed| placed.place));
        let of_attributes = self.attributes.values().map(|placed| placed.place);
        of_texts.chain(of_attributes).chain(self.ref_marks.values().map(|placed| placed.place))
    }

    /// Adds what readers see, without copying it.
    pub(super) fn add_to(&self, digester: &mut Digester) {
        digest_texts(digester, value_of(self.title.as_ref()), value_of(self.url.as_ref()));
        self.values().for_each(|(name, value)| digest_attribute(digester, name, Some(value)));
        self.removed_refs().for_each(|key| digest_mark(digester, key, RefMark::Removed));
    }

    fn removed_refs(&self) -> impl Iterator<Item = &RefKey> {
        self.ref_marks.iter().filter(|(_, placed)| placed.value == RefMark::Removed).map(|(key, _)| key)
    }
}

impl<Value: Clone> Placed<Value> {
    /// The rule of all registers.
    fn keep_later(&mut self, place: Place, value: &Value) {
        if self.place < place {
            self.place = place;
            self.value.clone_from(value);
        }
    }
}

fn value_of<Value>(register: Option<&Placed<Value>>) -> Option<&Value> {
    register.map(|placed| &placed.value)
}

fn write<Value: Clone>(register: &mut Option<Placed<Value>>, place: Place, posted: Option<&Value>) {
    if let Some(value) = posted {
        register.get_or_insert_with(|| Placed { place, value: value.clone() }).keep_later(place, value);
    }
}

fn write_each<Name: Ord + Clone, Value: Clone>(
    registers: &mut BTreeMap<Name, Placed<Value>>,
    place: Place,
    posted: &BTreeMap<Name, Value>,
) {
    for (name, value) in posted {
        registers
            .entry(name.clone())
            .or_insert_with(|| Placed { place, value: value.clone() })
            .keep_later(place, value);
    }
}

//! Repairs: undoing, redoing and erasing stored facts.

use std::collections::BTreeSet;
use std::fmt;

use super::amendments::{Amendments, Signature, UndoMark};
use super::fact::Fact;
use super::field::Field;
use super::repeats::Repeats;
use super::sought_text::SoughtText;
use super::transition::Transition;
use crate::id::{Author, NodeId, TransitionId};
use crate::timestamp::{Timestamp, UnixNanos};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Repair {
    Undo,
    Redo,
    Erase(Erasure),
}

/// Which fields of a transition are erased.
#[derive(Clone, PartialEq, Eq)]
pub struct Erasure {
    /// Empty for any field.
    pub fields: BTreeSet<Field>,
    /// Only values with this text are erased.
    pub containing: Option<SoughtText>,
}

/// The text is usually a secret, so it is left out.
impl fmt::Debug for Erasure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Erasure").field("fields", &self.fields).finish_non_exhaustive()
    }
}

/// Where the text of an erasure stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TextPlace {
    ArtifactId,
    TransitionId,
    Status,
    Ref,
    AttributeName,
    Author,
    /// A value that could be erased, and has the text in another letter case or its words in another order.
    SimilarValue,
}

/// What a repair does to a fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Changes,
    /// The fact is already as requested.
    Unchanged,
    /// The repair does not apply to the fact.
    None,
}

impl Erasure {
    /// The fields that it erases from a fact.
    pub fn fields_of(&self, fact: &Fact) -> Vec<Field> {
        let Some(transition) = fact.transition() else { return Vec::new() };
        let metadata = &transition.metadata;
        let has_text = |field: &Field| self.containing.as_ref().is_none_or(|text| metadata.contains(field, text));
        metadata.fields().filter(|field| self.includes(field) && has_text(field) && !self.would_record(field)).collect()
    }

    /// The places of a write in which the text stays after this erasure.
    pub fn places_left_in(&self, fact: &Fact, repeats: &Repeats) -> BTreeSet<TextPlace> {
        let Some(text) = &self.containing else { return BTreeSet::new() };
        let mut texts = vec![(TextPlace::ArtifactId, fact.artifact().as_str())];
        let signatures = fact.repairs().chain(&repeats.backdated).chain(&repeats.resolved);
        let authors = signatures.map(|signature| &signature.author).chain(fact.author());
        texts.extend(authors.map(|author| (TextPlace::Author, author.as_str())));
        let erased_names = fact.amendments.erased().filter_map(|(field, _)| field.attribute_name());
        texts.extend(erased_names.map(|name| (TextPlace::AttributeName, name)));
        let mut places = BTreeSet::new();
        if let Some(transition) = fact.transition() {
            texts.extend(permanent_texts(transition));
            let metadata = &transition.metadata;
            let is_similar = |field: Field| {
                self.includes(&field) && text.resembles(metadata.texts(&field)) && !metadata.contains(&field, text)
            };
            places.extend(metadata.fields().any(is_similar).then_some(TextPlace::SimilarValue));
        }
        places.extend(texts.into_iter().filter(|(_, value)| text.resembles([*value])).map(|(place, _)| place));
        places
    }

    /// The id by which a report may name a write: none that would repeat the text.
    pub fn name_of<'a>(&self, fact: &'a Fact) -> Option<&'a TransitionId> {
        let id = &fact.transition()?.id;
        self.containing.as_ref().is_none_or(|text| !text.resembles([id.as_str()])).then_some(id)
    }

    /// The name of an erased field outlives a purge. So an attribute with the text in its name is erased only if the user has named it.
    fn would_record(&self, field: &Field) -> bool {
        let both = self.containing.as_ref().zip(field.attribute_name());
        self.fields.is_empty() && both.is_some_and(|(text, name)| text.is_in(name))
    }

    fn includes(&self, field: &Field) -> bool {
        self.fields.is_empty() || self.fields.contains(field)
    }
}

/// The texts of a transition that no erasure removes.
fn permanent_texts(transition: &Transition) -> Vec<(TextPlace, &str)> {
    let metadata = &transition.metadata;
    let mut texts = vec![(TextPlace::TransitionId, transition.id.as_str())];
    texts.extend(transition.status.iter().map(|status| (TextPlace::Status, status.as_str())));
    texts.extend(metadata.attributes.keys().map(|name| (TextPlace::AttributeName, name.as_str())));
    for key in transition.refs().iter().map(|produced| &produced.key).chain(metadata.ref_marks.keys()) {
        texts.extend([(TextPlace::Ref, &*key.target_repo), (TextPlace::Ref, &*key.idempotency_key)]);
    }
    texts.extend(transition.resolutions().map(|(_, resolution)| (TextPlace::Ref, &*resolution.url)));
    texts
}

impl Repair {
    /// The effect of a repair that began at `started_at`.
    ///
    /// An amended fact moves to the end of the log, so a repair that reads the log meets it a second time. It then has no effect. That
    /// also keeps an undo and a redo that run at the same time from taking turns for ever.
    pub fn effect_on(&self, fact: &Fact, started_at: UnixNanos) -> Effect {
        let is_recent = |signature: &Signature| signature.stamp.time > started_at;
        let Self::Erase(erasure) = self else {
            return match fact.amendments.undo_mark() {
                Some(mark) if is_recent(&mark.signature) => Effect::None,
                _ if fact.is_undone() == (*self == Self::Undo) => Effect::Unchanged,
                _ => Effect::Changes,
            };
        };
        if !erasure.fields_of(fact).is_empty() {
            return Effect::Changes;
        }
        let erased: Vec<&Signature> =
            fact.amendments.erased().filter(|(field, _)| erasure.includes(field)).map(|(_, by)| by).collect();
        if erased.is_empty() || erased.into_iter().any(is_recent) { Effect::None } else { Effect::Unchanged }
    }

    /// The fact as it would be after the repair, to show the effect.
    pub fn try_on(&self, fact: &Fact, author: &Author) -> Fact {
        let stamp = Timestamp { time: UnixNanos::new(u64::MAX), node: NodeId::new(0) };
        self.apply(fact, Signature { stamp, author: author.clone() })
    }

    /// The fact after the repair. The signature is later than all stamps of the fact.
    pub fn apply(&self, fact: &Fact, signature: Signature) -> Fact {
        let last = signature.stamp;
        let added = match self {
            Self::Undo => {
                let earlier_tombstone = fact.provenance.as_ref().and_then(|provenance| provenance.previous_tombstone);
                Amendments::new(Some(UndoMark { signature, is_undone: true, earlier_tombstone }), [].into())
            }
            Self::Redo => {
                Amendments::new(Some(UndoMark { signature, is_undone: false, earlier_tombstone: None }), [].into())
            }
            Self::Erase(erasure) => {
                let erased = erasure.fields_of(fact).into_iter().map(|field| (field, signature.clone()));
                Amendments::new(None, erased.collect())
            }
        };
        Fact { last, ..fact.with_amendments(&added) }
    }
}

//! Repairs: undoing, redoing and erasing stored facts.

use std::collections::BTreeSet;
use std::fmt;

use super::amendments::{Amendments, Signature, UndoMark};
use super::fact::Fact;
use super::field::Field;
use crate::id::{Author, NodeId};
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
    pub containing: Option<String>,
}

/// The text is usually a secret, so it is left out.
impl fmt::Debug for Erasure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Erasure").field("fields", &self.fields).finish_non_exhaustive()
    }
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
        metadata.fields().filter(|field| self.includes(field) && has_text(field)).collect()
    }

    fn includes(&self, field: &Field) -> bool {
        self.fields.is_empty() || self.fields.contains(field)
    }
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

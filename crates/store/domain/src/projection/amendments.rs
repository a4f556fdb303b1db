//! Amendments: what was done to a fact after its first acceptance.
//!
//! They are part of the fact, so they reach other nodes in the same ways as the fact does. Of two undo marks the later one wins, and
//! erased fields are united.

use std::collections::BTreeMap;

use super::field::Field;
use super::metadata::Tag;
use crate::digester::Digester;
use crate::id::Author;
use crate::timestamp::Timestamp;

/// When something was done, and by whom. Signatures sort by their stamps.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signature {
    pub stamp: Timestamp,
    pub author: Author,
}

/// Takes a fact out of the merge, or puts it back. Marks sort by their stamps.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct UndoMark {
    pub signature: Signature,
    /// `false` after a redo.
    pub is_undone: bool,
    /// For an undone tombstone, the one that applies again. It is not stored anywhere else.
    pub earlier_tombstone: Option<Timestamp>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Amendments {
    /// Few facts have one, and every fact is moved and copied several times.
    undo_mark: Option<Box<UndoMark>>,
    /// With the first erasure of each.
    erased: BTreeMap<Field, Signature>,
}

impl Amendments {
    pub fn new(undo_mark: Option<UndoMark>, erased: BTreeMap<Field, Signature>) -> Self {
        Self { undo_mark: undo_mark.map(Box::new), erased }
    }

    pub fn is_empty(&self) -> bool {
        self.undo_mark.is_none() && self.erased.is_empty()
    }

    pub fn undo_mark(&self) -> Option<&UndoMark> {
        self.undo_mark.as_deref()
    }

    pub fn erased(&self) -> impl ExactSizeIterator<Item = (&Field, &Signature)> {
        self.erased.iter()
    }

    pub fn has_erasures(&self) -> bool {
        !self.erased.is_empty()
    }

    /// The stamps at which they were made.
    pub fn stamps(&self) -> impl Iterator<Item = Timestamp> {
        let of_mark = self.undo_mark().map(|mark| &mark.signature);
        of_mark.into_iter().chain(self.erased.values()).map(|signature| signature.stamp)
    }

    /// All stamps in them, including that of an earlier tombstone.
    pub fn stamps_mut(&mut self) -> impl Iterator<Item = &mut Timestamp> {
        let mut stamps = Vec::new();
        if let Some(mark) = &mut self.undo_mark {
            stamps.push(&mut mark.signature.stamp);
            stamps.extend(&mut mark.earlier_tombstone);
        }
        stamps.extend(self.erased.values_mut().map(|signature| &mut signature.stamp));
        stamps.into_iter()
    }

    #[must_use]
    pub(super) fn join(&self, other: &Self) -> Self {
        let mut erased = self.erased.clone();
        for (field, signature) in &other.erased {
            if erased.get(field).is_none_or(|kept| signature < kept) {
                erased.insert(field.clone(), signature.clone());
            }
        }
        Self::new(self.undo_mark().max(other.undo_mark()).cloned(), erased)
    }

    /// Whether they have the mark of `other` or a later one, and all its erasures.
    pub(super) fn cover(&self, other: &Self) -> bool {
        self.undo_mark >= other.undo_mark && other.erased.keys().all(|field| self.erased.contains_key(field))
    }

    /// A stamp is given only once, so the authors add nothing.
    pub(super) fn add_to(&self, digester: &mut Digester) {
        if let Some(mark) = self.undo_mark() {
            Tag::UndoMark.add_to(digester);
            digester.stamp(mark.signature.stamp);
        }
        for (field, signature) in &self.erased {
            Tag::Erasure.add_to(digester);
            digester.text(&field.to_string());
            digester.stamp(signature.stamp);
        }
    }
}

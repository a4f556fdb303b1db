//! Version 6 of facts and heads: with amendments, or with an id that is unique only within its artifact.
//!
//! A fact has the fields below between those of version 4 and those of version 5, which have to come last. A head has the layout of
//! version 5, and its version says that a transition of the artifact has an undo mark. All other records keep their bytes.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Amendments, Fact, Field, IdScope, Repeats, Signature, UndoMark};
use plimsoll_domain::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

use super::stamp::StampV1;
use super::v5::sorted;
use super::{RecordError, decode};

pub const SCHEMA: u8 = 6;

/// Whether a fact is written in this version or a later one, which releases up to protocol 22 cannot read.
pub fn is_needed_for(fact: &Fact) -> bool {
    !fact.amendments.is_empty() || fact.id_scope == IdScope::Artifact
}

#[derive(Serialize, Deserialize)]
pub(super) struct FactV6<'a> {
    is_id_of_artifact: bool,
    #[serde(borrow)]
    undo_mark: Option<UndoMarkV6<'a>>,
    /// The text of each field.
    erased: Vec<(String, SignatureV6<'a>)>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct UndoMarkV6<'a> {
    #[serde(borrow)]
    signature: SignatureV6<'a>,
    is_undone: bool,
    earlier_tombstone: Option<StampV1>,
}

#[derive(Serialize, Deserialize)]
struct SignatureV6<'a> {
    stamp: StampV1,
    author: &'a str,
}

impl<'a> FactV6<'a> {
    pub(super) fn of(fact: &'a Fact) -> Self {
        Self {
            is_id_of_artifact: fact.id_scope == IdScope::Artifact,
            undo_mark: fact.amendments.undo_mark().map(UndoMarkV6::of),
            erased: fact.amendments.erased().map(|(field, by)| (field.to_string(), SignatureV6::of(by))).collect(),
        }
    }

    pub(super) const fn has_erasures(&self) -> bool {
        !self.erased.is_empty()
    }

    pub(super) fn add_to(self, fact: &mut Fact) -> Result<(), RecordError> {
        let read_erasure = |(field, by): (String, SignatureV6<'_>)| {
            Ok((Field::parse(&field).map_err(|_| RecordError::Name("field"))?, by.read()?))
        };
        let erased = sorted(self.erased.into_iter().map(read_erasure))?;
        fact.amendments = Amendments::new(self.undo_mark.map(UndoMarkV6::read).transpose()?, erased);
        fact.id_scope = if self.is_id_of_artifact { IdScope::Artifact } else { IdScope::Tenant };
        check(fact)
    }
}

fn check(fact: &Fact) -> Result<(), RecordError> {
    let earlier_tombstone = fact.amendments.undo_mark().and_then(|mark| mark.earlier_tombstone);
    if fact.amendments.stamps().chain(earlier_tombstone).any(|stamp| stamp > fact.last) {
        return Err(RecordError::Stamps);
    }
    match fact.transition() {
        None if fact.amendments.has_erasures() || fact.id_scope == IdScope::Artifact => {
            Err(RecordError::Name("tombstone"))
        }
        Some(transition) if fact.amendments.erased().any(|(field, _)| transition.metadata.names(field)) => {
            Err(RecordError::Name("value of an erased field"))
        }
        _ => Ok(()),
    }
}

impl<'a> UndoMarkV6<'a> {
    pub(super) fn of(mark: &'a UndoMark) -> Self {
        Self {
            signature: SignatureV6::of(&mark.signature),
            is_undone: mark.is_undone,
            earlier_tombstone: mark.earlier_tombstone.map(StampV1::from),
        }
    }

    pub(super) fn read(self) -> Result<UndoMark, RecordError> {
        Ok(UndoMark {
            signature: self.signature.read()?,
            is_undone: self.is_undone,
            earlier_tombstone: self.earlier_tombstone.map(Timestamp::from),
        })
    }
}

impl<'a> SignatureV6<'a> {
    fn of(signature: &'a Signature) -> Self {
        Self { stamp: signature.stamp.into(), author: signature.author.as_str() }
    }

    fn read(self) -> Result<Signature, RecordError> {
        Ok(Signature { stamp: self.stamp.into(), author: Author::parse(self.author)? })
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct RepeatsV6<'a> {
    #[serde(borrow)]
    backdated: Option<SignatureV6<'a>>,
    #[serde(borrow)]
    resolved: Option<SignatureV6<'a>>,
}

impl<'a> RepeatsV6<'a> {
    pub(super) fn of(Repeats { backdated, resolved, .. }: &'a Repeats) -> Self {
        Self { backdated: backdated.as_ref().map(SignatureV6::of), resolved: resolved.as_ref().map(SignatureV6::of) }
    }

    pub(super) fn read(self) -> Result<Repeats, RecordError> {
        let [backdated, resolved] = [self.backdated, self.resolved].map(|one| one.map(SignatureV6::read).transpose());
        Ok(Repeats { backdated: backdated?, resolved: resolved?, ..Repeats::default() })
    }
}

/// Reads a row that was written before format 9. Since then a fact carries its repeats.
pub fn decode_repeats(value: &[u8]) -> Result<Repeats, RecordError> {
    decode::<RepeatsV6<'_>>(SCHEMA, value)?.read()
}

//! The format number of a data directory.
//!
//! Format 4 is the first that was released. The released versions migrate formats 1 to 3 without rewriting rows, so a directory of format
//! 4 may hold heads, log rows and locations of record version 1: `wire` reads both.
//!
//! Format 5 may also hold records of version 3. A directory gets that number with its first such fact, so that an earlier release refuses
//! it as a whole from then on, and opens it until then. Format 6 is the same for records of version 4, which have a title or a URL,
//! format 7 for those of version 5, which have attributes, and format 8 for those of version 6, which have amendments.

use plimsoll_domain::projection::Fact;
use plimsoll_wire::peer;
use plimsoll_wire::record::v1::{self, StoredIdentity};
use plimsoll_wire::record::{RecordError, v3, v4, v5, v6};
use thiserror::Error;

use crate::engine::{Batch, Direction, Engine, EngineError, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::layout;

/// The oldest format that this version opens, and that of a new directory.
pub const OLDEST: u64 = 4;

/// The newest format that this version writes.
pub const CURRENT: u64 = WITH_AMENDMENTS;

const WITH_PLACES: u64 = 5;
const WITH_TITLES: u64 = 6;
const WITH_ATTRIBUTES: u64 = 7;
pub(crate) const WITH_AMENDMENTS: u64 = 8;

/// The oldest format that can hold a fact.
pub(crate) fn needed_for(fact: &Fact) -> u64 {
    if v6::is_needed_for(fact) {
        WITH_AMENDMENTS
    } else if v5::is_needed_for(fact) {
        WITH_ATTRIBUTES
    } else if v4::is_needed_for(fact) {
        WITH_TITLES
    } else if v3::is_needed_for(fact) {
        WITH_PLACES
    } else {
        OLDEST
    }
}

/// Says in words what a fact has that needs its format. Older formats are of no interest: see [`Readers`].
pub(crate) fn feature_of(fact: &Fact) -> Option<&'static str> {
    if fact.amendments.has_erasures() {
        Some("an erasure")
    } else if !fact.amendments.is_empty() {
        Some("an undo")
    } else if v6::is_needed_for(fact) {
        Some("a post with a limited token, or one transition id in two artifacts")
    } else {
        fact.transition().and_then(v5::new_field_of)
    }
}

/// The releases that can read the facts of a format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Readers {
    /// The oldest one to which a node can go back. Releases before 0.1.6 also depend on the events in the ledger, so they are not named.
    pub release: &'static str,
    /// The oldest version of the peer protocol that can replicate the facts.
    pub protocol: u16,
}

impl Readers {
    pub(crate) const fn of(format: u64) -> Self {
        match format {
            WITH_AMENDMENTS.. => Self { release: "0.1.9", protocol: peer::HAS_AMENDMENTS },
            WITH_ATTRIBUTES => Self { release: "0.1.8", protocol: peer::HAS_ATTRIBUTES },
            WITH_TITLES => Self { release: "0.1.6", protocol: peer::HAS_TITLES },
            // Authors alone raise the format to 5, and earlier members get their facts without them.
            _ => Self { release: "0.1.6", protocol: peer::OLDEST },
        }
    }
}

/// The format of a data directory that this version can read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Format(u64);

#[derive(Debug, Error)]
pub enum FormatError {
    /// It was written by a newer version. Nothing was changed.
    #[error(
        "the data directory has format {found}, and this version reads formats up to {CURRENT}: use the \
         version that wrote it, or a newer one"
    )]
    Newer { found: u64 },
    /// It was written before the first release. Nothing was changed.
    #[error(
        "the data directory has format {found}, and this version reads formats from {OLDEST} on: run `plimsoll migrate` of \
         release 0.1.2 on it, then start this version"
    )]
    Older { found: u64 },
    /// Its format or its identity is missing. Nothing was changed.
    #[error("the data directory is damaged: it has data, but neither the format nor the id of its node")]
    Unlabelled,
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl From<EngineError> for FormatError {
    fn from(error: EngineError) -> Self {
        Self::Read(error.into())
    }
}

impl From<RecordError> for FormatError {
    fn from(error: RecordError) -> Self {
        Self::Read(error.into())
    }
}

impl Format {
    pub const fn number(self) -> u64 {
        self.0
    }
}

/// Reads the format and the identity of an engine; an empty one is labelled with `fresh` and [`OLDEST`].
pub(crate) fn open(engine: &dyn Engine, fresh: StoredIdentity) -> Result<(Format, StoredIdentity), FormatError> {
    let format = engine.get(Table::Meta, layout::FORMAT)?;
    let identity = engine.get(Table::Meta, layout::IDENTITY)?;
    match (format, identity) {
        (Some(format), Some(identity)) => {
            Ok((Format(known(v1::decode_number(&format)?)?), v1::decode_identity(&identity)?))
        }
        (None, None) if is_empty(engine)? => {
            let mut batch = Batch::default();
            batch.put(Table::Meta, layout::FORMAT.to_vec(), v1::encode_number(OLDEST));
            batch.put(Table::Meta, layout::IDENTITY.to_vec(), v1::encode_identity(fresh));
            engine.commit(batch)?;
            engine.sync()?;
            Ok((Format(OLDEST), fresh))
        }
        _ => Err(FormatError::Unlabelled),
    }
}

fn known(found: u64) -> Result<u64, FormatError> {
    match found {
        OLDEST..=CURRENT => Ok(found),
        1..OLDEST => Err(FormatError::Older { found }),
        0 => Err(FormatError::Unlabelled),
        _ => Err(FormatError::Newer { found }),
    }
}

fn is_empty(engine: &dyn Engine) -> Result<bool, EngineError> {
    for table in Table::ALL {
        if let Some(row) = engine.scan(table, KeyRange::prefix(&[]), Direction::Forward).next() {
            row?;
            return Ok(false);
        }
    }
    Ok(true)
}

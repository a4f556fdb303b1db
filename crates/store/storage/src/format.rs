//! The format number of a data directory.
//!
//! Format 4 is the first that was released. The released versions migrate formats 1 to 3 without rewriting rows, so a directory of format
//! 4 may hold heads, log rows and locations of record version 1: `wire` reads both.
//!
//! Each of the formats 5 to 8 may hold one more version of records, from 3 to 6. They need no migration, only the new number: see
//! [`label_current`].

use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{self, StoredIdentity};
use thiserror::Error;

use crate::engine::{Batch, Direction, Engine, EngineError, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::layout;

/// The oldest format that this version opens.
pub const OLDEST: u64 = 4;

/// The format that this version writes.
pub const CURRENT: u64 = 8;

/// The oldest release that can read [`CURRENT`], and so the oldest to which a node can go back.
pub const FIRST_RELEASE_WITH_CURRENT: &str = "0.1.9";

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

/// Reads the format and the identity of an engine; an empty one is labelled with `fresh` and [`CURRENT`].
pub(crate) fn open(engine: &dyn Engine, fresh: StoredIdentity) -> Result<(Format, StoredIdentity), FormatError> {
    let format = engine.get(Table::Meta, layout::FORMAT)?;
    let identity = engine.get(Table::Meta, layout::IDENTITY)?;
    match (format, identity) {
        (Some(format), Some(identity)) => {
            Ok((Format(known(v1::decode_number(&format)?)?), v1::decode_identity(&identity)?))
        }
        (None, None) if is_empty(engine)? => {
            let mut batch = Batch::default();
            batch.put(Table::Meta, layout::FORMAT.to_vec(), v1::encode_number(CURRENT));
            batch.put(Table::Meta, layout::IDENTITY.to_vec(), v1::encode_identity(fresh));
            engine.commit(batch)?;
            engine.sync()?;
            Ok((Format(CURRENT), fresh))
        }
        _ => Err(FormatError::Unlabelled),
    }
}

/// Gives an engine the current format, so that releases which could not read its new records refuse it as a whole. Call it before the
/// store is opened for writes. `fresh` names the node if the engine is empty.
pub fn label_current(engine: &dyn Engine, fresh: StoredIdentity) -> Result<(), FormatError> {
    let (Format(found), _) = open(engine, fresh)?;
    if found < CURRENT {
        let mut batch = Batch::default();
        batch.put(Table::Meta, layout::FORMAT.to_vec(), v1::encode_number(CURRENT));
        batch.remove(Table::Meta, layout::FORMAT_CAUSE.to_vec());
        engine.commit(batch)?;
        engine.sync()?;
        tracing::info!(
            "the data directory now has format {CURRENT}, which needs release {FIRST_RELEASE_WITH_CURRENT} or later"
        );
    }
    Ok(())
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

//! The format number of a data directory.
//!
//! Format 4 is the first that was released. The released versions migrate formats 1 to 3 without rewriting rows, so a directory of format
//! 4 may hold heads, log rows and locations of record version 1: `wire` reads both.
//!
//! Each of the formats 5 to 10 may hold one more version of records, from 3 to 8. Only format 9 needs a migration, because it has other ages
//! and quotas: see [`prepare_for_writes`] and [`Projections::upgrade`](crate::projection::Projections::upgrade).

use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{self, StoredIdentity};
use plimsoll_wire::record::v7::{self, StoredUpgrade};
use thiserror::Error;

use crate::engine::{Batch, Direction, Engine, EngineError, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::layout;

/// The oldest format that this version opens.
pub const OLDEST: u64 = 4;

/// The format of the previous release. A store keeps it for as long as a member may run that release.
pub const PREVIOUS: u64 = 9;

/// The format of a store that is upgraded.
pub const CURRENT: u64 = 10;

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
    pub(crate) const CURRENT: Self = Self(CURRENT);

    /// The oldest release that can read a store which a node has labelled, and so the oldest to which that node can go back.
    pub const fn oldest_release(self) -> &'static str {
        if self.0 < CURRENT { "0.2.0" } else { "0.3.0" }
    }

    pub(crate) fn announce(self) {
        let release = self.oldest_release();
        tracing::info!("the data directory now has format {}, which needs release {release} or later", self.0);
    }

    pub const fn number(self) -> u64 {
        self.0
    }
}

/// Reads the format and the identity of an engine; an empty one is labelled with `fresh` and [`CURRENT`].
pub(crate) fn open(engine: &dyn Engine, fresh: StoredIdentity) -> Result<(Format, StoredIdentity), FormatError> {
    open_or_label(engine, fresh, CURRENT)
}

fn open_or_label(
    engine: &dyn Engine,
    fresh: StoredIdentity,
    label: u64,
) -> Result<(Format, StoredIdentity), FormatError> {
    let format = engine.get(Table::Meta, layout::FORMAT)?;
    let identity = engine.get(Table::Meta, layout::IDENTITY)?;
    match (format, identity) {
        (Some(format), Some(identity)) => {
            Ok((Format(known(v1::decode_number(&format)?)?), v1::decode_identity(&identity)?))
        }
        (None, None) if is_empty(engine)? => {
            let mut batch = Batch::default();
            batch.put(Table::Meta, layout::FORMAT.to_vec(), v1::encode_number(label));
            batch.put(Table::Meta, layout::IDENTITY.to_vec(), v1::encode_identity(fresh));
            engine.commit(batch)?;
            engine.sync()?;
            Ok((Format(label), fresh))
        }
        _ => Err(FormatError::Unlabelled),
    }
}

/// Gives an empty or older engine the [`PREVIOUS`] format, and notes that the heads of an older one are yet to be upgraded. A node
/// calls it before it opens the store. `fresh` names the node if the engine is empty.
pub fn prepare_for_writes(engine: &dyn Engine, fresh: StoredIdentity) -> Result<(), FormatError> {
    let (Format(found), _) = open_or_label(engine, fresh, PREVIOUS)?;
    if found < PREVIOUS {
        let mut batch = Batch::default();
        batch.put(Table::Meta, layout::FORMAT.to_vec(), v1::encode_number(PREVIOUS));
        let upgrade = StoredUpgrade { next_head: Some(Vec::new()), corrected: None };
        batch.put(Table::Meta, layout::UPGRADE.to_vec(), v7::encode_upgrade(&upgrade));
        batch.remove(Table::Meta, layout::FORMAT_CAUSE.to_vec());
        engine.commit(batch)?;
        engine.sync()?;
        Format(PREVIOUS).announce();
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

//! The time of the last verified backup that was read from this node. It is a note in the store, so it outlives a restart.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::error::WriteError;
use plimsoll_store::projection::Projections;
use plimsoll_wire::record::v1::{decode_number, encode_number};

const NOTE: &str = "last-backup";

/// `None` if there was none, or the note cannot be read.
pub(crate) fn read(projections: &Projections) -> Option<UnixNanos> {
    decode_number(&projections.note(NOTE).ok()??).ok().map(UnixNanos::new)
}

pub(crate) async fn write(projections: &Projections, time: UnixNanos) -> Result<(), WriteError> {
    projections.set_notes(vec![(NOTE, encode_number(time.get()))]).await
}

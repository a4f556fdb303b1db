//! The time of the last verified backup that was read from this node. It is a note in the store, so it outlives a restart.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_server::http::app::App;
use plimsoll_server::metrics::text_format::{gauge, or_nan};
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::Projections;
use plimsoll_wire::record::v1::{decode_number, encode_number};

const NOTE: &str = "last-backup";

pub(crate) fn render_metrics(app: &App, text: &mut String) {
    let age = read(&app.projections).map(|time| app.clock.time().since(time).as_secs());
    let help = "Age of the last verified backup that was read from this node; NaN if there was none.";
    gauge(text, "plimsoll_backup_age_seconds", help).value(or_nan(age));
}

/// `None` if there was none, or the note cannot be read.
fn read(projections: &Projections) -> Option<UnixNanos> {
    decode_number(&projections.note(NOTE).ok()??).ok().map(UnixNanos::new)
}

pub(crate) async fn write(projections: &Projections, time: UnixNanos) -> Result<(), WriteError> {
    projections.set_notes(vec![(NOTE, encode_number(time.get()))]).await
}

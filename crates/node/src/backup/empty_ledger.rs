//! Notes in the store whether the ledger of this data directory is empty.
//!
//! A node that runs only projections does not open its ledger, and refuses a backup that would leave data out. But many such nodes have
//! a ledger that was never used, for example from the first start of the Debian package.
//!
//! The note exists only while the ledger is closed. So no crash can leave it beside a ledger that has events.

use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::app::App;
use plimsoll_storage::projection::Projections;

const NOTE: &str = "ledger-is-empty";

pub(super) fn is_noted(projections: &Projections) -> bool {
    matches!(projections.note(NOTE), Ok(Some(_)))
}

/// Call this before the ledger starts.
pub(crate) async fn remove_note(projections: &Projections) {
    if is_noted(projections)
        && let Err(error) = projections.change_notes(vec![(NOTE, None)]).await
    {
        tracing::warn!(%error, "cannot note that the ledger is open: a later backup with `--only projections` may take it for empty");
    }
}

/// Call this after the ledger has stopped.
pub(crate) async fn note_if_empty(app: &App) {
    let Some(consensus) = consensus_of(app) else { return };
    let has_no_events = consensus.ledger().applied().is_ok_and(|applied| applied.events == 0);
    // After a crash, the log may have events that are not applied again yet.
    if has_no_events
        && !consensus.reads_may_go_back()
        && let Err(error) = app.projections.set_notes(vec![(NOTE, vec![1])]).await
    {
        tracing::debug!(%error, "cannot note that the ledger is empty");
    }
}

//! Notes in the store whether the ledger of this data directory is empty.
//!
//! A node that runs only projections does not open its ledger, and refuses a backup that would leave data out. But many such nodes have
//! a ledger that was never used, for example from the first start of the Debian package.

use plimsoll_node_kernel::http::app::App;
use plimsoll_node_kernel::http::error::STORE_RETRY;
use tokio::time::sleep;

const NOTE: &str = "ledger-is-empty";

pub(super) fn is_noted(app: &App) -> bool {
    matches!(app.projections.note(NOTE), Ok(Some(_)))
}

/// Writes the note if the ledger is empty, and removes it at the first event.
pub(crate) async fn keep_note(app: App) {
    let Some(consensus) = &app.ledger else { return };
    let mut progress = consensus.watch_progress();
    loop {
        let is_empty = consensus.ledger().applied().is_ok_and(|applied| applied.events == 0);
        let note = is_empty.then(|| vec![1]);
        if is_empty != is_noted(&app) && app.projections.change_notes(vec![(NOTE, note)]).await.is_err() {
            sleep(STORE_RETRY).await;
        } else if !is_empty || progress.changed().await.is_err() {
            return;
        }
    }
}

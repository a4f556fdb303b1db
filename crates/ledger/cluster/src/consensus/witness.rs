//! Stores how much of the committed log this node has seen at each voter. `rollback` draws the conclusions.

use std::time::Duration;

use tokio::time::sleep;

use super::peer_status;
use super::shared::Shared;

/// How long after applying an entry a witness asks the voters how far they are.
const WITNESS_DELAY: Duration = Duration::from_millis(500);

/// Stores how far the other voters are, each time the log has grown.
pub(super) async fn run(shared: &Shared) {
    let mut progress = shared.progress.subscribe();
    while progress.changed().await.is_ok() {
        sleep(WITNESS_DELAY).await;
        progress.mark_unchanged();
        let Some(seat) = shared.seat.get() else { continue };
        for peer in peer_status::poll(shared, seat.other_voters(), shared.timing().election).await {
            let Some(voter) = peer.seat.filter(|voter| voter.ledger == seat.id.ledger) else { continue };
            // Applied entries are committed and synced, so neither a new leader nor a power cut removes them from its log.
            let up_to = peer.applied.min(peer.last.map_or(0, |last| last.index));
            if let Err(error) = shared.disk.write(move |writer| writer.note_witnessed(voter.seat, up_to)).await {
                tracing::debug!(%error, "cannot store how far a voter of the ledger is");
            }
        }
    }
}

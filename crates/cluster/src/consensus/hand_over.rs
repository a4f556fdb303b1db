//! A leader that stops hands its lead to another voter (Ongaro's thesis, section 3.10), so that writes do not wait for an election.

use plimsoll_wire::peer::HANDS_OVER;
use tokio::time::timeout;

use super::peer_status;
use super::shared::Shared;

/// Returns once another node leads, or after two election timeouts. From then on this node does not lead, unless no other can.
pub(super) async fn run(shared: &Shared) {
    let Some(seat) = shared.seat.get().filter(|seat| !seat.other_voters().is_empty()) else { return };
    // An older voter refuses all candidates for a while after it has heard from the leader.
    if shared.peers.common_version() < HANDS_OVER {
        return;
    }
    if !seat.is_leader() {
        return shared.decline_lead();
    }
    let election = shared.timing().election;
    let fit = peer_status::fit_to_lead(shared, seat.id.ledger, seat.other_voters(), election / 2).await;
    let replicated = seat.replicated();
    let candidates = seat.voters().all().into_iter().filter(|(_, node)| fit.contains(node));
    let Some((successor, node)) = candidates.max_by_key(|(voter, _)| replicated.get(voter)) else { return };
    shared.decline_lead();
    let handing_over = async {
        drop(seat.raft.trigger().transfer_leader(successor.number()).await);
        seat.wait_for_successor_of(shared.node).await;
    };
    if timeout(election * 2, handing_over).await.is_ok() {
        tracing::info!(successor = %node, "handed over the lead of the ledger");
    } else {
        tracing::warn!(successor = %node, "cannot hand over the lead of the ledger: the others elect a leader");
    }
}

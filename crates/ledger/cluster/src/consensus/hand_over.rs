//! A leader that stops, or has damaged data, hands its lead to another voter (Ongaro's thesis, section 3.10), so that writes do not wait
//! for an election.

use std::sync::atomic::Ordering;

use plimsoll_domain::id::{NodeId, SeatId};
use tokio::time::{sleep, timeout};

use super::peer_status;
use super::seat::Seat;
use super::shared::Shared;

/// Returns once another node leads, or after two election timeouts. From then on this node does not lead, unless no other can.
pub(super) async fn run(shared: &Shared) {
    let Some(seat) = shared.seat.get().filter(|seat| !seat.other_voters().is_empty()) else { return };
    if !seat.is_leader() {
        return shared.decline_lead();
    }
    let Some(successor) = successor(shared, &seat).await else { return };
    shared.decline_lead();
    transfer(shared, &seat, successor).await;
}

/// Hands over whenever this node leads with damaged data. Without a fit successor it goes on, because most commands still work.
pub(super) async fn after_damage(shared: &Shared) {
    loop {
        shared.is_yielding.store(false, Ordering::Relaxed);
        shared.contact.leading_others().await;
        shared.clock.ticker().tick(shared.timing().election).await;
        let is_damaged = shared.ledger().is_on_damaged_disk();
        let Some(seat) = shared.seat.get().filter(|seat| is_damaged && seat.is_leader()) else { continue };
        let successor = successor(shared, &seat).await;
        shared.lacks_successor.store(successor.is_none(), Ordering::Relaxed);
        let Some(successor) = successor else { continue };
        // A transfer cannot be taken back. If it fails, this node has to stay out of the way until the others have held an election.
        shared.is_yielding.store(true, Ordering::Relaxed);
        transfer(shared, &seat, successor).await;
        while seat.is_leader() {
            sleep(shared.timing().heartbeat).await;
        }
    }
}

/// Of the voters that are fit to lead, the one with the most of the log.
async fn successor(shared: &Shared, seat: &Seat) -> Option<(SeatId, NodeId)> {
    let fit = peer_status::fit_to_lead(shared, seat.id.ledger, seat.other_voters(), shared.timing().election / 2).await;
    let replicated = seat.replicated();
    let candidates = seat.voters().all().into_iter().filter(|(_, node)| fit.contains(node));
    candidates.max_by_key(|(voter, _)| replicated.get(voter))
}

async fn transfer(shared: &Shared, seat: &Seat, (successor, node): (SeatId, NodeId)) {
    let handing_over = async {
        drop(seat.raft.trigger().transfer_leader(successor.number()).await);
        seat.wait_for_successor_of(shared.node).await;
    };
    if timeout(shared.timing().election * 2, handing_over).await.is_ok() {
        tracing::info!(successor = %node, "handed over the lead of the ledger");
    } else {
        tracing::warn!(successor = %node, "cannot hand over the lead of the ledger: the others elect a leader");
    }
}

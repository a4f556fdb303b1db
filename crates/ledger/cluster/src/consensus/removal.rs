//! Checks before a member leaves or is forgotten: the ledger must not lose a quorum by it. `voters` makes the change itself.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_cluster::ledger::QuorumRisk;
use plimsoll_domain::id::NodeId;
use tokio::time::{Instant, sleep, timeout};

use super::handle::Consensus;
use super::peers::Peers;
use super::status::LedgerState;
use super::{peer_status, voters};

/// How long a leaving voter waits for a successor that is just starting or joining.
const SUCCESSOR_PATIENCE: Duration = Duration::from_secs(5);

/// Checks that this node can leave.
pub(crate) async fn check_leave(ledger: &Consensus) -> Result<(), QuorumRisk> {
    let shared = &ledger.shared;
    let deadline = Instant::now() + SUCCESSOR_PATIENCE;
    while let Some(seat) = shared.seat.get().filter(|seat| seat.is_needed()) {
        let risk = if seat.has_failed() {
            return Err(QuorumRisk::Closed);
        } else if shared.state() == LedgerState::NoMajority {
            QuorumRisk::NoQuorum
        } else if !voters::could_do_without(shared, &seat).await {
            QuorumRisk::NoSuccessor
        } else {
            break;
        };
        if Instant::now() >= deadline {
            return Err(risk);
        }
        sleep(shared.timing().heartbeat).await;
    }
    Ok(())
}

/// Checks that a member which is down can be forgotten. A forgotten voter never comes back, so the others must have a quorum without it.
///
/// `has_seat` says whether the member is known to have a seat. Then there is a ledger, even if no member that answers knows of it.
pub(crate) async fn check_forget(
    peers: &dyn Peers,
    ledger: Option<&Consensus>,
    node: NodeId,
    has_seat: bool,
) -> Result<(), QuorumRisk> {
    let own = ledger.and_then(|ledger| Some((ledger, ledger.shared.seat.get()?)));
    if let Some((ledger, seat)) = own.as_ref().filter(|(_, seat)| seat.takes_part() && seat.is_admitted()) {
        let is_voter = seat.other_voters().contains(&node);
        if !is_voter || ledger.catch_up_with_latest().await.is_ok() {
            return Ok(());
        }
    }
    // This node may be the only one without a leader, or have no part in the ledger.
    let ask = |(member, _)| timeout(peers.timing().quorum, peer_status::ask(peers, member));
    let statuses = Vec::from_iter(join_all(peers.members().into_iter().map(ask)).await.into_iter().flatten().flatten());
    if statuses.iter().any(|peer| peer.leader == Some(peer.node) && peer.node != node) {
        Ok(())
    } else if own.is_some() || statuses.iter().any(|peer| peer.seat.is_some()) {
        Err(QuorumRisk::NoQuorum)
    } else if has_seat {
        Err(QuorumRisk::NoLedgerMember)
    } else {
        Ok(())
    }
}

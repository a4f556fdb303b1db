//! Checks before a member leaves or is forgotten: the ledger must not lose a quorum by it. `voters` makes the change itself.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use thiserror::Error;
use tokio::time::{Instant, sleep, timeout};

use super::handle::Consensus;
use super::peers::Peers;
use super::status::LedgerState;
use super::{peer_status, voters};

/// How long a leaving voter waits for a successor that is just starting or joining.
const SUCCESSOR_PATIENCE: Duration = Duration::from_secs(5);

/// Why a member must stay for now. Nothing has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum QuorumRisk {
    #[error(
        "the ledger has no quorum, and may need the member that would be removed to get it back. Start the voters that are down. If they are lost for \
         good, run `plimsoll cluster ledger recover` first"
    )]
    NoQuorum,
    #[error(
        "this node votes in the ledger, and too few of the other members could take over. Start the members that are down, or forget \
         them. A member with --only projections cannot vote"
    )]
    NoSuccessor,
    #[error(
        "the ledger is closed on this node, so it cannot hand over its vote. Restart it first, or stop it and forget it"
    )]
    Closed,
    #[error(
        "the member may vote in the ledger, and no member that has the ledger answers. Start them, without --only projections. If \
         all are lost for good, start a new node with an empty data directory, and forget them there"
    )]
    NoLedgerMember,
}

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

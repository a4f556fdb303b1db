//! Polls the other members for their view of the ledger.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::ledger::FOLD_VERSION;
use plimsoll_wire::peer::ledger::{Answer, Question};
use plimsoll_wire::record::ledger::{FormerLedger, LogPlace, StoredSeat};
use tokio::time::timeout;

use super::shared::Shared;
use super::timing::RPC_TIMEOUT;

/// A member's answer to [`Question::Standing`].
pub(super) struct PeerStatus {
    pub(super) node: NodeId,
    /// `None` if the member has no seat, or is leaving.
    pub(super) seat: Option<StoredSeat>,
    /// The leader, if the member has heard from it recently.
    pub(super) leader: Option<NodeId>,
    /// The ledgers from which its ledger was recovered, oldest first.
    pub(super) former: Vec<FormerLedger>,
    /// The last entry of its log.
    pub(super) last: Option<LogPlace>,
    pub(super) events: u64,
    /// Its applied index and the digest of its state there. `None` if it folds events by another version of the rules.
    pub(super) state: Option<(u64, u128)>,
}

impl PeerStatus {
    pub(super) fn is_in(&self, ledger: LedgerId) -> bool {
        self.seat.is_some_and(|seat| seat.ledger == ledger)
    }
}

/// Orders logs by how up to date they are, as an election does. It includes the leader because openraft allows several in one term.
pub(super) fn log_rank(last: Option<LogPlace>) -> Option<(u64, SeatId, u64)> {
    last.map(|last| (last.term, last.leader, last.index))
}

/// Returns the status of each node that answers in time.
pub(super) async fn poll(shared: &Shared, nodes: impl IntoIterator<Item = NodeId>, limit: Duration) -> Vec<PeerStatus> {
    let ask = |node| async move {
        let answer = timeout(limit, shared.peers.ask(node, Question::Standing)).await.ok()?.ok()?;
        let Answer::Standing { seat, leader, former, last, applied, events, digest, fold_version } = answer else {
            return None;
        };
        let state = (fold_version == FOLD_VERSION).then_some((applied, digest));
        Some(PeerStatus { node, seat, leader, former, last, events, state })
    };
    join_all(nodes.into_iter().map(ask)).await.into_iter().flatten().collect()
}

pub(super) async fn poll_all(shared: &Shared) -> Vec<PeerStatus> {
    poll(shared, shared.other_members(), RPC_TIMEOUT).await
}

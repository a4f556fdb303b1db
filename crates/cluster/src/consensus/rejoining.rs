//! Decides whether a node that has started has its part in the ledger back, so that a rollout may go on to the next node.
//!
//! The node waits only for what it could have. If no member that it reaches has a leader, as in a region that is cut off, there is
//! nothing to rejoin, and the node has to serve projections all the same.

use std::time::Duration;

use super::peer_status::{self, PeerStatus};
use super::read_index;
use super::seat::VOTERS;
use super::shared::Shared;
use super::status::LedgerState;

/// How long a member may take to answer. A probe waits meanwhile.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// For this long after the start, a missing leader may be an election: this node may have been the leader.
const ELECTION_GRACE: Duration = Duration::from_secs(20);

/// What this node still lacks, if anything.
pub(super) async fn obstacle(shared: &Shared) -> Option<String> {
    let peers = peer_status::poll(shared, shared.other_members(), POLL_TIMEOUT).await;
    let state = shared.state();
    let is_waiting = match state {
        LedgerState::Ready => return obstacle_with_leader(shared, &peers).await,
        LedgerState::UpgradeNeeded | LedgerState::Failed | LedgerState::Diverged => true,
        LedgerState::None => peers.iter().any(|peer| peer.seat.is_some()),
        LedgerState::Forming | LedgerState::NoMajority => {
            peers.iter().any(|peer| peer.leader.is_some()) || shared.clock.uptime() < ELECTION_GRACE
        }
    };
    is_waiting.then(|| format!("at this node the ledger is {state}"))
}

async fn obstacle_with_leader(shared: &Shared, peers: &[PeerStatus]) -> Option<String> {
    let (Ok(()), Some(seat)) = (read_index::catch_up(shared).await, shared.seat.get()) else {
        return Some("this node has not caught up with the leader of the ledger".to_owned());
    };
    let seated = 1 + peers.iter().filter(|peer| peer.is_in(seat.id.ledger)).count();
    let has_all_voters = seat.voters().all().len() == VOTERS && seat.has_several_committed_voters();
    (seated >= VOTERS && !has_all_voters).then(|| "the ledger does not have three voters again yet".to_owned())
}

//! Decides whether a node that has started has its part in the ledger back, so that a rollout may go on to the next node.
//!
//! A pod serves nothing while it waits, so it waits only briefly for what is out of its hands. If no member that it reaches has a leader, as
//! in a region that is cut off, there is nothing to rejoin. And trouble at another member must not keep a sound node from serving.

use std::time::Duration;

use super::peer_status::{self, PeerStatus};
use super::read_index;
use super::seat::{Seat, VOTERS};
use super::shared::Shared;
use super::status::LedgerState;

/// How long a member may take to answer. A probe waits meanwhile.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// For this long after the start, a missing leader may be an election, and a voter that is down may only be restarting.
const GRACE: Duration = Duration::from_secs(20);

/// What this node still lacks, if anything.
pub(super) async fn obstacle(shared: &Shared) -> Option<String> {
    let state = shared.state();
    let members = shared.other_members();
    let obstacle = format!("at this node the ledger is {state}");
    if matches!(state, LedgerState::UpgradeNeeded | LedgerState::Failed | LedgerState::Diverged) {
        return Some(obstacle);
    }
    let peers = peer_status::poll(shared, members.iter().copied(), POLL_TIMEOUT).await;
    let is_early = shared.clock.uptime() < GRACE;
    let is_waiting = match shared.seat.get() {
        Some(seat) if state == LedgerState::Ready => return obstacle_with_leader(shared, &seat, &peers).await,
        Some(_) => peers.iter().any(|peer| peer.leader.is_some()) || is_early,
        None => peers.iter().any(|peer| peer.seat.is_some()) || (is_early && peers.len() < members.len()),
    };
    is_waiting.then_some(obstacle)
}

async fn obstacle_with_leader(shared: &Shared, seat: &Seat, peers: &[PeerStatus]) -> Option<String> {
    if read_index::catch_up(shared).await.is_err() {
        return Some("this node has not caught up with the leader of the ledger".to_owned());
    }
    let voters = seat.voters().all();
    if voters.iter().any(|(voter, node)| *node == shared.node && *voter != seat.id.seat) {
        return Some("this node has lost its copy of the ledger, and its former vote is not replaced yet".to_owned());
    }
    if shared.clock.uptime() >= GRACE {
        return None;
    }
    let seated = 1 + peers.iter().filter(|peer| peer.is_in(seat.id.ledger)).count();
    let lacks_voters = seated >= VOTERS && !(voters.len() == VOTERS && seat.has_several_committed_voters());
    if lacks_voters {
        return Some("the ledger does not have three voters again yet".to_owned());
    }
    let takes_part =
        |voter| peers.iter().any(|peer| peer.leader.is_some() && peer.seat.is_some_and(|own| own.seat == voter));
    let (_, absent) = voters.into_iter().find(|(voter, _)| *voter != seat.id.seat && !takes_part(*voter))?;
    Some(format!(
        "the voter {absent} is down or has no leader: this node waits for it until 20 seconds after its start"
    ))
}

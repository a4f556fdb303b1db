//! Linearizable reads by read index (Ongaro's thesis, section 6.4), and a bound on the staleness of local reads.
//!
//! Each node periodically requests a read index, and records the time of the request once it has applied that index. All writes that were
//! acknowledged before that time are then here, regardless of clock skew, network delays or a deposed leader.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_wire::peer::{Answer, Question};
use tokio::time::{Instant, sleep, timeout_at};

use super::error::SubmitError;
use super::seat::Seat;
use super::shared::Shared;

const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Each refresh costs the leader a round of heartbeats, so a cluster with more members than this refreshes half as often.
const LARGE_CLUSTER: usize = 20;

/// Refreshes the staleness bound, which simply grows while that fails.
pub(super) async fn run(shared: Arc<Shared>) {
    loop {
        shared.seat.taken().await;
        let _ = catch_up(&shared).await;
        let is_large = shared.peers.members().len() > LARGE_CLUSTER;
        sleep(if is_large { REFRESH_INTERVAL * 2 } else { REFRESH_INTERVAL }).await;
    }
}

/// Gets a read index from the leader, and waits until this node has applied it.
pub(super) async fn catch_up(shared: &Shared) -> Result<(), SubmitError> {
    let started = Instant::now();
    let started_by_clocks = shared.clock.now();
    let deadline = started + shared.timing().quorum;
    loop {
        let seat = shared.available_seat()?;
        if let Some(index) = request(shared, &seat, deadline).await
            && shared.wait_until_applied(index, deadline).await
        {
            shared.freshness.advance_to(started, started_by_clocks);
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(SubmitError::NoMajority);
        }
        sleep(shared.timing().heartbeat / 2).await;
    }
}

async fn request(shared: &Shared, seat: &Seat, deadline: Instant) -> Option<u64> {
    let leader = seat.leader()?;
    if leader == shared.node {
        return on_leader(shared, seat, deadline).await;
    }
    match timeout_at(deadline, shared.peers.ask(leader, Question::ReadFrom(seat.id.ledger))).await {
        Ok(Ok(Answer::Index(index))) => Some(index),
        _ => None,
    }
}

/// The read index, if this node is the leader and should remain so.
pub(super) async fn on_leader(shared: &Shared, seat: &Seat, deadline: Instant) -> Option<u64> {
    if planted::has(Bug::ReadUnconfirmed) {
        return Some(0);
    }
    // Confirming leadership sends heartbeats, which would keep the followers from electing a successor.
    if shared.should_step_down(seat) { None } else { seat.read_index(deadline).await }
}

//! Check-quorum: whether the leader still has a quorum, and can commit with it.
//!
//! A leader goes by the acknowledgements of its heartbeats. But heartbeats wait behind entries, for disks that may take seconds. So while
//! entries or acknowledgements are late, it also asks the voters for their status, which needs no disk. And its entries must commit at all.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use tokio::time::{Instant, sleep, timeout};

use super::hand_over;
use super::peer_status::{self, PeerStatus};
use super::seat::Seat;
use super::shared::Shared;
use super::timing::{RPC_TIMEOUT, STALL_MAX};

/// How often the leader sends large packets to each voter and back.
const ECHO_INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn run(shared: Arc<Shared>) {
    tokio::join!(watch_entries(&shared), echo(&shared), hand_over::after_damage(&shared));
}

async fn watch_entries(shared: &Shared) {
    // The applied index, and since when later entries have been in flight.
    let mut waiting: Option<(u64, Instant)> = None;
    let mut was_stalled = false;
    // A run that has panicked may have left its mark.
    shared.contact.await_commit(None);
    loop {
        if waiting.is_none() {
            shared.contact.leading_others().await;
        }
        sleep(shared.timing().heartbeat).await;
        let applied = shared.progress.borrow().index;
        let seat = shared.seat.get().filter(|seat| seat.is_leader() && !seat.leads_alone());
        let is_in_flight = seat.as_ref().is_some_and(|seat| seat.metrics().last_log_index > Some(applied));
        let unchanged = waiting.filter(|(before, _)| *before == applied);
        waiting = is_in_flight.then(|| unchanged.unwrap_or_else(|| (applied, Instant::now())));
        shared.contact.await_commit(waiting.map(|(_, since)| since));
        let is_stalled = shared.contact.is_stalled();
        if !std::mem::replace(&mut was_stalled, is_stalled) && is_stalled {
            tracing::warn!("no entry of the ledger has committed for {} s: the leader steps down", STALL_MAX.as_secs());
        }
        let is_slow = |seat: &Arc<Seat>| {
            (is_in_flight && unchanged.is_some()) || seat.quorum_silence() > Some(shared.timing().election)
        };
        if let Some(seat) = seat.filter(is_slow)
            && !is_stalled
            && !planted::has(Bug::SlowVoterLost)
        {
            poll_voters(shared, &seat).await;
        }
    }
}

/// Records a contact if a quorum answers, and follows no other leader.
async fn poll_voters(shared: &Shared, seat: &Seat) {
    let statuses = peer_status::poll(shared, seat.other_voters(), shared.timing().election / 2).await;
    let may_follow =
        |peer: &PeerStatus| peer.is_in(seat.id.ledger) && peer.leader.is_none_or(|leader| leader == shared.node);
    if seat.has_quorum_with(&statuses.iter().filter(|peer| may_follow(peer)).map(|peer| peer.node).collect()) {
        shared.contact.record_poll();
    }
}

/// A link that drops large packets passes heartbeats, but neither entries nor the commands of followers. Without an echo, a leader that gets
/// no command would never notice. The echo stalls such a connection for the heartbeats too, and the followers elect another leader.
async fn echo(shared: &Shared) {
    loop {
        sleep(ECHO_INTERVAL).await;
        let voters = shared.seat.get().filter(|seat| seat.is_leader()).map(|seat| seat.other_voters());
        let echo = |node: NodeId| timeout(RPC_TIMEOUT, shared.peers.echo(node));
        join_all(voters.into_iter().flatten().map(echo)).await;
    }
}

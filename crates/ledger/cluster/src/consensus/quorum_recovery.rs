//! Recovery from the permanent loss of a quorum, at an operator's request.
//!
//! The survivor with the most up-to-date log starts a new ledger from its replica. The others notice that and join it: see `bootstrap`.

use std::sync::Arc;

use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_ledger_wire::peer::{Answer, Question};
use plimsoll_ledger_wire::record::StoredSeat;

use super::bootstrap::start_raft;
use super::error::{RecoverError, StartError};
use super::peer_status::{self, log_rank};
use super::shared::Shared;
use super::snapshot_transfer::Transfer;
use super::status::LedgerState;

pub(super) async fn recover(shared: &Arc<Shared>) -> Result<LedgerId, RecoverError> {
    let seat = shared.seat.get().ok_or(RecoverError::None)?.id;
    if !shared.may_lead() {
        return Err(RecoverError::Unfit);
    }
    let mut survivors = peer_status::poll_all(shared).await;
    survivors.retain(|peer| peer.is_in(seat.ledger));
    let has_leader = survivors.iter().any(|survivor| survivor.leader.is_some());
    if has_leader || !matches!(shared.state(), LedgerState::NoMajority | LedgerState::Forming) {
        return Err(RecoverError::HasMajority);
    }
    let own = log_rank(shared.ledger().log_ends().map_err(StartError::from)?.last);
    if let Some(ahead) = survivors.iter().find(|survivor| log_rank(survivor.last) > own) {
        return Err(RecoverError::Elsewhere(ahead.node));
    }
    // A survivor that was receiving a snapshot may have events beyond the end of its log.
    let events = shared.ledger().applied().map_err(StartError::from)?.events;
    for survivor in survivors.iter().filter(|survivor| survivor.events > events) {
        if !import_events(shared, survivor.node, seat).await {
            return Err(RecoverError::Unanswered(survivor.node));
        }
    }
    // In a task, because it has to finish even if the caller is cancelled.
    let started = tokio::spawn(start_successor(Arc::clone(shared), seat)).await;
    started.map_err(|error| StartError::Refused(error.to_string()))?
}

/// Fetches the events of another survivor. Returns whether all of them arrived.
async fn import_events(shared: &Shared, source: NodeId, seat: StoredSeat) -> bool {
    let Ok(Answer::Tenants(tenants)) = shared.peers.ask(source, Question::Tenants(seat.ledger)).await else {
        return false;
    };
    let fetched = Transfer { shared, source, seat }.fetch_all(&tenants).await;
    fetched.inspect_err(|error| tracing::error!(%error, "cannot import the events of another member")).unwrap_or(false)
}

async fn start_successor(shared: Arc<Shared>, former: StoredSeat) -> Result<LedgerId, RecoverError> {
    // If the seat has changed, another recovery was faster.
    let _changing = shared.seat.lock_if(former).await.ok_or(RecoverError::HasMajority)?;
    shared.seat.vacate().await;
    let ledger = LedgerId::new(shared.random.draw());
    let seat = SeatId::new(shared.random.draw());
    let node = shared.node;
    let writing = shared.disk.write_durably(move |writer| {
        writer.begin_again(ledger, seat, node)?;
        Ok(writer.applied().clone())
    });
    let applied = writing.await.map_err(StartError::from)?;
    shared.progress.send_modify(|progress| progress.reset_to(&applied));
    start_raft(&shared, StoredSeat { ledger, seat }).await?;
    tracing::warn!(%ledger, former = %former.ledger, "the ledger was recovered: it continues with a new id");
    Ok(ledger)
}

//! The server side of Raft's own RPCs. `raft_network` is the client side.

use std::sync::Arc;

use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest, VoteRequest};
use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::peer::{Answer, Reached};
use plimsoll_ledger_wire::record::{Ballot, LogEntry, LogPlace};

use super::error::AnswerError;
use super::seat::Seat;
use super::shared::Shared;
use super::translate::{ballot_of, entry, log_id, place_of, vote};
use super::{rollback, snapshot_transfer};

/// The RPC permits that an `AppendEntries` with entries takes. A heartbeat takes one.
const PERMITS_FOR_ENTRIES: u32 = 128;

pub(super) struct Append {
    pub(super) ballot: Ballot,
    pub(super) previous: Option<LogPlace>,
    pub(super) entries: Vec<LogEntry>,
    pub(super) committed: Option<LogPlace>,
}

pub(super) async fn request_vote(
    shared: &Shared,
    seat: &Seat,
    ballot: Ballot,
    last: Option<LogPlace>,
) -> Result<Answer, AnswerError> {
    if last.map_or(0, |last| last.index) < rollback::witnessed(shared, ballot.candidate) {
        return Ok(Answer::No);
    }
    let permit = shared.contact.begin_rpc(1);
    // openraft refuses candidates during its lease, unless the leader has handed over. That lease is far longer than an election timeout,
    // so each request counts as a handover. The candidate's pre-vote has protected a living leader already.
    let followed = seat.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(AnswerError::ended)?;
    let request =
        VoteRequest { vote: vote(ballot), last_log_id: last.map(log_id), leadership_transfer_from: Some(followed) };
    let response = seat.raft.vote(request).await.map_err(AnswerError::ended)?;
    drop(permit);
    if response.vote_granted {
        shared.contact.reset_election_timer();
    }
    let last = response.last_log_id.as_ref().map(place_of);
    Ok(Answer::Vote { ballot: ballot_of(&response.vote), is_granted: response.vote_granted, last })
}

/// Whether the leader with this ballot was elected without entries that this node has applied. Following it would hide their loss.
fn lacks_committed_entries(shared: &Shared, leader: Ballot, places: &[LogPlace]) -> Result<bool, LedgerError> {
    if planted::has(Bug::RollbackUnnoticed) || !rollback::contradicts_applied(shared, places)? {
        return Ok(false);
    }
    // A deposed leader may well have entries that never committed. Raft refuses it by its ballot.
    let is_deposed = shared.ledger().ballot()?.is_some_and(|own| vote(own) > vote(leader));
    if !is_deposed && !shared.divergence.swap_contradicted(true) {
        tracing::error!(
            "the leader of the ledger lacks committed writes that this node has, because a voter was started on an older copy of its \
             disk: this node keeps them, and no longer serves the ledger"
        );
    }
    Ok(!is_deposed)
}

pub(super) async fn append_entries(shared: &Shared, seat: Arc<Seat>, append: Append) -> Result<Answer, AnswerError> {
    let Append { ballot, previous, entries, committed } = append;
    let places = Vec::from_iter(previous.into_iter().chain(entries.iter().map(|entry| entry.place)));
    if lacks_committed_entries(shared, ballot, &places)? {
        return Ok(Answer::No);
    }
    let request = AppendEntriesRequest {
        vote: vote(ballot),
        prev_log_id: previous.map(log_id),
        entries: entries.into_iter().map(entry).collect(),
        leader_commit: committed.map(log_id),
    };
    let permits = if request.entries.is_empty() { 1 } else { PERMITS_FOR_ENTRIES };
    let Some(permit) = shared.contact.begin_rpc(permits) else { return Ok(Answer::No) };
    let last = places.last().copied().map(log_id);
    let reaches_applied = last.map_or(0, |last| last.index) >= shared.progress.borrow().index;
    // A task holds the permit, because openraft keeps the request even if the leader cancels it.
    let appending = tokio::spawn(async move {
        let _permit = permit;
        seat.raft.append_entries(request).await
    });
    let answer = match appending.await.map_err(AnswerError::ended)?.map_err(AnswerError::ended)? {
        Err(AppendError::HigherVote(vote)) => return Ok(Answer::Outvoted(ballot_of(&vote))),
        Err(AppendError::Conflict { .. }) => Answer::Conflict,
        Ok(stored) if stored == last => Answer::Appended(None),
        Ok(stored) => Answer::Appended(Some(stored.as_ref().map(place_of))),
    };
    if reaches_applied && answer == Answer::Appended(None) {
        shared.divergence.swap_contradicted(false);
    }
    shared.contact.reset_election_timer();
    Ok(answer)
}

pub(super) async fn install_snapshot(
    shared: &Shared,
    seat: &Seat,
    leader: NodeId,
    ballot: Ballot,
    reached: Reached,
) -> Result<Answer, AnswerError> {
    if lacks_committed_entries(shared, ballot, &[reached.place])? {
        return Ok(Answer::No);
    }
    snapshot_transfer::install(shared, seat, leader, ballot, reached).await
}

/// Starts an election once this seat has the leader's log up to `last`.
pub(super) async fn take_over(seat: &Seat, leader: Ballot, last: Option<LogPlace>) -> Result<Answer, AnswerError> {
    let request = TransferLeaderRequest::new(vote(leader), seat.id.seat.number(), last.map(log_id));
    let taken_over = seat.raft.handle_transfer_leader(request).await.map_err(AnswerError::ended)?;
    Ok(if taken_over.is_ok() { Answer::Yes } else { Answer::No })
}

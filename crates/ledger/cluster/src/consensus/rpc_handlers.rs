//! Handles the ledger RPCs of other nodes. `raft_handlers` has Raft's own.

use std::sync::Arc;

use futures_util::future::join_all;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_ledger_domain::{Command, FOLD_VERSION, Sequence};
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::peer::{Answer, Decided, Question};
use plimsoll_ledger_wire::record::{StoredApplied, StoredSeat};
use tokio::time::Instant;

use super::error::AnswerError;
use super::raft_handlers::{self, Append};
use super::seat::Seat;
use super::shared::Shared;
use super::{admitting, bootstrap, read_index};

/// The limits of a page, in events and in approximate bytes. Even with a long text added, it is far smaller than a frame.
const PAGE_MAX: (usize, usize) = (1_000, 256 << 10);

/// The most digests of long texts in one answer.
const TEXTS_MAX: usize = 1_000;

pub(super) async fn answer(shared: &Shared, asker: NodeId, question: Question) -> Result<Answer, AnswerError> {
    let seat = shared.seat.get();
    let replica = shared.ledger();
    Ok(match (question, seat.as_ref()) {
        // The leader would take a status without a seat for a lost disk, and remove this voter.
        (Question::Standing, None) if shared.seat.is_closed() => Answer::No,
        // The seat must not count towards a quorum, in a pre-vote or otherwise.
        (Question::Standing, Some(seat)) if !seat.takes_part() => Answer::No,
        (Question::Standing, _) => status(shared, seat.as_deref())?,
        (Question::Accept(ledger), _) if bootstrap::try_promise(shared, ledger) => Answer::Yes,
        (Question::Join { ledger, seat: joining }, Some(seat)) if ledger == seat.id.ledger => {
            admitting::admit(shared, seat, asker, joining).await
        }
        (Question::Vote { to, ballot, last }, Some(seat)) if is_for(to, seat) => {
            raft_handlers::request_vote(shared, seat, ballot, last).await?
        }
        (Question::Append { to, ballot, previous, entries, committed }, Some(seat)) if is_for(to, seat) => {
            let request = Append { ballot, previous, entries, committed };
            raft_handlers::append_entries(shared, Arc::clone(seat), request).await?
        }
        (Question::CatchUp { to, ballot, reached }, Some(seat)) if is_for(to, seat) => {
            raft_handlers::install_snapshot(shared, seat, asker, ballot, reached).await?
        }
        (Question::MayLead(ledger), Some(seat)) if ledger == seat.id.ledger && shared.is_fit_successor(seat) => {
            Answer::Yes
        }
        (Question::HandOver { to, ballot, last }, Some(seat)) if is_for(to, seat) && shared.is_fit_successor(seat) => {
            raft_handlers::take_over(seat, ballot, last).await?
        }
        (Question::RolledBack(to), Some(seat)) if to == seat.id => {
            seat.mark_rolled_back();
            Answer::Yes
        }
        (Question::Events { ledger, tenant, after }, Some(seat)) if ledger == seat.id.ledger => {
            page(replica, &tenant, after)?
        }
        (Question::Texts { ledger, tenant, after }, Some(seat)) if ledger == seat.id.ledger => {
            Answer::Texts(replica.texts(&tenant, after.as_ref(), TEXTS_MAX)?)
        }
        (Question::Text { ledger, tenant, text }, Some(seat)) if ledger == seat.id.ledger => {
            Answer::Events { texts: replica.text_parts(&tenant, &text)?, events: Vec::new() }
        }
        (Question::Tenants(ledger), Some(seat)) if ledger == seat.id.ledger => Answer::Tenants(
            replica.stream_heads()?.into_iter().map(|(tenant, stream_head)| (tenant, stream_head.last)).collect(),
        ),
        (Question::Commands { ledger, commands }, Some(seat)) if ledger == seat.id.ledger && seat.is_leader() => {
            Answer::Decided(decide_forwarded(shared, asker, commands).await)
        }
        (Question::ReadFrom(ledger), Some(seat)) if ledger == seat.id.ledger && seat.is_leader() => {
            let deadline = Instant::now() + shared.timing().quorum;
            read_index::on_leader(shared, seat, deadline).await.map_or(Answer::No, Answer::Index)
        }
        (Question::Lease(ledger, attempt, call), Some(seat)) if ledger == seat.id.ledger && shared.leads() => {
            Answer::Output(shared.leases.answer(attempt, call))
        }
        (Question::Commands { .. } | Question::ReadFrom(_) | Question::Lease(..), seat) => {
            Answer::Elsewhere(seat.and_then(|seat| seat.leader()).filter(|leader| *leader != shared.node))
        }
        // The request is for another ledger or seat, or for a promise that this node cannot make.
        (Question::Accept(_) | Question::Join { .. } | Question::Vote { .. } | Question::Append { .. }, _)
        | (Question::CatchUp { .. } | Question::Events { .. } | Question::Tenants(_), _)
        | (Question::Texts { .. } | Question::Text { .. }, _)
        | (Question::MayLead(_) | Question::HandOver { .. } | Question::RolledBack(_), _) => Answer::No,
    })
}

/// Whether this is the seat that an RPC names, and it still takes part.
fn is_for(to: StoredSeat, seat: &Seat) -> bool {
    to == seat.id && seat.takes_part()
}

async fn decide_forwarded(shared: &Shared, sender: NodeId, commands: Vec<Command>) -> Vec<Decided> {
    let now = Instant::now();
    let deadline = now + shared.timing().commit + shared.timing().heartbeat;
    let deciding = commands.into_iter().map(|command| shared.to_decide.submit(command, sender, now, deadline));
    join_all(deciding).await
}

/// The status also answers a pre-vote, so it names the leader only if that is known to be alive, or is being elected.
fn status(shared: &Shared, seat: Option<&Seat>) -> Result<Answer, LedgerError> {
    let has_leader =
        |seat: &&Seat| (seat.is_leader() && !shared.should_step_down(seat)) || shared.heard_leader_within(1);
    let candidate = seat.zip(shared.log_writes.voting_for()).and_then(|(seat, candidate)| seat.node_of(candidate));
    let StoredApplied { place, events, state, .. } = shared.ledger().applied()?;
    Ok(Answer::Standing {
        former: shared.ledger().former().unwrap_or_default(),
        last: shared.ledger().log_ends()?.last,
        applied: place.map_or(0, |place| place.index),
        events,
        digest: state.sum,
        fold_version: FOLD_VERSION,
        // A leaving member reports no seat, so that the leader replaces it.
        seat: if shared.is_member(shared.node) { seat.map(|seat| seat.id) } else { None },
        leader: candidate.or_else(|| seat.filter(has_leader).and_then(Seat::leader)),
    })
}

/// A page of events for a snapshot transfer. It ends with the first long text, since each may have a megabyte.
fn page(ledger: &Ledger, tenant: &TenantId, after: Sequence) -> Result<Answer, LedgerError> {
    let mut texts = Vec::new();
    let mut events = ledger.events(tenant, after, PAGE_MAX, |_| true)?.events;
    if let Some((index, digest)) = events.iter().enumerate().find_map(|(at, event)| Some((at, event.text_apart()?))) {
        events.truncate(index + 1);
        texts = ledger.text_parts(tenant, &digest)?;
    }
    Ok(Answer::Events { texts, events })
}

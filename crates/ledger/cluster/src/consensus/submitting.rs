//! Sends a client's command to the leader, retries it, and waits until the result is applied here.
//!
//! The command's id makes retries safe: if a reply was lost, any later leader knows whether the command was executed.
//!
//! But an unanswered attempt may also still be on its way. If the retry leaves an event, the id makes that attempt void. If it leaves none,
//! as when it is refused, nothing stops the attempt from succeeding later. The outcome is unknown then.

use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_domain::{Command, Refusal, Sequence, TEXT_WITHIN_BYTES_MAX, rows};
use plimsoll_ledger_wire::peer::{Decided, known_since};
use tokio::time::{Instant, sleep, timeout_at};

use super::error::SubmitError;
use super::forwarding;
use super::seat::Seat;
use super::shared::Shared;

pub(super) async fn submit(shared: &Shared, command: Command) -> Result<Sequence, SubmitError> {
    if known_since(&command.body) > shared.peers.common_version() {
        return Err(SubmitError::UpgradeNeeded);
    }
    let started = Instant::now();
    let quorum_deadline = started + shared.timing().quorum;
    let deadline = started + shared.timing().commit;
    let mut may_be_logged = false;
    loop {
        // An earlier attempt may still commit, even if this node has failed since.
        let seat = match shared.available_seat() {
            Err(_) if may_be_logged => return Err(SubmitError::OutcomeUnknown),
            seat => seat?,
        };
        match attempt(shared, &seat, &command, started, deadline).await {
            Decided::Done { by, index } => {
                let is_applied = shared.wait_until_applied(index, deadline).await;
                let is_final = is_applied && (!may_be_logged || is_id_taken(shared, &command));
                return if is_final { Ok(by) } else { Err(SubmitError::OutcomeUnknown) };
            }
            Decided::Refused { refusal, index } => {
                // The client's next read should show the reason.
                shared.wait_until_applied(index, deadline).await;
                let is_final = !may_be_logged || refusal == Refusal::KeyReused || planted::has(Bug::RefusalOvertaken);
                return Err(if is_final { refusal.into() } else { SubmitError::OutcomeUnknown });
            }
            Decided::Unknown => may_be_logged = true,
            Decided::Unreadable if !may_be_logged => return Err(SubmitError::Unreadable),
            Decided::NotTaken | Decided::Unreadable => {}
        }
        let now = Instant::now();
        if may_be_logged && now >= deadline {
            return Err(SubmitError::OutcomeUnknown);
        }
        if !may_be_logged && now >= quorum_deadline {
            return Err(SubmitError::NoMajority);
        }
        sleep(shared.timing().heartbeat / 2).await;
    }
}

/// Whether an event has the command's id. A command that changes nothing leaves no event, unless it has an idempotency key.
fn is_id_taken(shared: &Shared, command: &Command) -> bool {
    rows::answer(&shared.ledger().tenant(&command.tenant), &command.id).is_ok_and(|answer| answer.is_some())
}

async fn attempt(shared: &Shared, seat: &Seat, command: &Command, since: Instant, deadline: Instant) -> Decided {
    let until = deadline + shared.timing().heartbeat;
    match seat.leader() {
        None => Decided::NotTaken,
        Some(leader) if leader == shared.node => {
            shared.to_decide.submit(command.clone(), shared.node, since, until).await
        }
        // A long text bypasses the queue, so that it does not delay other commands.
        Some(_) if command.body.text().is_some_and(|text| text.len() > TEXT_WITHIN_BYTES_MAX) => {
            let decided = timeout_at(until, forwarding::send_to_leader(shared, vec![command.clone()])).await;
            decided.unwrap_or_default().into_iter().next().unwrap_or(Decided::Unknown)
        }
        // The queue's timeout starts now: after a lost reply, one that counted from `since` could be over already.
        Some(_) => shared.to_forward.submit(command.clone(), shared.node, Instant::now(), until).await,
    }
}

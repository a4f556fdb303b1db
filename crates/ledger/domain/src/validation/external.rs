//! Queues that build nothing: the team's own CI reports its results.
//!
//! Each change of a commit's verdict is a request that has ended at once. It takes no slot, and is never repeated or superseded.

use std::mem;

use super::attempt::{Attempt, AttemptEnd, AttemptOutcome, Run};
use super::checks::{CheckResult, Checks};
use super::commit::Colour;
use super::line;
use super::names::{CommitId, Label, Mark};
use super::request::{Request, RequestState};
use super::scheduling::Scheduler;
use crate::rows::Rows;

/// Brings the verdict of a commit in line with its checks.
pub(super) fn record<State: Rows>(
    scheduler: &mut Scheduler<'_, State>,
    commit: &CommitId,
    before: &Checks,
    checks: &Checks,
) -> Result<(), State::Error> {
    cancel_builds(scheduler)?;
    let known = scheduler.state.verdict_of(commit)?;
    match checks.decisive() {
        Some(result) if known.is_none_or(|known| known.colour != result.colour) => {
            add_request(scheduler, commit, result)?;
        }
        None if checks.withdraw_verdict_of(before) => {
            scheduler.queue.last_validated.take_if(|last| last.commit == *commit);
        }
        _ => return Ok(()),
    }
    let (Some(former), Some(position)) = (known, scheduler.state.position(commit)?) else { return Ok(()) };
    scheduler.queue.last_green.take_if(|green| green.verdict == former);
    line::record_verdicts_before(scheduler.state, &mut scheduler.queue, position)
}

/// Cancels the requests that are left from another runner. They would wait for ever.
pub(super) fn cancel_builds<State: Rows>(scheduler: &mut Scheduler<'_, State>) -> Result<(), State::Error> {
    let open = [mem::take(&mut scheduler.queue.processing), mem::take(&mut scheduler.queue.waiting)].concat();
    for mut request in scheduler.state.known_requests(&open)? {
        if let Some(attempt) = request.attempts.last_mut().filter(|attempt| attempt.end.is_none()) {
            attempt.ended_at = Some(scheduler.times.event);
            attempt.end = Some(AttemptEnd::new(AttemptOutcome::Cancelled, "the queue has the runner external now"));
        }
        scheduler.conclude(request, RequestState::Cancelled)?;
    }
    Ok(())
}

fn add_request<State: Rows>(
    scheduler: &mut Scheduler<'_, State>,
    commit: &CommitId,
    result: &CheckResult,
) -> Result<(), State::Error> {
    let state = scheduler.state;
    let on_line = state.position(commit)?.map(|position| state.commit(position)).transpose()?.flatten();
    let title = on_line.map(|on_line| on_line.title).unwrap_or_default();
    let request = scheduler.accept(commit.clone(), title, state.latest_request(commit)?.as_ref())?;
    scheduler.queue.waiting.clear();
    let (outcome, conclusion) = match result.colour {
        Colour::Green => (AttemptOutcome::Succeeded, RequestState::Succeeded),
        Colour::Red => (AttemptOutcome::Failed, RequestState::Failed),
    };
    let now = scheduler.times.event;
    let mut unique = [0; 10];
    unique[2..].copy_from_slice(&scheduler.sequence.number().to_be_bytes());
    let attempt = Attempt {
        mark: Mark::new(now, &unique),
        runner: Label::new("external"),
        lease: None,
        taken_at: now,
        run: result.link.clone().map(|link| Run { id: Label::new(&result.id.to_string()), url: Some(link) }),
        started_at: None,
        ended_at: Some(now),
        end: Some(AttemptEnd::new(outcome, result.check.as_str())),
    };
    scheduler.conclude(Request { attempts: vec![attempt], ..request }, conclusion)
}

//! Decides the commands of a queue.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;

use super::attempt::{Attempt, AttemptEnd};
use super::checks::Checks;
use super::command::{Action, AttemptId, Command};
use super::event::Cause;
use super::names::{CommitId, Label};
use super::projects::recording;
use super::queue::{Queue, SLOTS_MAX, WAITING_MAX};
use super::queue_state::QueueState;
use super::request::{Request, RequestState};
use super::scheduling::Scheduler;
use super::{external, line};
use crate::event::EventBody;
use crate::numbers::Sequence;
use crate::rows::Rows;
use crate::ruling::{Refusal, Ruling, Times};

pub(crate) fn judge<State: Rows>(
    tenant: &State,
    command: &Command,
    sequence: Sequence,
    times: Times,
) -> Result<Ruling, State::Error> {
    let state = QueueState { tenant, name: &command.queue };
    let queue = match (state.queue()?, &command.action) {
        (Some(queue), _) => queue,
        (None, Action::Configure { .. }) => Queue::default(),
        (None, _) => return Ok(Ruling::Refused(Refusal::NotThere)),
    };
    let mut scheduler = Scheduler::new(&state, queue.clone(), sequence, times);
    match command.action.clone() {
        Action::Configure { slots } => {
            replace(scheduler, Queue { slots: slots.clamp(1, SLOTS_MAX), ..queue }, Cause::Configured)
        }
        Action::Pause(is_paused) => replace(scheduler, Queue { is_paused, ..queue }, Cause::Configured),
        Action::UpdateLine { expected, update } => {
            let is_current = queue.line.as_ref().map(|line| line.changed_by) == expected;
            match line::updated(&state, &queue, &update, sequence)?.filter(|_| is_current) {
                Some(queue) => replace(scheduler, queue, Cause::LineUpdated(update)),
                None => Ok(Ruling::Refused(Refusal::HeadMoved)),
            }
        }
        Action::Ingest { head, force_full } => ingest(scheduler, &head, force_full),
        Action::Take { attempt, runner, lease } => take(scheduler, attempt, runner, lease),
        Action::Progress { attempt, run, has_started } => progress(scheduler, attempt, |attempt| {
            attempt.run = attempt.run.take().or(run);
            attempt.started_at = attempt.started_at.or(has_started.then_some(times.event));
        }),
        Action::Finish { attempt, end } => finish(scheduler, attempt, end),
        Action::Report { commit, result, required } => {
            change_checks(scheduler, commit, |checks| checks.with(result, required))
        }
        Action::Require { commit, check } => {
            change_checks(scheduler, commit, |checks| if checks.is_green() { checks.requiring(check) } else { checks })
        }
        Action::AddProjects(names) => event_if_any(scheduler, recording::add_projects(&state, names)?),
        Action::RecordResults(results) => {
            event_if_any(scheduler, recording::record_results(&state, results, sequence, times.event)?)
        }
        Action::AnnounceProjects(turns) => event_if_any(scheduler, recording::announce(&state, turns)?),
        Action::CancelBuilds => {
            external::cancel_builds(&mut scheduler)?;
            let cause = scheduler.has_changed_requests().then_some(Cause::Configured);
            event_if_any(scheduler, cause)
        }
        Action::ReportSource(source_error) => {
            replace(scheduler, Queue { source_error, ..queue }, Cause::SourceReported)
        }
        Action::ReportPromotion(promotion) => {
            replace(scheduler, Queue { promotion: Some(promotion), ..queue }, Cause::PromotionReported)
        }
        Action::AdvanceWebhook { webhook, up_to } => match state.webhook(&webhook)? {
            Some(done) if done >= up_to => Ok(unchanged(&scheduler)),
            _ => event(scheduler, Cause::WebhookAdvanced(webhook, up_to)),
        },
    }
}

fn change_checks<State: Rows>(
    mut scheduler: Scheduler<'_, State>,
    commit: CommitId,
    change: impl FnOnce(Checks) -> Checks,
) -> Result<Ruling, State::Error> {
    let before = scheduler.state.checks(&commit)?.unwrap_or_default();
    let checks = change(before.clone());
    if checks == before {
        return Ok(unchanged(&scheduler));
    }
    external::record(&mut scheduler, &commit, &before, &checks)?;
    event(scheduler, Cause::CheckReported(commit, checks))
}

/// Whether an ordinary ingest of `head` would change anything. A poller asks its own replica first, so idle branches cost no consensus.
pub fn needs_ingest<State: Rows>(
    state: &QueueState<'_, State>,
    head: &CommitId,
    now: UnixNanos,
) -> Result<bool, State::Error> {
    let Some(queue) = state.queue()? else { return Ok(true) };
    let scheduler = Scheduler::new(state, queue, Sequence::default(), Times { event: now, clock: now });
    Ok(!matches!(ingest(scheduler, head, false)?, Ruling::AlreadyDone(_)))
}

fn ingest<State: Rows>(
    mut scheduler: Scheduler<'_, State>,
    head: &CommitId,
    force_full: bool,
) -> Result<Ruling, State::Error> {
    let line = scheduler.queue.line.as_ref().filter(|line| line.head == *head);
    let Some(commit) = line.map(|line| scheduler.state.commit(line.last)).transpose()?.flatten() else {
        return Ok(Ruling::Refused(Refusal::HeadMoved));
    };
    let needs_another = |latest: &Request| match latest.state {
        RequestState::Accepted | RequestState::Processing | RequestState::Succeeded => false,
        // The branch was reset to a commit that it had skipped.
        RequestState::Superseded => true,
        RequestState::Failed => force_full || planted::has(Bug::RedRebuilt),
        RequestState::Cancelled | RequestState::GivenUp => force_full || !latest.is_backing_off(scheduler.times.clock),
    };
    let request = match scheduler.state.latest_request(head)? {
        Some(latest) if !needs_another(&latest) => latest,
        previous => scheduler.accept(commit.id, commit.title, previous.as_ref())?,
    };
    let (number, accepted_by) = (request.number, request.accepted_by);
    scheduler.supersede_with(number)?;
    if force_full && !request.is_forced {
        match request.state {
            RequestState::Processing => return Ok(Ruling::Refused(Refusal::AlreadyBuilding)),
            RequestState::Accepted if scheduler.queue.waiting.len() > WAITING_MAX => {
                return Ok(Ruling::Refused(Refusal::QueueFull));
            }
            RequestState::Accepted => scheduler.put(Request { is_forced: true, ..request }),
            _ => {}
        }
    }
    if !scheduler.has_changed_requests() {
        return Ok(Ruling::AlreadyDone(accepted_by));
    }
    event(scheduler, Cause::Ingested(number))
}

fn take<State: Rows>(
    mut scheduler: Scheduler<'_, State>,
    id: AttemptId,
    runner: Label,
    lease: Option<Digest>,
) -> Result<Ruling, State::Error> {
    let processing = scheduler.state.known_requests(&scheduler.queue.processing)?;
    if lease.is_some() && processing.iter().filter_map(Request::open_attempt).any(|attempt| attempt.lease == lease) {
        return Ok(unchanged(&scheduler));
    }
    let wanted = processing.into_iter().find(|request| request.number == id.request && request.awaits_runner());
    // A late retry must not bring back the mark of an attempt that has ended.
    let Some(mut request) = wanted.filter(|request| request.attempts.iter().all(|attempt| attempt.mark != id.mark))
    else {
        return Ok(Ruling::Refused(Refusal::LeaseLost));
    };
    let taken_at = scheduler.times.event;
    request.attempts.push(Attempt {
        mark: id.mark,
        runner,
        lease,
        taken_at,
        run: None,
        started_at: None,
        ended_at: None,
        end: None,
    });
    scheduler.put(request);
    event(scheduler, Cause::AttemptTaken)
}

fn progress<State: Rows>(
    mut scheduler: Scheduler<'_, State>,
    id: AttemptId,
    change: impl FnOnce(&mut Attempt),
) -> Result<Ruling, State::Error> {
    let Some(mut request) = scheduler.state.request(id.request)? else { return Ok(Ruling::Refused(Refusal::NotThere)) };
    let Some(attempt) = request.attempts.last_mut().filter(|last| last.mark == id.mark && last.end.is_none()) else {
        return Ok(Ruling::Refused(Refusal::LeaseLost));
    };
    let before = attempt.clone();
    change(attempt);
    if *attempt == before {
        return Ok(unchanged(&scheduler));
    }
    scheduler.put(request);
    event(scheduler, Cause::AttemptProgressed)
}

fn finish<State: Rows>(
    mut scheduler: Scheduler<'_, State>,
    id: AttemptId,
    end: AttemptEnd,
) -> Result<Ruling, State::Error> {
    let Some(mut request) = scheduler.state.request(id.request)? else { return Ok(Ruling::Refused(Refusal::NotThere)) };
    let is_meant = |attempt: &&mut Attempt| attempt.mark == id.mark || planted::has(Bug::LateResultTaken);
    match request.attempts.iter_mut().rfind(is_meant) {
        Some(attempt) if attempt.end.is_none() => {
            (attempt.ended_at, attempt.end) = (Some(scheduler.times.event), Some(end));
        }
        Some(attempt) if attempt.outcome() == Some(end.outcome) => return Ok(unchanged(&scheduler)),
        _ => return Ok(Ruling::Refused(Refusal::LeaseLost)),
    }
    match request.conclusion() {
        Some(state) => scheduler.conclude(request, state)?,
        None => scheduler.put(request),
    }
    event(scheduler, Cause::AttemptFinished)
}

fn replace<State: Rows>(
    mut scheduler: Scheduler<'_, State>,
    queue: Queue,
    cause: Cause,
) -> Result<Ruling, State::Error> {
    if scheduler.queue == queue {
        return Ok(unchanged(&scheduler));
    }
    scheduler.queue = queue;
    event(scheduler, cause)
}

const fn unchanged<State>(scheduler: &Scheduler<'_, State>) -> Ruling {
    Ruling::AlreadyDone(scheduler.queue.changed_by)
}

fn event_if_any<State: Rows>(scheduler: Scheduler<'_, State>, cause: Option<Cause>) -> Result<Ruling, State::Error> {
    match cause {
        Some(cause) => event(scheduler, cause),
        None => Ok(unchanged(&scheduler)),
    }
}

fn event<State: Rows>(scheduler: Scheduler<'_, State>, cause: Cause) -> Result<Ruling, State::Error> {
    Ok(Ruling::Event(EventBody::Validation(Box::new(scheduler.into_event(cause)?))))
}

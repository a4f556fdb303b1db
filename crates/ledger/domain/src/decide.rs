//! Decides commands, on the state of the leader.

use plimsoll_domain::timestamp::UnixNanos;

use super::command::{Command, CommandBody, CommandId};
use super::event::{Event, EventBody, Origin};
use super::numbers::Sequence;
use super::rows::{self, Rows};
use super::ruling::{Refusal, Ruling, Times};
use super::{directives, environments, packages, validation};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The command takes effect once this event is committed.
    Event(Event),
    /// The command changes nothing: it is a retry, or the state is already as requested. An existing event answers it.
    Done {
        by: Sequence,
    },
    Refused(Refusal),
}

/// Decides a command. `now` is the time of the clock of the leader.
pub fn decide<State: Rows>(state: &State, command: &Command, now: UnixNanos) -> Result<Decision, State::Error> {
    let command_digest = command.body.digest();
    // Read first: if another event is applied during this decision, the new event's number is taken, and it has no effect.
    let stream_head = rows::stream_head(state)?;
    if let Some(answer) = rows::answer(state, &command.id)? {
        return Ok(if answer.command_digest == command_digest {
            Decision::Done { by: answer.by }
        } else {
            Decision::Refused(Refusal::KeyReused)
        });
    }
    let origin = Origin {
        actor: command.actor.clone(),
        command: command.id.clone(),
        command_digest,
        created_at: now.max(stream_head.last_at),
    };
    let sequence = stream_head.last.next();
    let times = Times { event: origin.created_at, clock: now };
    let judged = match &command.body {
        CommandBody::Directives(body) => directives::judge(state, body, sequence, origin.created_at)?,
        CommandBody::Packages(body) => packages::judge(state, body, sequence, times)?,
        CommandBody::Validation(body) => validation::judge(state, body, sequence, times)?,
        CommandBody::Environments(body) => environments::judge(state, body, sequence, &origin)?,
        CommandBody::Announcements(advance) => advance.judge(state)?,
    };
    Ok(match (judged, &command.id) {
        (Ruling::Refused(refusal), _) => Decision::Refused(refusal),
        (Ruling::Event(body), _) => Decision::Event(Event { sequence, origin, body }),
        (Ruling::AlreadyDone(by), CommandId::Drawn(_)) => Decision::Done { by },
        (Ruling::AlreadyDone(by), CommandId::Given(_)) => {
            Decision::Event(Event { sequence, origin, body: EventBody::FoundDone { by } })
        }
    })
}

//! Epochs keep a ledger from giving a number out twice.
//!
//! After a restore, or a recovery of the quorum, the latest events may be lost, while clients still hold the versions, revisions and
//! requests that those had. So a tenant's first event there begins an *epoch*, and all such numbers continue above its *floor*.
//!
//! The floor is the Unix time in milliseconds. No number grows that fast, so it is above those of every history that was lost, also if
//! one backup is restored twice.

use plimsoll_domain::id::{Actor, LedgerId};
use plimsoll_domain::timestamp::UnixNanos;

use super::command::CommandId;
use super::event::{Event, EventBody, Origin};
use super::numbers::{Epoch, Version};
use super::rows::{self, Row, RowChange, Rows};

/// The event that has to precede any other of a tenant in `ledger`, which continues an earlier one. `None` if it has happened.
pub fn begin_epoch<State: Rows>(
    state: &State,
    ledger: LedgerId,
    now: UnixNanos,
) -> Result<Option<Event>, State::Error> {
    let (head, epochs) = (rows::stream_head(state)?, rows::epochs(state)?);
    if epochs.0.last().is_some_and(|epoch| epoch.ledger == ledger) {
        return Ok(None);
    }
    let created_at = now.max(head.last_at);
    let actor = Actor::parse("ledger").expect("it has no control characters");
    let origin = Origin { actor, command: CommandId::Drawn(ledger.number().into()), command_digest: 0, created_at };
    let floor = (created_at.get() / 1_000_000).max(epochs.floor() + 1);
    Ok(Some(Event { sequence: head.last.next(), origin, body: EventBody::EpochBegun { ledger, floor } }))
}

/// The row changes of that event.
pub(super) fn fold<State: Rows>(state: &State, epoch: Epoch) -> Result<Vec<RowChange>, State::Error> {
    let mut epochs = rows::epochs(state)?;
    epochs.0.push(epoch);
    Ok(vec![RowChange::Put(Row::Epochs(epochs))])
}

/// Other numbers are in their events. The version of a package is counted when an event is folded, so it is lifted here.
pub(super) fn lift_package_versions<State: Rows>(state: &State, changes: &mut [RowChange]) -> Result<(), State::Error> {
    for change in changes {
        if let RowChange::Put(Row::Package(package)) = change {
            package.version = package.version.max(Version::new(rows::epochs(state)?.floor()).next());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use plimsoll_domain::id::TenantId;
    use proptest::prelude::*;

    use super::*;
    use crate::directives::{self, Content, DirectiveId, PullRequestUrl};
    use crate::environments::{self, EnvironmentName, Target};
    use crate::packages::Subject;
    use crate::{Command, CommandBody, Decision, Expected, State, decide};

    /// Writes a directive with a new revision, and reports a deployment. Returns the numbers that a client gets.
    fn write(state: &mut State, step: u64, now: UnixNanos) -> [(&'static str, u64); 3] {
        let (id, name) = (DirectiveId::parse("login").unwrap(), EnvironmentName::parse("production").unwrap());
        let pull_request = PullRequestUrl::parse(&format!("https://github.com/acme/web/pull/{step}")).ok();
        let content = Content { title: None, goal: step.to_string().into(), pull_request, branch: None };
        let Ok(before) = rows::directive(state, &id);
        let expected = if before.is_some() { Expected::Present } else { Expected::Absent };
        let put = directives::Command::Put { id: id.clone(), content, expected };
        let target = Target::Commit(Subject::parse(format!("{step:07}")).unwrap());
        let deploy = environments::Command::Deploy {
            name: name.clone(),
            target,
            url: None,
            expected: Expected::Unsaid,
            timing: None,
        };
        for (index, body) in (0..).zip([CommandBody::from(put), deploy.into()]) {
            let (tenant, actor) = (TenantId::parse("acme").unwrap(), Actor::parse("ci").unwrap());
            let command = Command { tenant, actor, id: CommandId::Drawn(u128::from(step) << 65 | index), body };
            let Ok(Decision::Event(event)) = decide(state, &command, now) else { panic!("{command:?} has no event") };
            state.fold(&event);
        }
        state.check();
        let (Ok(Some(directive)), Ok(Some(environment)), Ok(epochs)) =
            (rows::directive(state, &id), rows::environment(state, &name), rows::epochs(state))
        else {
            panic!("both were written")
        };
        [
            ("version", directive.version.number()),
            ("revision", directive.revisions.number()),
            ("environment", environment.current.version_in(&epochs).number()),
        ]
    }

    proptest! {
        /// A step restores any earlier state, or writes.
        #[test]
        fn no_number_is_given_out_twice(steps in prop::collection::vec(prop::option::weighted(0.3, any::<prop::sample::Index>()), 1..30)) {
            let (mut state, mut backups, mut given) = (State::default(), Vec::new(), BTreeSet::new());
            for (step, restored) in (1..).zip(steps) {
                let now = UnixNanos::new((1_776_000_000 + step) * 1_000_000_000);
                backups.push(state.clone());
                if let Some(backup) = restored {
                    state = backup.get(&backups).clone();
                    let Ok(Some(event)) = begin_epoch(&state, LedgerId::new(step), now) else { panic!("a new ledger begins an epoch") };
                    state.fold(&event);
                    prop_assert_eq!(begin_epoch(&state, LedgerId::new(step), now), Ok(None));
                } else {
                    for number in write(&mut state, step, now) {
                        prop_assert!(given.insert(number), "{number:?} again");
                    }
                }
            }
        }
    }
}

//! Judges the commands of environments.

use super::Event;
use super::command::{Command, Target};
use super::environment::{DeployedPackage, Deployment, Environment};
use super::retained_packages::retained;
use crate::ledger::event::{EventBody, Origin};
use crate::ledger::numbers::Sequence;
use crate::ledger::packages::Subject;
use crate::ledger::rows::{self, Rows};
use crate::ledger::ruling::{Refusal, Ruling};

/// Judges a command, whose event would have this number and origin.
pub(in crate::ledger) fn judge<State: Rows>(
    state: &State,
    command: &Command,
    sequence: Sequence,
    origin: &Origin,
) -> Result<Ruling, State::Error> {
    let (Command::Deploy { name, expected, .. } | Command::Delete { name, expected }) = command;
    let before = rows::environment(state, name)?;
    let epochs = rows::epochs(state)?;
    if let Some(refusal) =
        Refusal::of_precondition(expected, before.as_ref().map(|before| before.current.version_in(&epochs)))
    {
        return Ok(Ruling::Refused(refusal));
    }
    let Command::Deploy { target, url, .. } = command else {
        return Ok(match before {
            Some(_) => Ruling::Event(EventBody::Environments(Event::Deleted(name.clone()))),
            None => Ruling::Refused(Refusal::NotThere),
        });
    };
    let (package, subject) = match resolve(state, target)? {
        Ok(resolved) => resolved,
        Err(refusal) => return Ok(Ruling::Refused(refusal)),
    };
    let is_same =
        |current: &&Deployment| (&current.package, &current.subject, &current.url) == (&package, &subject, url);
    if let Some(current) = before.as_ref().map(|before| &before.current).filter(is_same) {
        return Ok(Ruling::AlreadyDone(current.sequence));
    }
    let created_by = before.as_ref().map_or(sequence, |before| before.created_by);
    let retained = retained(package.as_ref().map(|package| package.id), before.map(|before| before.retained));
    let (deployed_by, deployed_at) = (origin.actor.clone(), origin.created_at);
    let current = Deployment { sequence, package, subject, url: url.clone(), deployed_by, deployed_at };
    let environment = Environment { name: name.clone(), created_by, current, retained };
    Ok(Ruling::Event(EventBody::Environments(Event::Deployed(Box::new(environment)))))
}

type Resolved = Result<(Option<DeployedPackage>, Subject), Refusal>;

fn resolve<State: Rows>(state: &State, target: &Target) -> Result<Resolved, State::Error> {
    let id = match target {
        Target::Commit(commit) => return Ok(Ok((None, commit.clone()))),
        Target::Package(id) => *id,
    };
    let Some(package) = rows::package(state, id)?.filter(|package| !package.is_expired()) else {
        return Ok(Err(Refusal::NoSuchPackage));
    };
    let Some(finalized) = package.finalized else { return Ok(Err(Refusal::PackageOpen)) };
    let deployed = DeployedPackage { id, name: package.name, manifest_digest: finalized.manifest_digest };
    Ok(Ok((Some(deployed), package.subject)))
}

//! Judges the commands of environments.

use super::command::{Command, Target};
use super::environment::{DeployedPackage, Deployment, Environment};
use super::objections::Objections;
use super::retained_packages::retained;
use super::timeline::{Effect, Timeline};
use super::timing::{ReportId, Source};
use super::{Event, Reported};
use crate::event::{EventBody, Origin};
use crate::numbers::{Expected, Sequence};
use crate::packages::Subject;
use crate::rows::{self, Rows};
use crate::ruling::{Refusal, Ruling};

/// Judges a command, whose event would have this number and origin.
pub(crate) fn judge<State: Rows>(
    state: &State,
    command: &Command,
    sequence: Sequence,
    origin: &Origin,
) -> Result<Ruling, State::Error> {
    let (name, expected) = command.precondition();
    let stored = rows::environment(state, name)?;
    let before = stored.as_ref();
    let epochs = rows::epochs(state)?;
    let version = before.map(|before| before.current.version_in(&epochs));
    if let Some(refusal) = Refusal::of_precondition(expected, version) {
        return Ok(Ruling::Refused(refusal));
    }
    // Without a timeline, a command that older members know must lead to an event that they know.
    let timeline = rows::timeline(state, name)?;
    let now = timeline.as_ref().map_or(origin.created_at, |timeline| timeline.next_time(origin.created_at));
    let (target, url, timing) = match command {
        Command::Deploy { target, url, timing, .. } => (target, url.clone(), timing),
        Command::Object(objections) => return objected(state, objections),
        Command::Delete { .. } if before.is_none() => return Ok(Ruling::Refused(Refusal::NotThere)),
        Command::Delete { keeps_time, .. } => {
            return Ok(event(Event::Deleted(name.clone(), (*keeps_time || timeline.is_some()).then_some(now))));
        }
    };
    let (package, subject) = match resolve(state, target)? {
        Ok(resolved) => resolved,
        Err(refusal) => return Ok(Ruling::Refused(refusal)),
    };
    let deployed_by = origin.actor.clone();
    let untimed = Deployment { sequence, package, subject, url, deployed_by, deployed_at: now, report: None };
    let running = before.map(|before| &before.current);
    let is_timed = timeline.is_some();
    let whole_timeline = || timeline.map_or_else(|| Timeline::of(state, name), Ok);
    let (report, at) = match (timing, running.filter(|running| running.is_same(&untimed))) {
        (Some(timing), _) => (timing.report, timing.at),
        (None, Some(_)) if is_timed => (ReportId::of_content(Source::Job, origin.command_digest, now), now),
        (None, Some(same)) => return Ok(Ruling::AlreadyDone(same.sequence)),
        (None, None) => return Ok(event(Event::Deployed(replaced(state, whole_timeline()?, before, untimed)?))),
    };
    let outranking = running.filter(|running| report.source.is_forge() && !running.source().is_forge());
    if let Some(by) = rows::deployment_report(state, name, report)?.or(outranking.map(|running| running.sequence)) {
        return Ok(Ruling::AlreadyDone(by));
    }
    let timeline = whole_timeline()?;
    // The clock of the node that took the report may be ahead.
    let deployed_at = at.min(timeline.next_time(origin.created_at));
    Ok(match inserted(state, timeline, before, Deployment { deployed_at, report: Some(report), ..untimed })? {
        (Effect::Late, _) if *expected != Expected::Unsaid => {
            Ruling::Refused(version.map_or(Refusal::NotThere, |present| Refusal::OtherVersion { present }))
        }
        (effect, reported) => event(Event::Reported(effect, Box::new(reported))),
    })
}

const fn event(event: Event) -> Ruling {
    Ruling::Event(EventBody::Environments(event))
}

fn objected<State: Rows>(state: &State, new: &Objections) -> Result<Ruling, State::Error> {
    let known = rows::objections(state, &new.name)?.unwrap_or_else(|| Objections::none(new.name.clone()));
    let all = known.clone().with(new.clone());
    Ok(if all == known {
        Ruling::AlreadyDone(rows::stream_head(state)?.last)
    } else {
        event(Event::Objected(Box::new(all)))
    })
}

/// The environment after a report without a time, which replaces what ran.
fn replaced<State: Rows>(
    state: &State,
    timeline: Timeline,
    before: Option<&Environment>,
    current: Deployment,
) -> Result<Box<Environment>, State::Error> {
    let created_by = before.map_or(current.sequence, |before| before.created_by);
    let retained = retained(state, timeline.history().chain([&current]), before)?;
    Ok(Box::new(Environment { name: timeline.name, created_by, current, retained }))
}

fn inserted<State: Rows>(
    state: &State,
    mut timeline: Timeline,
    before: Option<&Environment>,
    deployment: Deployment,
) -> Result<(Effect, Reported), State::Error> {
    let effect = timeline.insert(deployment.clone());
    let created_by = before.map_or(deployment.sequence, |before| before.created_by);
    let retained = retained(state, timeline.history(), before)?;
    let current = timeline.history().next_back().cloned();
    let environment = current.map(|current| Environment { name: timeline.name.clone(), created_by, current, retained });
    Ok((effect, Reported { name: timeline.name, deployment, environment }))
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

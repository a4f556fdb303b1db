//! Folds the events of environments into rows.

use super::environment::Deployment;
use super::timeline::{Deletion, Timeline};
use super::{Event, Reported};
use crate::event;
use crate::packages::{Package, replaced};
use crate::rows::{self, Key, Row, RowChange, Rows};

/// The row changes of an event, besides those that every event makes.
pub(crate) fn fold<State: Rows>(
    state: &State,
    event: &event::Event,
    body: &Event,
) -> Result<Vec<RowChange>, State::Error> {
    let (name, environment, mut changes) = match body {
        Event::Deployed(environment) => {
            let changes = match rows::timeline(state, &environment.name)? {
                Some(timeline) => insert(timeline, &environment.current),
                None => vec![RowChange::Add(Row::Deployment(environment.name.clone(), environment.current.clone()))],
            };
            (&environment.name, Some(&**environment), changes)
        }
        Event::Reported(_, reported) => {
            let Reported { name, deployment, environment } = &**reported;
            let mut changes = insert(Timeline::of(state, name)?, deployment);
            let known = |report| RowChange::Add(Row::DeploymentReport(name.clone(), report, event.sequence));
            changes.extend(deployment.report.map(known));
            (name, environment.as_ref(), changes)
        }
        Event::Objected(objections) => return Ok(vec![RowChange::Put(Row::Objections((**objections).clone()))]),
        Event::Deleted(name, at) => {
            let mut changes = vec![RowChange::Remove(Key::Environment(name.clone()))];
            if let Some(at) = *at {
                let deletion = Some(Deletion { sequence: event.sequence, at });
                changes.push(RowChange::Put(Row::Timeline(Timeline {
                    name: name.clone(),
                    deletion,
                    reports: Vec::new(),
                })));
            }
            (name, None, changes)
        }
    };
    changes.extend(environment.cloned().map(|environment| RowChange::Put(Row::Environment(environment))));
    let retained = environment.map_or(&[][..], |environment| &environment.retained);
    let before = rows::environment(state, name)?.map(|before| before.retained).unwrap_or_default();
    for id in before.iter().chain(retained).filter(|id| before.contains(id) != retained.contains(id)) {
        // A retained package can be deleted, and then its count no longer matters.
        let Some(package) = rows::package(state, *id)?.filter(|package| !package.is_expired()) else { continue };
        let environments = if retained.contains(id) {
            package.environments + 1
        } else {
            rows::subtract(state, package.environments, 1, "more environments retain a package than it counts")?
        };
        changes.extend(replaced(&package, Package { environments, ..package.clone() }, event));
    }
    Ok(changes)
}

/// Puts a report into the timeline, and makes the rows of the history agree with that.
fn insert(mut timeline: Timeline, report: &Deployment) -> Vec<RowChange> {
    let name = timeline.name.clone();
    let row = |entry: &Deployment| Row::Deployment(name.clone(), entry.clone());
    let before: Vec<Deployment> = timeline.history().cloned().collect();
    let archived = timeline.archived(report);
    timeline.insert(report.clone());
    let after: Vec<&Deployment> = timeline.history().chain(&archived).collect();
    let gone = before.iter().filter(|entry| !after.contains(entry)).map(|entry| RowChange::Remove(row(entry).key()));
    let new = after.iter().filter(|entry| !before.contains(entry)).map(|entry| RowChange::Put(row(entry)));
    let mut changes: Vec<RowChange> = gone.chain(new).collect();
    timeline.trim();
    changes.push(RowChange::Put(Row::Timeline(timeline)));
    changes
}

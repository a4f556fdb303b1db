//! Folds the events of environments into rows.

use super::Event;
use crate::ledger::event;
use crate::ledger::packages::{Package, replaced};
use crate::ledger::rows::{self, Change, Key, Row, Rows};

/// The row changes of an event, besides those that every event makes.
pub(in crate::ledger) fn fold<State: Rows>(
    state: &State,
    event: &event::Event,
    body: &Event,
) -> Result<Vec<Change>, State::Error> {
    let (name, retained, mut changes) = match body {
        Event::Deployed(environment) => {
            let history = Row::Deployment(environment.name.clone(), environment.current.clone());
            let changes = vec![Change::Add(history), Change::Put(Row::Environment(*environment.clone()))];
            (&environment.name, &environment.retained[..], changes)
        }
        Event::Deleted(name) => (name, &[][..], vec![Change::Remove(Key::Environment(name.clone()))]),
    };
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

//! The packages that an environment keeps from expiring, so that it can be rolled back.

use super::timeline::Timeline;
use crate::ledger::packages::PackageId;
use crate::ledger::rows::{self, Rows};

/// How many packages are retained besides the one that runs.
const EARLIER_PACKAGES: usize = 2;

/// A package counts once, so going back and forth between two does not release the third.
pub(super) fn retained(running: Option<PackageId>, before: Option<Vec<PackageId>>) -> Vec<PackageId> {
    let earlier = before.into_iter().flatten().filter(|package| Some(*package) != running);
    running.into_iter().chain(earlier.take(EARLIER_PACKAGES)).collect()
}

/// The same after a report that may be late. A package that was released, and has expired since, is passed over.
pub(super) fn retained_by_time<State: Rows>(
    state: &State,
    timeline: &Timeline,
    before: &[PackageId],
) -> Result<Vec<PackageId>, State::Error> {
    let mut newest_first = timeline.history().rev().map(|deployment| Some(deployment.package.as_ref()?.id));
    let running = newest_first.next().flatten();
    let mut earlier = Vec::new();
    for id in newest_first.flatten().chain(before.iter().copied()).filter(|id| Some(*id) != running) {
        if earlier.len() < EARLIER_PACKAGES
            && !earlier.contains(&id)
            && (before.contains(&id) || rows::package(state, id)?.is_some_and(|package| !package.is_expired()))
        {
            earlier.push(id);
        }
    }
    Ok(retained(running, Some(earlier)))
}

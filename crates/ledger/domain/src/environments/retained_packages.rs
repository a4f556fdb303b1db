//! The packages that an environment keeps from expiring, so that it can be rolled back.

use super::environment::{Deployment, Environment};
use crate::packages::PackageId;
use crate::rows::{self, Rows};

/// How many packages are retained besides the package that runs.
const EARLIER_PACKAGES: usize = 2;

/// The package that runs, and the latest two other packages that ran before it. `history` is oldest first, and ends with what runs.
///
/// A package counts once, so going back and forth between two packages does not release the third. A package that was released is
/// retained again when it is among the latest, unless it has expired since. `before` supplies packages that are older than `history`.
///
/// The event carries the result, so nodes that fold it do not apply this rule, and need not agree on it.
pub(super) fn retained<'a, State: Rows>(
    state: &State,
    history: impl DoubleEndedIterator<Item = &'a Deployment>,
    before: Option<&Environment>,
) -> Result<Vec<PackageId>, State::Error> {
    let before = before.map_or(&[][..], |before| &before.retained);
    let mut newest_first = history.rev().map(|deployment| Some(deployment.package.as_ref()?.id));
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
    Ok(running.into_iter().chain(earlier).collect())
}

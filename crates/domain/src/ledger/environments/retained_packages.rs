//! The packages that an environment keeps from expiring, so that it can be rolled back.

use crate::ledger::packages::PackageId;

/// How many packages are retained besides the one that runs.
const EARLIER_PACKAGES: usize = 2;

/// A package counts once, so going back and forth between two does not release the third.
pub(super) fn retained(running: Option<PackageId>, before: Option<Vec<PackageId>>) -> Vec<PackageId> {
    let earlier = before.into_iter().flatten().filter(|package| Some(*package) != running);
    running.into_iter().chain(earlier.take(EARLIER_PACKAGES)).collect()
}

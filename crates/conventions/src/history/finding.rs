//! What the diff of a revert has shown.

use std::collections::BTreeMap;

use plimsoll_ledger_domain::validation::CommitId;

/// The result for each revert that was examined.
pub type Findings = BTreeMap<CommitId, Finding>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Finding {
    /// The commits that it undoes, beyond those that its message settles. All others are untouched.
    Undoes(Vec<(CommitId, Extent)>),
    /// It changes no file, so only its message counts.
    EmptyDiff,
    /// Why its diff cannot be had. Only its message counts.
    Unavailable(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    Whole,
    Part,
}

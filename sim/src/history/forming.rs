//! What operators saw of a cluster that `cluster init` forms.

use std::time::Duration;

use super::store::Store;

#[derive(Debug, Default)]
pub(crate) struct Forming {
    /// When a call first succeeded.
    pub(crate) formed_at: Option<Duration>,
    /// In order of time.
    pub(crate) sightings: Vec<Sighting>,
    pub(crate) failed_writes: Vec<FailedWrite>,
}

/// The ids under which a node served.
#[derive(Debug, Clone)]
pub(crate) struct Sighting {
    pub(crate) store: Store,
    pub(crate) at: Duration,
    /// `None` unless the node was ready.
    pub(crate) cluster: Option<String>,
    /// `None` unless its ledger was ready.
    pub(crate) ledger: Option<String>,
}

/// A write that a member did not take right after a call had formed the cluster.
#[derive(Debug, Clone)]
pub(crate) struct FailedWrite {
    pub(crate) node: u8,
    pub(crate) at: Duration,
    /// Whether the member said that it has no cluster or no ledger yet.
    pub(crate) is_unformed: bool,
    pub(crate) reason: String,
}

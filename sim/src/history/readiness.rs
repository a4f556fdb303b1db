//! What the nodes said about themselves during a run.

use std::time::Duration;

#[derive(Debug, Default)]
pub(crate) struct Readiness {
    /// In order of time.
    pub(crate) probes: Vec<Probe>,
    /// When the operator was done with a `leave` or a removal.
    pub(crate) changes_of_members: Vec<Duration>,
    pub(crate) refused_leaves: Vec<RefusedLeave>,
}

/// A node that was told to leave, and has stayed.
#[derive(Debug, Clone)]
pub(crate) struct RefusedLeave {
    pub(crate) node: u8,
    pub(crate) asked: Duration,
    pub(crate) told: Duration,
    pub(crate) answer: String,
}

/// One `GET /cluster`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Probe {
    pub(crate) node: u8,
    pub(crate) at: Duration,
    /// How often its host had started a node by then.
    pub(crate) starts: u64,
    pub(crate) node_state: NodeState,
    pub(crate) ledger_state: LedgerState,
    /// The other members that it is not connected to, and those that have closed their ledger.
    pub(crate) missing_members: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeState {
    Ready,
    CatchingUp,
    Fenced,
    /// Any other state, or no answer.
    Other,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LedgerState {
    Ready,
    NotReady,
    /// The node runs only projections, or has not answered.
    Absent,
}

//! The status that a node reports about the ledger.

use std::fmt;

use plimsoll_domain::id::{LedgerId, NodeId};
use plimsoll_domain::projection::Fingerprint;

/// Whether the ledger accepts commands at this node, or why it does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LedgerState {
    None,
    /// This node is not in the Raft membership yet, or the ledger is new, and its voters are not promoted yet.
    Forming,
    /// There is a leader.
    Ready,
    /// There is no leader, or the leader has lost its quorum.
    NoMajority,
    /// The log has an event of a newer version: this node has to be upgraded.
    UpgradeNeeded,
    /// The Raft server has ended, after a failure of the disk or a panic: this node has to be restarted.
    Failed,
    /// This replica has diverged from the majority, or has committed writes that the leader lacks.
    Diverged,
}

impl LedgerState {
    pub const ALL: [Self; 7] =
        [Self::None, Self::Forming, Self::Ready, Self::NoMajority, Self::UpgradeNeeded, Self::Failed, Self::Diverged];

    /// Its name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Forming => "forming",
            Self::Ready => "ready",
            Self::NoMajority => "no_majority",
            Self::UpgradeNeeded => "upgrade_needed",
            Self::Failed => "failed",
            Self::Diverged => "apart",
        }
    }
}

impl fmt::Display for LedgerState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::None => "not formed",
            Self::Forming => "being formed",
            Self::Ready => "ready",
            Self::NoMajority => "without a quorum",
            Self::UpgradeNeeded => "of a newer version than this node",
            Self::Failed => "closed on this node after a failure, until it is restarted",
            Self::Diverged => "different here from that of the other members",
        })
    }
}

/// One node's view of the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LedgerStatus {
    /// The id of this node's ledger, if it has one.
    pub id: Option<LedgerId>,
    /// Another ledger that a member has: a split brain. Both continue until an operator removes one.
    pub other: Option<LedgerId>,
    /// Whether the ledger accepts commands.
    pub state: LedgerState,
    pub leader: Option<NodeId>,
    pub voters: Vec<NodeId>,
    /// The number of applied events, over all tenants.
    pub applied: u64,
    /// The fingerprint of the state. It is equal on nodes that have applied the same events.
    pub digest: Fingerprint,
}

//! The errors of the operations of [`Consensus`](super::Consensus).

use plimsoll_domain::id::{LedgerId, NodeId};
use plimsoll_ledger_domain::Refusal;
use plimsoll_ledger_storage::LedgerError;
use thiserror::Error;

use super::status::LedgerState;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SubmitError {
    /// The rules of the ledger refuse the command.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// There is no ledger, or this node cannot take part in it at the moment.
    #[error("the ledger is {0}")]
    Unavailable(LedgerState),
    /// A member runs an older version, which could not apply the command's event. The command was not executed.
    #[error(
        "a member has a version that does not support this yet: upgrade it first, or remove it with `plimsoll \
         cluster forget` if it will not come back"
    )]
    UpgradeNeeded,
    /// The leader cannot read the data that the command needs. The command was not executed.
    #[error("the leader of the ledger cannot read the data of this request; see the log of that node")]
    Unreadable,
    /// No quorum could be reached. The command was not executed, and never will be.
    #[error(
        "the ledger has no quorum: a majority of its voters cannot be reached, or wrong clocks or full disks keep them \
         from leading. `plimsoll status` shows which"
    )]
    NoMajority,
    /// The command may still commit. A retry with the same id returns its outcome.
    #[error("the outcome was not known in time")]
    OutcomeUnknown,
}

#[derive(Debug, Error)]
pub enum StartError {
    /// The local replica cannot be read or written.
    #[error("cannot open the ledger: {0}")]
    Ledger(#[from] LedgerError),
    /// openraft failed to start, or the task that starts it failed.
    #[error("cannot start the ledger: {0}")]
    Refused(String),
}

#[derive(Debug, Error)]
pub enum FormError {
    /// This node already has a ledger.
    #[error("there is a ledger already, {0}")]
    There(LedgerId),
    /// A member has not agreed: it is unreachable, runs no ledger, or has another ledger.
    #[error("member {0} has not agreed: it cannot be reached, runs with --only projections, or has another ledger")]
    NotAgreed(NodeId),
    /// The ledger exists, but accepts no writes yet. It becomes writable by itself once its voters have joined.
    #[error(
        "the ledger {0} is formed, but not all members have joined it yet: it accepts writes once its voters have \
         joined"
    )]
    NotJoined(LedgerId),
    /// The new ledger cannot be persisted or started.
    #[error(transparent)]
    Start(#[from] StartError),
}

#[derive(Debug, Error)]
pub enum RecoverError {
    /// This node has no ledger.
    #[error("this node has no ledger")]
    None,
    /// The ledger still has a quorum.
    #[error("the ledger has a quorum, or had one a moment ago: there is nothing to recover")]
    HasMajority,
    /// This node is unfit to lead, which may be the only reason why the ledger is not writable.
    #[error(
        "this node cannot lead a ledger: its disk is full or its clock is wrong. Correct that first. If the clock is \
         right by now, restart the node: too few members are left to confirm its time"
    )]
    Unfit,
    /// Another member's log is more up to date.
    #[error("member {0} has more of the ledger than this node: recover it there")]
    Elsewhere(NodeId),
    /// Another member has events that this node lacks, and this node did not get them.
    #[error("member {0} has events that this node lacks, and did not send them: try again")]
    Unanswered(NodeId),
    /// The new ledger cannot be persisted or started.
    #[error(transparent)]
    Start(#[from] StartError),
}

#[derive(Debug, Error)]
pub enum AnswerError {
    /// The local replica cannot be read or written.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The local Raft server has stopped.
    #[error("this node no longer takes part in the ledger: {0}")]
    Ended(String),
}

impl AnswerError {
    pub(super) fn ended(cause: impl std::error::Error) -> Self {
        Self::Ended(cause.to_string())
    }
}

//! The errors of operations on a queue.

use plimsoll_ledger_cluster::blobs::BlobError;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::Refusal;
use plimsoll_ledger_domain::validation::{CommitId, Label};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_scm::ScmError;
use thiserror::Error;

/// An operation on a queue has failed. All operations may be repeated.
#[derive(Debug, Error)]
pub(crate) enum QueueError {
    /// The ledger refuses the command, or has no quorum.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// The local replica cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// A log cannot be stored or read.
    #[error(transparent)]
    Log(#[from] BlobError),
    /// The repository cannot be reached.
    #[error(transparent)]
    Source(#[from] ScmError),
    /// The branch does not exist.
    #[error("the repository has no branch {0}")]
    BranchNotFound(String),
    /// A promotion would drop a commit of somebody else.
    #[error(
        "{reference} is at {commit}, which is not on the branch, and has no green verdict in this ledger: merge that commit, or delete the ref"
    )]
    ForeignCommit { reference: String, commit: CommitId },
    /// A renewal has new output, and no offset.
    #[error("must be the number of bytes of output that were sent before: the log already begins with other output")]
    OutputMisplaced,
    /// The queue takes reports, so an ingest has no request to return.
    #[error("the queue has the runner external, and builds nothing: report a verdict instead")]
    BuildsNothing,
    /// An ingest takes long, and continues in the background.
    #[error("the branch is still being fetched")]
    StillFetching,
}

impl From<Refusal> for QueueError {
    fn from(refusal: Refusal) -> Self {
        Self::Submit(refusal.into())
    }
}

/// Whether two errors differ in their numbers at most. Messages of git have durations and addresses, which are not worth an event each.
pub(super) fn is_same_cause(one: Option<&Label>, other: Option<&Label>) -> bool {
    let words = |error: &Label| {
        // The last word may be an HTTP status.
        let (start, last) = error.as_str().rsplit_once(' ').unwrap_or(("", error.as_str()));
        start.replace(|letter: char| letter.is_ascii_hexdigit(), "") + last
    };
    one.map(words) == other.map(words)
}

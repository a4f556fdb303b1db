//! Why the ledger's engine cannot be read or written. The type is in this crate because the server turns it into a problem document.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_wire::record::RecordError;
use thiserror::Error;

use crate::engine::{BadRow, EngineError, Plane};

#[derive(Debug, Error)]
pub enum LedgerError {
    /// The engine failed. After a failed write the writer must not be used again.
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An event cannot be folded.
    #[error("{detail}")]
    Event { is_newer: bool, detail: String },
    /// A text, or a part of one, is not what its digest names, or not there.
    #[error("the text {0} is missing or damaged")]
    Text(Digest),
    /// Rows of the state contradict each other, or their keys.
    #[error("the state of tenant {tenant} is damaged: {what}")]
    State { tenant: TenantId, what: &'static str },
    /// An earlier write failed, or the copy was closed: it has to be reopened.
    #[error("this node's copy of the ledger has failed or is closed: restart the node")]
    Closed,
    #[error("the ledger has format {found}, and this version reads format {readable}: use the newer version again")]
    Newer { found: u64, readable: u64 },
}

impl LedgerError {
    /// The damage that this error of a read shows, if the engine has not reported it itself.
    pub fn bad_row(&self) -> Option<BadRow> {
        let is_bad = matches!(self, Self::Record(_)) && !self.is_newer();
        is_bad.then(|| BadRow { plane: Plane::Ledger, detail: self.to_string() })
    }

    /// Whether something was met that a newer version has written: nothing after it may be applied by this one.
    pub const fn is_newer(&self) -> bool {
        matches!(self, Self::Event { is_newer: true, .. } | Self::Record(RecordError::Unknown { .. }))
    }
}

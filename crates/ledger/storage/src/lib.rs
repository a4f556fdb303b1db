//! One node's copy of a ledger: its part in the consensus, the events, and the state that is folded from them.
//!
//! All is in one engine, which keeps commits in their order through a crash. So a state is never on the disk without the log that it
//! was made from, and applying needs no sync of its own: changes that a crash loses are applied again from the log.
//!
//! - [`Ledger`] reads, from any thread.
//! - [`LedgerWriter`] writes, and there is one: entries of the log, ballots, and what committed entries change.
//! - [`LedgerDisk`] hands work to the writer, which has a thread or a task.
//! - `tenant_state` is what commands are decided on.
//! - `layout` has the keys.

mod applying;
mod directive_tree;
mod directives;
mod disk;
mod environments;
mod layout;
mod merges;
mod packages;
mod reading;
mod recent_events;
mod renewing;
mod row_changes;
mod tenant_state;
mod uploads;
mod validation;
mod verifying;
mod writer;

use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::ledger::EventError;
use thiserror::Error;

use crate::engine::{BadRow, EngineError, Plane};

pub use self::environments::merge_histories;
pub(crate) use self::layout::COMMITS;
pub use applying::{Outcome, ReadEvent};
pub use directive_tree::DirectiveFolder;
pub use directives::{DirectivePage, OpenPullRequestPage, RevisionPage};
pub use disk::{LedgerDisk, LedgerWork};
pub use packages::{FilePage, PackagePage};
pub use reading::{EventPage, Ledger, LogEnds};
pub use row_changes::AsOf;
pub use tenant_state::TenantState;
pub use verifying::{Moment, Verification, Verified};
pub use writer::LedgerWriter;

#[derive(Debug, Error)]
pub enum LedgerError {
    /// The engine failed. After a failed write the writer must not be used again.
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An event cannot be folded: where it is of a newer version, nothing after it may be applied by this one.
    #[error(transparent)]
    Event(#[from] EventError),
    /// A text, or a part of one, is not what its digest names, or not there.
    #[error("the text {0} is missing or damaged")]
    Text(plimsoll_domain::digest::Digest),
    /// Rows of the state contradict each other, or their keys.
    #[error("the state of tenant {tenant} is damaged: {what}")]
    State { tenant: plimsoll_domain::id::TenantId, what: &'static str },
    /// An earlier write failed, or the copy was closed: it has to be reopened.
    #[error("this node's copy of the ledger has failed or is closed: restart the node")]
    Closed,
    #[error("the ledger has format {found}, and this version reads format {FORMAT}: use the newer version again")]
    Newer { found: u64 },
}

impl LedgerError {
    /// The damage that this error of a read shows, if the engine has not reported it itself.
    pub fn bad_row(&self) -> Option<BadRow> {
        let is_bad = matches!(self, Self::Record(_)) && !self.is_newer();
        is_bad.then(|| BadRow { plane: Plane::Ledger, detail: self.to_string() })
    }

    /// Whether something was met that a newer version has written: nothing after it may be applied by this one.
    pub const fn is_newer(&self) -> bool {
        matches!(self, Self::Event(EventError::UnknownType(_)) | Self::Record(RecordError::Unknown { .. }))
    }
}

/// The format of a ledger's copy: its tables, and what is in them.
pub(crate) const FORMAT: u64 = 1;

#[cfg(test)]
mod tests;

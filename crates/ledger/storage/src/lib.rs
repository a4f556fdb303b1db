//! Internal crate: one node's copy of a ledger: its part in the consensus, the events, and the state that is folded from them.
//!
//! All is in one engine, which keeps commits in their order through a crash. So a state is never on the disk without the log that it
//! was made from, and applying needs no sync of its own: changes that a crash loses are applied again from the log.
//!
//! - [`Ledger`] reads, from any thread.
//! - [`LedgerWriter`] writes, and there is one: entries of the log, ballots, and what committed entries change.
//! - [`LedgerDisk`] hands work to the writer, which has a thread or a task.
//! - `tenant_state` is what commands are decided on.
//! - `layout` has the keys.
//! - [`blobs`] has the contents of files, by their digest.

mod applying;
pub mod blobs;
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

use plimsoll_ledger_wire::record::EventError;

pub use self::environments::merge_histories;
pub use applying::{Outcome, ReadEvent};
pub use directive_tree::DirectiveFolder;
pub use directives::{DirectivePage, OpenPullRequestPage, RevisionPage};
pub use disk::{LedgerDisk, LedgerWork};
pub use packages::{FilePage, PackagePage};
pub use plimsoll_storage::ledger_error::LedgerError;
pub use reading::{EventPage, Ledger, LogEnds};
pub use row_changes::AsOf;
pub use tenant_state::TenantState;
pub use verifying::{Moment, Verification, Verified};
pub use writer::LedgerWriter;

/// The error for an event that this node cannot fold.
#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
pub fn unfoldable(error: EventError) -> LedgerError {
    LedgerError::Event { is_newer: matches!(error, EventError::UnknownType(_)), detail: error.to_string() }
}

/// The format of a ledger's copy: its tables, and what is in them.
pub(crate) const FORMAT: u64 = 1;

#[cfg(test)]
mod tests;

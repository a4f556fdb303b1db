//! Internal crate: the rules of the ledger, which holds the data that needs one total order on all nodes. Like those of the store, they are pure functions.
//!
//! A client's request is a [`Command`]. The leader calls [`decide()`] on its state, which yields an [`Event`] or a refusal. Every node
//! folds the same events in the same order, and so reaches the same [`State`]. Only [`decide()`] checks rules. An event includes its time
//! and all generated ids, so folding is deterministic.
//!
//! The state of a tenant is a set of rows, each a [`Row`] under its [`Key`]. Code that stores, sends or compares the state needs to know no
//! more about it. Each product of the ledger has a module:
//!
//! - [`announcements`]: which deployments were told to pull requests and webhooks.
//! - [`directives`]: texts, with a frozen revision for each pull request.
//! - [`environments`]: which package or commit runs where.
//! - [`packages`]: sets of files that are closed, and then named by one digest.
//! - [`validation`]: branches whose commits are built, and their verdicts.
//! - [`whereabouts`]: how pull requests, commits and packages refer to each other.

pub mod announcements;
mod clock;
mod command;
mod decide;
pub mod directives;
pub mod environments;
mod epochs;
mod event;
mod fold;
mod numbers;
pub mod packages;
pub mod rows;
mod ruling;
mod state;
mod text;
pub mod validation;
pub mod whereabouts;

pub use clock::{BELIEVED_AFTER, LedgerClock, SET_BY_MAX};
pub use command::{Command, CommandBody, CommandId, IdempotencyKey};
pub use decide::{Decision, decide};
pub use epochs::begin_epoch;
pub use event::{Event, EventBody, Origin};
pub use fold::{Applied, Draft, FOLD_VERSION, REMEMBERED_FOR_NANOS};
pub use numbers::{Epoch, Epochs, Expected, RevisionNumber, Sequence, Version};
pub use rows::{Key, PathUse, RetryAnswer, Row, RowChange, Rows, Stored, StreamHead, Unnamed, UsedBlob, epochs};
pub use ruling::Refusal;
pub use state::State;
pub use text::{TEXT_WITHIN_BYTES_MAX, Text};

#[cfg(test)]
mod laws;

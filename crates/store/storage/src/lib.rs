//! Internal crate: a node's durable data.
//!
//! - [`projection`]: the projections, with their feed.
//! - [`engine`]: the seam to a disk, and what is behind it.
//! - [`directory`]: a data directory, locked, with its engine.
//! - [`format`](mod@format): the format of what a directory holds.
//!
//! The store does not know about peers: it merges the facts that it is given, and offers a change feed.

pub mod directory;
pub mod engine;
pub mod error;
pub mod format;
pub mod ledger_error;
pub mod options;
pub mod projection;
pub mod stopwatch;

pub use plimsoll_wire::record::v1::{StoredIdentity, StoredUsage};
pub use projection::{ARTIFACT_REFS_MAX, Accepted, Cursor, Progress};

#[cfg(test)]
mod tests;

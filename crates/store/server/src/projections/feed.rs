//! The change feed, from the log to the bytes of each stream. `docs/internals/change-feed.md` explains the design.
//!
//! A feed is a position and a [`filter`] over one [`source`]. The source keeps a [`cache`] of the log's segments, with one present state for
//! each artifact that they name. Its task reads the end of the log, and wakes the feeds in its [`audience`] that a change concerns.
//!
//! The [`follower`] of a stream moves its position in [`round`]s. The cache decides only what a round costs, and never what its reader learns.

mod audience;
pub(crate) mod binding;
mod cache;
pub(crate) mod filter;
pub(crate) mod follower;
pub(crate) mod origin;
pub(crate) mod reader_progress;
mod round;
pub(crate) mod source;
mod stream_lag;
#[cfg(test)]
mod tests;

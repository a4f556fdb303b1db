//! Managed API tokens. [`TokenStore`] keeps those of one node, and `replication` exchanges them with the other members.
//!
//! They are notes of the store and not facts, because a revocation has to work even with a wrong clock or a full disk.

pub(crate) mod replication;
mod store;

pub use store::{KnownTokens, TokenStore};

//! Internal crate: a node's HTTP server, and the routes of the projection store.
//!
//! - [`http`], [`tasks`], [`metrics`], [`settings`]: the mechanisms that all products share. They know the ledger only by its name, and through [`http::ledger`].
//! - [`projections`]: the routes and tasks of the projection store.
//!
//! The crate `node` adds the ledger's routes and the console.

pub mod fixture;
pub mod http;
pub mod metrics;
pub mod projections;
pub mod settings;
pub mod system_clock;
pub mod tasks;
#[cfg(test)]
mod tests;

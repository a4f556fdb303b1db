//! Internal crate: the kernel of a node, and the projection store on top of it.
//!
//! - [`http`], [`tasks`], [`metrics`], [`settings`]: the mechanisms that all products share. They name no product.
//! - [`projections`]: the routes and tasks of the projection store.
//!
//! The crate `node` adds the products of the ledger and the console.

pub mod fixture;
pub mod http;
pub mod metrics;
pub mod projections;
pub mod settings;
pub mod system_clock;
pub mod tasks;
#[cfg(test)]
mod tests;

//! The repositories that a node follows. Each node fetches them itself, and keeps their history in memory.
//!
//! - `setup`: the repositories of a node, with their upstreams. `real_setup` makes them from the configured `options`, and a simulation
//!   brings its own. `settings` reads the table of the configuration file, and `forge_table` its keys that connect a forge.
//! - `joining` makes one entry of all setups and queues of a repository. `all` has a `Followed` for each, and finds it by its name.
//! - `followed` is what requests use. `schedule` says when to fetch, `fetching` does it, and `graph` builds the history.
//!   `examining` fetches the diffs of reverts.
//! - `routes` is the HTTP API, `tags` serves the routes of validation, and `metrics` has the metrics.

pub mod all;
mod examining;
pub mod fetching;
pub(crate) mod followed;
pub mod forge_table;
pub(crate) mod graph;
mod joining;
pub mod metrics;
pub mod options;
pub mod real_setup;
pub mod routes;
mod schedule;
pub mod settings;
pub mod setup;
mod tags;
#[cfg(test)]
mod tests;

pub use setup::{RepositorySettings, RepositorySetup};

//! Internal to Plimsoll, without a stable API: all communication between nodes.
//!
//! - [`cluster`]: the handle that a node holds. `start` starts the tasks, and `context` is their shared state.
//! - [`net`]: connections and certificates.
//! - [`members`]: admission, the roster, and failure detection.
//! - [`projection`]: replication of the projection plane.
//! - [`managed_tokens`]: managed API tokens, and their replication.
//! - [`ledger`]: what the cluster asks of the ledger, and offers to it.
//! - [`status`]: the data for `plimsoll status`, probes and metrics.
//! - [`clock`] and [`ticker`]: the node's time, and when its periodic checks run.
//! - `server`: the peer port.

pub mod clock;
pub mod cluster;
mod context;
mod counters;
mod error;
pub mod ledger;
pub mod managed_tokens;
pub mod members;
pub mod net;
mod options;
pub mod projection;
mod server;
mod start;
pub mod status;
pub mod ticker;

pub use members::roster::Liveness;

pub use members::cluster_id::found_cluster;

#[cfg(test)]
mod tests;

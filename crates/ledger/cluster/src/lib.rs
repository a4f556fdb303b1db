//! Internal crate: Raft for the ledger, and the replication of the files of packages.
//!
//! - [`ledger_member`]: what the cluster calls. It starts `consensus` and `blobs`.
//! - [`consensus`]: Raft, which orders the events.
//! - [`blobs`]: replication of the files of packages.
//! - `ledger_links` and `link_pool`: the routes that requests take to other members. `rpc_server` answers theirs.

pub mod blobs;
pub mod consensus;
mod ledger_links;
pub mod ledger_member;
mod link_pool;
mod rpc_server;

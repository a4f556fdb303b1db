//! Internal crate: what the ledgers of a cluster's nodes say to each other.
//!
//! - [`ledger_member`]: a node's part in all of this. The cluster calls it, and it starts the next two.
//! - [`consensus`]: Raft, which orders the events.
//! - [`blobs`]: replication of the files of packages.
//! - `ledger_links` and `link_pool`: the routes that requests take to other members. `rpc_server` answers theirs.

pub mod blobs;
pub mod consensus;
mod ledger_links;
pub mod ledger_member;
mod link_pool;
mod rpc_server;

//! The threads and long-running tasks of a node. [`crate::node::RunningNode::stop`] joins all of them.
//!
//! | module | runs |
//! |---|---|
//! | [`writer`] | the thread `plimsoll-writer`, which writes projections |
//! | [`ledger`] | the consensus, and the thread `plimsoll-ledger`, which writes the ledger's copy |
//! | [`background`] | purging, expiry, replication and garbage collection of files, GitHub polling, fetches of repositories, certificate reloads, the disk watchdog |
//! | [`connections`] | the HTTP server, which owns a task for each connection |

pub(crate) mod connections;
pub(crate) mod error;
pub(crate) mod leader;
pub(crate) mod supervisor;
pub(crate) mod writer;

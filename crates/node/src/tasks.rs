//! How the long-running tasks of a node are run. It names no product: each product starts its own tasks here.
//!
//! | module | has |
//! |---|---|
//! | [`supervisor`] | the tasks that start again after a panic, and those whose panic ends the node |
//! | [`health`] | which products are down meanwhile |
//! | [`leader`] | a task that runs only at the leader of the ledger |
//! | [`writer`] | the thread `plimsoll-writer`, which writes projections |
//! | [`connections`] | the task of a server, and a task for each of its connections |

pub(crate) mod connections;
pub(crate) mod error;
pub(crate) mod health;
pub(crate) mod leader;
pub(crate) mod supervisor;
pub(crate) mod writer;

//! How the long-running tasks of a node are run. It names no product: each product starts its own tasks here.
//!
//! | module | has |
//! |---|---|
//! | [`supervisor`] | the tasks that start again after a panic, and those whose panic ends the node |
//! | [`health`] | which products are down meanwhile |
//! | [`writer`] | the thread `plimsoll-writer`, which writes projections |
//! | [`connections`] | the task of a server, and a task for each of its connections |

pub mod connections;
pub mod error;
#[cfg(debug_assertions)]
pub mod faults;
pub mod health;
pub mod supervisor;
pub mod writer;

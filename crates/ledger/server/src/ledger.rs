//! What all products of the ledger share.
//!
//! - [`requests`] and `tagged_reads`: the steps of every read and write.
//! - [`errors`] and [`documented_problems`]: the problems that they answer with.
//! - `leader`: a task that runs only at the leader.
//! - `headers` and `event_pages`: the parts of a request that only the ledger has.
//! - [`node_ledger`]: what the HTTP server asks of the ledger. `proxy` and [`behind_mark`] serve a node whose disk is full.

pub mod behind_mark;
pub mod documented_problems;
pub mod errors;
pub(crate) mod event_pages;
pub(crate) mod headers;
pub(crate) mod leader;
pub mod node_ledger;
mod proxy;
pub mod requests;
pub(crate) mod tagged_reads;

//! Everything that changes a store, behind one queue.
//!
//! A `request` waits in the `queue` of the `writer`, which hands the `committer` as many as the `budget` of a `group` allows. That decides them
//! over a `staging` of the rows, and commits one batch. The `syncer` makes the batch durable, and only then answers.

mod budget;
pub(crate) mod client_writes;
pub(crate) mod committer;
pub(crate) mod engine_recovery;
pub(crate) mod group;
mod head_cache;
pub(crate) mod held_back;
pub(crate) mod key_filter;
pub(crate) mod lookup;
pub(crate) mod losing_contents;
mod peer_facts;
mod purge;
pub(crate) mod queue;
pub(crate) mod repair_order;
mod repairs;
pub(crate) mod reply;
pub(crate) mod request;
pub(crate) mod staging;
mod syncer;
pub(crate) mod writer;

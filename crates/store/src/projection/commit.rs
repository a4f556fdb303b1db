//! Everything that changes a store, behind one queue.
//!
//! A `request` waits in the queue of the `writer`, which hands all waiting requests to the `committer` as a group. That decides them
//! over a `staging` of the rows, and commits one batch. The `syncer` makes the batch durable, and only then answers.

pub(crate) mod client_writes;
pub(crate) mod committer;
pub(crate) mod engine_recovery;
mod head_cache;
pub(crate) mod held_back;
pub(crate) mod key_filter;
pub(crate) mod losing_contents;
mod peer_facts;
mod purge;
pub(crate) mod reply;
pub(crate) mod request;
pub(crate) mod staging;
mod syncer;
pub(crate) mod writer;

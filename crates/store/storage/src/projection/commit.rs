//! Everything that changes a store, behind one queue.
//!
//! A `request` waits in the `queue`. The `writer` takes a group of requests, decides them over a `staging` of the rows, with the help of its
//! `caches`, and commits one batch to the `disk`. The `syncer` makes the batch durable, and only then answers.

pub(crate) mod caches;
pub(crate) mod disk;
pub(crate) mod queue;
pub(crate) mod request;
pub(crate) mod staging;
mod syncer;
pub(crate) mod writer;

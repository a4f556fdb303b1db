//! Stovepipe's gRPC API for post-merge validation, on a listener of its own.
//!
//! It is a second view of the queues that the HTTP API serves, with the same API tokens, rate limits and consistency of reads.
//!
//! - [`server`] accepts and serves connections, and [`router`] hands each call to its service.
//! - `service` has the handlers. They use `history`, `listing` and `projects`, `spelling` for ids, and `status` for errors.

mod history;
mod listing;
pub(crate) mod metrics;
mod projects;
pub mod router;
pub mod server;
mod service;
mod spelling;
mod status;
/// `cargo tidy-up` generates this from `proto/stovepipe.proto`. The result is committed, so users need not build the generator.
#[expect(
    unreachable_pub,
    unused_qualifications,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    clippy::pedantic,
    reason = "it is generated"
)]
mod proto {
    include!("../../proto/stovepipe.rs");

    /// The schema, for reflection.
    pub(super) const DESCRIPTORS: &[u8] = include_bytes!("../../proto/stovepipe.descriptors");
}

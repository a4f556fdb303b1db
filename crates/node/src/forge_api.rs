//! The HTTP client for the APIs of all forges.
//!
//! `api` sends a request to an `address`, `response_class` reads the response, and `rate_limit` tracks pauses. `rate_limited` combines
//! them for pollers. The runner for GitHub Actions combines them in its own way.

pub(crate) mod address;
pub(crate) mod api;
pub(crate) mod forge;
pub(crate) mod link_header;
pub(crate) mod metrics;
pub(crate) mod options;
pub(crate) mod rate_limit;
pub(crate) mod rate_limited;
pub(crate) mod response_class;

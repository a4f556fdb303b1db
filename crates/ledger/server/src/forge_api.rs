//! Calls the APIs of GitHub, GitLab and Gitea, for pollers, comments and the runner for GitHub Actions.
//!
//! A rate limit belongs to a token. So each `account` with that token uses the same session, which has the connection and the `rate_limit`.
//!
//! - `client` sends the requests of an account, and follows redirects within its `address`.
//! - `response_class` says what a response means, `poll_error` explains a failure, and `link_header` finds the next page.
//! - `forge` has the kinds of forges, `options` the connection of a repository, and `metrics` the counters of requests to GitHub.

pub mod account;
pub mod address;
pub(crate) mod client;
pub mod forge;
pub(crate) mod link_header;
pub(crate) mod metrics;
pub mod options;
pub(crate) mod poll_error;
mod rate_limit;
mod response_class;

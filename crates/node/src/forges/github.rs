//! Keeps the state of GitHub pull requests in the ledger up to date.
//!
//! Webhooks arrive within a second, but GitHub does not retry lost ones. So the leader of the ledger also polls each repository, once a
//! minute by default. Both submit the same command as a client's report, with the actor `github`.
//!
//! - `settings` make the `options`.
//! - `routes` receives a webhook, `signature` and `delivery` verify and parse it, and `webhook_reports` finds its pull requests in the ledger.
//! - `poller` polls for a tenant, `repository_poll` one repository; `repository` groups pull requests.
//! - `rate_limited_client` is the poller's client.
//! - `api` sends a request, `response_class` reads the response, and `rate_limit` tracks pauses. The runner for GitHub Actions uses them too.
//! - `records`: the poller's interface to the ledger.

pub(crate) mod api;
pub(crate) mod delivery;
pub(crate) mod link_header;
pub(crate) mod metrics;
mod options;
pub(crate) mod poller;
pub(crate) mod rate_limit;
pub(crate) mod rate_limited_client;
pub(crate) mod records;
mod repository;
mod repository_poll;
pub(crate) mod response_class;
pub(crate) mod routes;
mod secret;
pub(crate) mod settings;
pub(crate) mod signature;
#[cfg(test)]
mod tests;
pub(crate) mod webhook_reports;

pub use options::{ApiAddress, GithubOptions, NotAnApi};
pub(crate) use options::{repositories, secrets, tokens};
pub use repository::ListedRepositories;
pub use secret::Secret;

//! The adapter for GitHub.
//!
//! - `pulls`, `checks` and `deployments` turn its JSON into reports.
//! - `routes` receives a webhook. `delivery` parses one about a pull request, and `webhook_reports` finds that in the ledger.
//! - `settings` make the `options`. With them, `poller` follows the pull requests of a tenant's directives, also in repositories that the
//!   node does not follow. `repository_poll` polls one of those, `repository` groups pull requests, and `records` is their ledger.

pub(super) mod checks;
pub(crate) mod delivery;
pub(super) mod deployments;
mod options;
pub(crate) mod poller;
pub(super) mod pulls;
pub(crate) mod records;
mod repository;
mod repository_poll;
pub(crate) mod routes;
pub(crate) mod settings;
#[cfg(test)]
mod tests;
mod webhook_reports;

pub use options::GithubOptions;
pub(crate) use options::{repositories, secrets, tokens};
pub use repository::ListedRepositories;

pub use crate::forge_api::address::{ApiAddress, NotAnApi};
pub use crate::http::secret::Secret;

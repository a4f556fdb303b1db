//! The adapter for GitHub.
//!
//! - `pulls`, `checks`, `workflow_runs` and `deployments` turn its JSON into reports.
//! - `routes` receives a webhook. `delivery` parses one about a pull request, and `webhook_reports` finds that in the ledger.
//! - `settings` make the `options`. With them, the poller follows the pull requests of a tenant's directives, also in repositories that the
//!   node does not follow. `discovery` chooses those repositories, `repository_poll` is the topic of each, and `repository` has their names.

pub(super) mod checks;
pub(crate) mod delivery;
pub(super) mod deployments;
pub(super) mod discovery;
mod options;
pub(super) mod pulls;
mod repository;
pub(super) mod repository_poll;
pub mod routes;
pub mod settings;
#[cfg(test)]
pub(super) mod tests;
mod webhook_reports;
mod workflow_runs;

pub use options::GithubOptions;
pub(crate) use options::{repositories, secrets, tokens};
pub use plimsoll_server::http::secret::Secret;
pub use repository::ListedRepositories;

pub use crate::forge_api::address::{ApiAddress, NotAnApi};

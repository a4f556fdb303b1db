//! The adapter for Gitea: pull requests and commit statuses. Gitea has no deployments.

pub(super) mod pulls;
pub mod routes;
pub(super) mod statuses;

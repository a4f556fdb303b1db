//! The CI systems that a queue can have as its runner.

pub(super) mod fake;
pub mod github_actions;

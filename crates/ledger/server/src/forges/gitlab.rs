//! The adapter for GitLab: merge requests, pipelines and deployments.

pub(super) mod deployments;
pub(super) mod merge_requests;
pub(super) mod pipelines;
mod proof;
pub mod routes;
mod time;

//! The projection plane: the two endpoints and their neighbours. The store has the data, and `plimsoll_domain::projection` the rules.

pub mod artifact_in_query;
pub mod artifact_index;
pub mod export;
pub(crate) mod feed;
mod lost;
mod metrics;
pub mod plane;
mod purging;
pub mod routes;

use plimsoll_wire::problem::Problem;

use crate::http::extract;

/// Checks the JSON of a transition as a node does that is to take it. Returns the artifact.
///
/// # Errors
/// What the node would answer.
pub fn check_transition(text: &[u8]) -> Result<String, Problem> {
    extract::submission(text).map(|submission| submission.transition.artifact.into()).map_err(|error| *error.problem)
}

//! The response to a write.

use plimsoll_domain::id::{ArtifactId, TransitionId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::Accepted;
use plimsoll_store::error::WriteError;
use plimsoll_wire::http::v1;

use crate::http::error::ApiError;
use crate::projections::plane::ProjectionPlane;

/// Counts the outcome of a write in the metrics, and converts its error.
pub(super) fn count_outcome(
    plane: &ProjectionPlane,
    outcome: Result<Accepted, WriteError>,
) -> Result<Accepted, ApiError> {
    let accepted =
        outcome.map_err(|error| problem(plane, error)).inspect_err(|error| plane.writes.refused(&error.problem))?;
    plane.writes.accepted(&accepted);
    Ok(accepted)
}

/// Names the members that have to be upgraded, if that is why a write was refused.
pub(super) fn problem(plane: &ProjectionPlane, error: WriteError) -> ApiError {
    let earlier: Vec<String> = match (&error, &plane.app.cluster) {
        (WriteError::UpgradeNeeded { protocol, .. }, Some(cluster)) => {
            cluster.members_before(*protocol).iter().map(ToString::to_string).collect()
        }
        _ => Vec::new(),
    };
    let mut error = ApiError::from(error);
    if !earlier.is_empty() {
        error.problem.detail = format!("{}: {}", error.problem.detail, earlier.join(", "));
    }
    error
}

/// The status of an accepted write.
pub(super) const fn status(accepted: &Accepted) -> u16 {
    if accepted.repeated { 200 } else { 201 }
}

/// The body of an accepted write.
pub(super) fn body(artifact: &ArtifactId, transition: &TransitionId, accepted: &Accepted) -> v1::Accepted {
    let token = accepted.token.to_text();
    v1::Accepted {
        artifact_id: artifact.to_string(),
        transition_id: transition.to_string(),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
        superseded: accepted.superseded,
        undone: accepted.is_undone,
    }
}

/// The time in a token's text.
pub(super) fn updated_at(token: &str) -> &str {
    &token[..UnixNanos::TEXT_BYTES]
}

//! The response to a write.

use plimsoll_domain::id::{ArtifactId, TransitionId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::Accepted;
use plimsoll_storage::error::WriteError;
use plimsoll_wire::http::v1;

use crate::http::error::ApiError;
use crate::projections::plane::ProjectionPlane;

/// Counts the outcome of a write in the metrics, and converts its error.
pub(super) fn count_outcome(
    plane: &ProjectionPlane,
    outcome: Result<Accepted, WriteError>,
) -> Result<Accepted, ApiError> {
    let accepted = outcome.map_err(ApiError::from).inspect_err(|error| plane.writes.refused(&error.problem))?;
    plane.writes.accepted(&accepted);
    Ok(accepted)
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
        purged: accepted.is_purged,
    }
}

/// The time in a token's text.
pub(super) fn updated_at(token: &str) -> &str {
    &token[..UnixNanos::TEXT_BYTES]
}

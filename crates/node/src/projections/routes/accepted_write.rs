//! The response to a write, and the wait for the replicas that `Plimsoll-Ack` asks for.

use std::time::Duration;

use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::projection::acknowledging::Awaiting;
use plimsoll_domain::id::{ArtifactId, TenantId, TransitionId};
use plimsoll_domain::projection::FactKey;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::Accepted;
use plimsoll_store::error::WriteError;
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;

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
fn problem(plane: &ProjectionPlane, error: WriteError) -> ApiError {
    let cluster = plane.app.cluster.as_ref().filter(|_| matches!(error, WriteError::UpgradeNeeded { .. }));
    let mut error = ApiError::from(error);
    let earlier: Vec<String> =
        cluster.iter().flat_map(|cluster| cluster.earlier_releases()).map(|node| node.to_string()).collect();
    if !earlier.is_empty() {
        error.problem.detail = format!("{}: {}", error.problem.detail, earlier.join(", "));
    }
    error
}

/// Whether acknowledgements of this node's feed can confirm enough replicas, at one moment.
#[derive(Clone, Copy)]
pub(super) struct FeedAcks {
    wanted: u32,
    has_enough: bool,
}

impl FeedAcks {
    /// They can if enough members for `wanted` replicas follow the feed directly.
    pub(super) fn now(plane: &ProjectionPlane, wanted: u32) -> Self {
        let has_enough = plane.app.cluster.as_ref().is_none_or(|cluster| wanted <= cluster.acknowledging_members());
        Self { wanted, has_enough }
    }

    /// Whether they confirm this write, which needs to be stamped here.
    pub(super) const fn of(self, accepted: &Accepted) -> bool {
        self.wanted <= 1 || (self.has_enough && accepted.is_changed)
    }
}

/// Says, before writing, that other members' disks are waited for.
pub(super) fn awaiting(plane: &ProjectionPlane, wanted: u32) -> Option<Awaiting> {
    plane.app.cluster.as_ref().filter(|_| wanted > 1).map(|cluster| cluster.awaiting())
}

/// Waits until `wanted` members, this one among them, have everything that this node has stamped.
pub(super) async fn replicated(plane: &ProjectionPlane, wanted: u32) -> Result<(), ApiError> {
    let Some((cluster, patience)) = replicas(plane, wanted)? else { return Ok(()) };
    enough(cluster.replicated(wanted, patience).await, wanted, cluster)
}

/// Waits until `wanted` members, this one among them, have each of some transitions that are here, wherever they were stamped. There is an
/// outcome for each.
pub(super) async fn transitions_replicated(
    plane: &ProjectionPlane,
    tenant: &TenantId,
    transitions: &[&TransitionId],
    wanted: u32,
) -> Vec<Result<(), ApiError>> {
    match replicas(plane, wanted) {
        Ok(Some((cluster, patience))) => {
            let keys: Vec<_> = transitions.iter().map(|id| FactKey::of_transition(tenant, id)).collect();
            match cluster.replicated_facts(&keys, wanted, patience).await {
                Ok(counts) => counts.into_iter().map(|members| enough(members, wanted, cluster)).collect(),
                Err(error) => vec![Err(error.into()); transitions.len()],
            }
        }
        Ok(None) => vec![Ok(()); transitions.len()],
        Err(error) => vec![Err(error); transitions.len()],
    }
}

/// The cluster to wait for, and the timeout; `None` if this node alone is enough.
fn replicas(plane: &ProjectionPlane, wanted: u32) -> Result<Option<(&Cluster, Duration)>, ApiError> {
    match &plane.app.cluster {
        _ if wanted <= 1 => Ok(None),
        None => Err(under_replicated(1, wanted, 1)),
        // The cluster is too small, so waiting is useless.
        Some(cluster) if cluster.size() < wanted => Ok(Some((cluster, Duration::ZERO))),
        Some(cluster) => Ok(Some((cluster, plane.settings.ack_timeout))),
    }
}

fn enough(members: u32, wanted: u32, cluster: &Cluster) -> Result<(), ApiError> {
    if members >= wanted { Ok(()) } else { Err(under_replicated(members, wanted, cluster.size())) }
}

fn under_replicated(members: u32, wanted: u32, size: u32) -> ApiError {
    ApiError::new(
        Kind::UnderReplicated,
        format!(
            "the transition is accepted, and is on the disks of {members} of the {wanted} requested members so far; \
             the cluster has {size}"
        ),
    )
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
    }
}

/// The time in a token's text.
pub(super) fn updated_at(token: &str) -> &str {
    &token[..UnixNanos::TEXT_BYTES]
}

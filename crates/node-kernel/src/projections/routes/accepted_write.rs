//! The response to a write, and the wait for the replicas that `Plimsoll-Ack` asks for.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::projection::acknowledging::{Ack, Awaiting};
use plimsoll_domain::id::{ArtifactId, TransitionId};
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

/// What a client has written.
#[derive(Clone, Copy)]
pub(super) enum Written {
    Transition,
    Retirement,
}

/// The wait of one request for the disks of other members. While it exists, followers acknowledge this node's feed without delay.
pub(super) struct Replication {
    plane: Arc<ProjectionPlane>,
    ack: Ack,
    written: Written,
    _awaiting: Option<Awaiting>,
}

/// Whether acknowledgements of this node's feed can confirm enough replicas, at one moment.
#[derive(Clone, Copy)]
pub(super) struct FeedAcks {
    ack: Ack,
    has_enough: bool,
}

impl FeedAcks {
    /// Whether they confirm this write, which needs to be stamped here.
    pub(super) const fn of(self, accepted: &Accepted) -> bool {
        self.ack.is_local() || (self.has_enough && accepted.is_changed)
    }
}

impl Replication {
    /// Call this before the write.
    pub(super) fn begin(plane: &Arc<ProjectionPlane>, ack: Ack, written: Written) -> Self {
        let _awaiting = if ack.is_local() { None } else { plane.app.cluster.as_ref().map(Cluster::awaiting) };
        Self { plane: Arc::clone(plane), ack, written, _awaiting }
    }

    /// The feed can confirm a write if enough members or regions follow it directly.
    pub(super) fn feed_acks(&self) -> FeedAcks {
        let has_followers = |cluster: &Cluster| self.ack.wanted() <= cluster.ack_followers(self.ack);
        FeedAcks {
            ack: self.ack,
            has_enough: self.ack.is_local() || self.plane.app.cluster.as_ref().is_none_or(has_followers),
        }
    }

    /// Waits for the replicas of a single write, which is stored under `key`.
    pub(super) async fn of_write(&self, accepted: &Accepted, key: impl FnOnce() -> FactKey) -> Result<(), ApiError> {
        if self.feed_acks().of(accepted) {
            self.of_feed().await
        } else {
            self.of_facts(&[key()]).await.into_iter().collect()
        }
    }

    /// Waits for the replicas of everything that this node has stamped.
    pub(super) async fn of_feed(&self) -> Result<(), ApiError> {
        let Some((cluster, patience)) = self.replicas()? else { return Ok(()) };
        self.enough(cluster.replicated(self.ack, patience).await, cluster)
    }

    /// Waits for the replicas of some facts that are here, wherever they were stamped. There is an outcome for each.
    pub(super) async fn of_facts(&self, keys: &[FactKey]) -> Vec<Result<(), ApiError>> {
        match self.replicas() {
            Ok(Some((cluster, patience))) => match cluster.replicated_facts(keys, self.ack, patience).await {
                Ok(counts) => counts.into_iter().map(|count| self.enough(count, cluster)).collect(),
                Err(error) => vec![Err(error.into()); keys.len()],
            },
            Ok(None) => vec![Ok(()); keys.len()],
            Err(error) => vec![Err(error); keys.len()],
        }
    }

    /// The cluster to wait for, and the timeout; `None` if this node alone is enough.
    fn replicas(&self) -> Result<Option<(&Cluster, Duration)>, ApiError> {
        match &self.plane.app.cluster {
            _ if self.ack.is_local() => Ok(None),
            None => Err(self.under_replicated(1, 1)),
            // The cluster is too small, so waiting is useless.
            Some(cluster) if cluster.ack_capacity(self.ack) < self.ack.wanted() => Ok(Some((cluster, Duration::ZERO))),
            Some(cluster) => Ok(Some((cluster, self.plane.settings.ack_timeout))),
        }
    }

    fn enough(&self, count: u32, cluster: &Cluster) -> Result<(), ApiError> {
        if count >= self.ack.wanted() {
            Ok(())
        } else {
            Err(self.under_replicated(count, cluster.ack_capacity(self.ack)))
        }
    }

    fn under_replicated(&self, count: u32, capacity: u32) -> ApiError {
        let written = match self.written {
            Written::Transition => "transition",
            Written::Retirement => "deletion",
        };
        let disks = match self.ack {
            Ack::Members(wanted) => format!("the disks of {count} of the {wanted} requested members"),
            Ack::Regions(wanted) => format!("disks in {count} of the {wanted} requested regions"),
        };
        let detail = format!("the {written} is accepted, and is on {disks} so far; the cluster has {capacity}");
        ApiError::new(Kind::UnderReplicated, detail)
    }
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

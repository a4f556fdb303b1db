//! The wait of a write for the disks of other members: those that `Plimsoll-Ack` asks for, or by default that of one neighbour.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::response::{IntoResponseParts, ResponseParts};
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::projection::acknowledging::{Ack, Awaiting};
use plimsoll_domain::projection::FactKey;
use plimsoll_storage::Accepted;
use plimsoll_wire::problem::Kind;

use crate::http::error::ApiError;
use crate::http::response::COPIES;
use crate::projections::plane::ProjectionPlane;

/// The number of disks that are known to have a write. In a response, it is the header `Plimsoll-Copies`.
#[derive(Clone, Copy)]
pub(super) struct Copies(pub(super) u32);

impl IntoResponseParts for Copies {
    type Error = Infallible;

    fn into_response_parts(self, mut parts: ResponseParts) -> Result<ResponseParts, Infallible> {
        parts.headers_mut().insert(COPIES, self.0.into());
        Ok(parts)
    }
}

/// What a client has written.
#[derive(Clone, Copy)]
pub(super) enum Written {
    Transition,
    Retirement,
    Repair,
}

/// The wait of one request. While it exists, the members that it waits for acknowledge this node's feed without delay.
pub(super) struct Replication {
    plane: Arc<ProjectionPlane>,
    ack: Option<Ack>,
    written: Written,
    _awaiting: Option<Awaiting>,
}

/// The members that a request waits for.
enum Wait<'a> {
    None,
    Neighbour(&'a Cluster),
    /// With the timeout.
    Requested(&'a Cluster, Ack, Duration),
}

impl Replication {
    /// Call this before the write. `ack` is `None` if the request has no `Plimsoll-Ack`.
    pub(super) fn begin(plane: &Arc<ProjectionPlane>, ack: Option<Ack>, written: Written) -> Self {
        let cluster = plane.app.cluster.as_ref().filter(|_| !ack.is_some_and(Ack::is_local));
        Self { plane: Arc::clone(plane), ack, written, _awaiting: cluster.map(|cluster| cluster.awaiting(ack)) }
    }

    /// Whether enough members or regions follow this node's feed directly. Otherwise its acknowledgements cannot confirm a write.
    pub(super) fn can_use_feed(&self) -> bool {
        match self.wait() {
            Ok(Wait::Requested(cluster, ack, _)) => ack.wanted() <= cluster.ack_followers(ack),
            _ => true,
        }
    }

    /// Waits for the copies of a single write, which is stored under `key`.
    pub(super) async fn of_write(
        &self,
        accepted: &Accepted,
        key: impl FnOnce() -> FactKey,
    ) -> Result<Copies, ApiError> {
        match accepted.stored_at.filter(|_| self.can_use_feed()) {
            Some(sequence) => self.of_feed(sequence, 1).await,
            None => self.of_fact(key()).await,
        }
    }

    /// Waits for the copies of some writes that this node has just stamped. The last of them is stored at `sequence`.
    pub(super) async fn of_feed(&self, sequence: u64, writes: usize) -> Result<Copies, ApiError> {
        match self.wait()? {
            Wait::None => Ok(Copies(1)),
            Wait::Neighbour(cluster) => Ok(by_default(cluster, cluster.second_copy(sequence).await, writes)),
            Wait::Requested(cluster, ack, patience) => {
                self.enough(cluster, ack, cluster.replicated(sequence, ack, patience).await)
            }
        }
    }

    pub(super) async fn of_fact(&self, key: FactKey) -> Result<Copies, ApiError> {
        self.of_facts(&[key]).await.pop().expect("there is an outcome for each key")
    }

    /// Waits for the copies of some facts that are here, wherever they were stamped. There is an outcome for each.
    pub(super) async fn of_facts(&self, keys: &[FactKey]) -> Vec<Result<Copies, ApiError>> {
        let of_all = match self.wait() {
            Ok(Wait::None) => Ok(Copies(1)),
            Ok(Wait::Neighbour(cluster)) => match cluster.second_copy_of_facts(keys).await {
                Ok(copies) => Ok(by_default(cluster, copies, keys.len())),
                Err(error) => Err(error.into()),
            },
            Ok(Wait::Requested(cluster, ack, patience)) => match cluster.replicated_facts(keys, ack, patience).await {
                Ok(counts) => return counts.into_iter().map(|count| self.enough(cluster, ack, count)).collect(),
                Err(error) => Err(error.into()),
            },
            Err(error) => Err(error),
        };
        vec![of_all; keys.len()]
    }

    fn wait(&self) -> Result<Wait<'_>, ApiError> {
        match (&self.plane.app.cluster, self.ack) {
            (_, Some(ack)) if ack.is_local() => Ok(Wait::None),
            (None, None) => Ok(Wait::None),
            (None, Some(ack)) => Err(self.under_replicated(ack, 1, 1)),
            (Some(cluster), None) => Ok(Wait::Neighbour(cluster)),
            // The cluster is too small, so waiting is useless.
            (Some(cluster), Some(ack)) if cluster.ack_capacity(ack) < ack.wanted() => {
                Ok(Wait::Requested(cluster, ack, Duration::ZERO))
            }
            (Some(cluster), Some(ack)) => Ok(Wait::Requested(cluster, ack, self.plane.settings.ack_timeout)),
        }
    }

    /// `count` is of members or of regions. Each region that has the write has it on one disk at least.
    fn enough(&self, cluster: &Cluster, ack: Ack, count: u32) -> Result<Copies, ApiError> {
        if count >= ack.wanted() {
            Ok(Copies(count))
        } else {
            Err(self.under_replicated(ack, count, cluster.ack_capacity(ack)))
        }
    }

    fn under_replicated(&self, ack: Ack, count: u32, capacity: u32) -> ApiError {
        let written = match self.written {
            Written::Transition => "transition",
            Written::Retirement => "deletion",
            Written::Repair => "step of the repair",
        };
        let disks = match ack {
            Ack::Members(wanted) => format!("the disks of {count} of the {wanted} requested members"),
            Ack::Regions(wanted) => format!("disks in {count} of the {wanted} requested regions"),
        };
        let detail = format!("the {written} is accepted, and is on {disks} so far; the cluster has {capacity}");
        ApiError::new(Kind::UnderReplicated, detail)
    }
}

fn by_default(cluster: &Cluster, copies: u32, writes: usize) -> Copies {
    if copies == 1 && writes > 0 {
        cluster.record_answer_alone(writes);
    }
    Copies(copies)
}

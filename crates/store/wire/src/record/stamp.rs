//! Stamps and places, as all versions of records have them.

use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Place;
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use serde::{Deserialize, Serialize};

use super::RecordError;

#[derive(Serialize, Deserialize)]
pub(super) struct StampV1(u64, u64);

impl From<Timestamp> for StampV1 {
    fn from(stamp: Timestamp) -> Self {
        Self(stamp.time.get(), stamp.node.number())
    }
}

impl From<StampV1> for Timestamp {
    fn from(StampV1(time, node): StampV1) -> Self {
        Self { time: UnixNanos::new(time), node: NodeId::new(node) }
    }
}

pub(super) fn place(occurred_at: Option<u64>, stamp: Timestamp) -> Result<Place, RecordError> {
    let occurred_at = occurred_at.map(UnixNanos::new);
    Some(Place::new(occurred_at, stamp)).filter(|place| place.occurred_at() == occurred_at).ok_or(RecordError::Stamps)
}

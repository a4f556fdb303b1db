//! The data of the event for a change, which is the same for all its readers.

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::status_group;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::projection::{Change, Position};
use plimsoll_wire::http::v1;

pub(super) struct EncodedChange {
    pub(super) artifact: ArtifactId,
    /// The sequence of its fact.
    pub(super) sequence: u64,
    pub(super) position: Position,
    pub(super) stamp: UnixNanos,
    /// JSON.
    pub(super) data: String,
}

impl EncodedChange {
    pub(super) fn of(change: &Change) -> Self {
        let version = change.token.to_text();
        let is_retired = change.status.is_none();
        let data = v1::Change {
            artifact_id: change.artifact.to_string(),
            committed_version: (!is_retired).then(|| version.clone()),
            status: change.status.as_ref().map(ToString::to_string),
            group: change.status.as_ref().map(|status| status_group(status.as_str())),
            since: change.since.map(UnixNanos::to_text),
            title: change.metadata.title.as_ref().map(ToString::to_string),
            url: change.metadata.url.as_ref().map(ToString::to_string),
            attributes: change.metadata.attributes_json(),
            retired_version: is_retired.then_some(version),
        };
        let data = serde_json::to_string(&data).expect("texts are JSON");
        Self {
            artifact: change.artifact.clone(),
            sequence: change.sequence,
            position: change.position,
            stamp: change.token.stamp.time,
            data,
        }
    }
}

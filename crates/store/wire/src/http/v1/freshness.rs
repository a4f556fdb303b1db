//! The JSON in which the change feed says how current it is.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::FreshnessState;
use crate::typed_fields;

/// Whether a reader may lack changes that other nodes have accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Freshness {
    /// `current`: replication works normally. `stale`: the reader may lack changes of some members. `cut_off`: the cluster has other
    /// regions, and all of them are missing. `catching_up`: a resumed feed is still sending the changes that its reader has missed.
    #[schema(value_type = FreshnessState)]
    pub state: String,
    /// The reader has all changes that are older than this many milliseconds; `null` if that is unknown.
    #[schema(required = true)]
    pub staleness_ms: Option<u64>,
    /// The regions from which the node has received no data lately, sorted by name.
    pub regions_missing: Vec<String>,
    /// The age of the newest data from any of these regions, in milliseconds. Absent if none has arrived since the node started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub no_contact_ms: Option<u64>,
    /// The regions that are not missing, but have a member from which the node has received no data lately, sorted by name. The node's
    /// own region may be one of them. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub regions_degraded: Vec<String>,
}

/// The data of a `position` event in the change feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FeedHeartbeat {
    /// The time at the node, RFC 3339. A page dates its edits by it.
    pub time: String,
    /// The longest time until the next `position` event, in milliseconds.
    pub heartbeat_ms: u64,
    /// The age of the stream when the node sent this event, in milliseconds. With it a reader can tell how long the event was delayed.
    pub elapsed_ms: u64,
    /// How current a reader is that has applied all events up to this one.
    pub freshness: Freshness,
    /// Present, and `true`, while the stream is sending the changes that its reader has missed, or the node is fetching those that it has
    /// missed itself. Unlike the state `catching_up`, it also shows at a node that is stale or cut off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub catching_up: bool,
    /// The staleness beyond which a reader is not current, in milliseconds. A reader adds the time since this event to `staleness_ms`.
    pub staleness_max_ms: u64,
    /// The id of the node's cluster. It changes with a restore, and when a single node starts on an empty data directory. During an upgrade, a
    /// node that still runs the previous release leaves it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cluster_id: Option<String>,
}

typed_fields! {
    Freshness.state: FreshnessState;
}

//! The staleness headers of reads: this node may not have the latest writes of other nodes yet.

use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue, header};
use plimsoll_cluster::status::Freshness;
use plimsoll_domain::id::Region;

use crate::http::app::App;

/// The response includes everything that any member had this many milliseconds ago.
pub const STALENESS_MS: HeaderName = HeaderName::from_static("plimsoll-staleness-ms");

/// The regions from which nothing has come lately.
pub(crate) const REGIONS_MISSING: HeaderName = HeaderName::from_static("plimsoll-regions-missing");

/// The regions that are not missing, but have a member from which nothing has come lately.
pub(crate) const REGIONS_DEGRADED: HeaderName = HeaderName::from_static("plimsoll-regions-degraded");

/// The verdict of a member of a cluster: `current`, `stale` or `cut_off`.
pub(crate) const FRESHNESS: HeaderName = HeaderName::from_static("plimsoll-freshness");

/// Where some member has not been heard of since the node started.
const UNKNOWN: HeaderValue = HeaderValue::from_static("unknown");

/// A node alone is never behind.
const NONE: HeaderValue = HeaderValue::from_static("0");

/// How current the node's statuses are now.
pub fn of_node(app: &App) -> Freshness {
    match &app.cluster {
        Some(cluster) => cluster.freshness(),
        // A member that was started without its peer settings cannot know how stale it is.
        None if app.lacks_peer_port => Freshness::default(),
        None => Freshness::ALONE,
    }
}

/// The staleness of reads at the start of a request.
pub(crate) enum Age {
    /// A node alone is never behind.
    Alone,
    /// A node of a cluster: as it was when the request came, for what came later may not be in the answer.
    Of(Freshness),
}

impl Age {
    pub(crate) fn now(app: &App) -> Self {
        let is_alone = app.cluster.is_none() && !app.lacks_peer_port;
        if is_alone { Self::Alone } else { Self::Of(of_node(app)) }
    }

    /// Sets the staleness headers, adding the time that the request `took`.
    pub(crate) fn set_headers(self, took: Duration, headers: &mut HeaderMap) {
        let Self::Of(Freshness { state, staleness, regions_missing, regions_degraded, .. }) = self else {
            headers.insert(STALENESS_MS, NONE);
            return;
        };
        headers.insert(STALENESS_MS, staleness_header(staleness.map(|staleness| staleness + took)));
        headers.insert(FRESHNESS, HeaderValue::from_static(state.name()));
        name_regions(headers, REGIONS_MISSING, &regions_missing);
        name_regions(headers, REGIONS_DEGRADED, &regions_degraded);
    }
}

fn name_regions(headers: &mut HeaderMap, name: HeaderName, regions: &[Region]) {
    if regions.is_empty() {
        return;
    }
    let names: Vec<&str> = regions.iter().map(Region::as_str).collect();
    headers.insert(name, HeaderValue::try_from(names.join(", ")).expect("regions are of visible ASCII"));
    // A 304 cannot remove a header from a browser's cache, so a stored warning would outlive the partition.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
}

/// The value of [`STALENESS_MS`].
pub fn staleness_header(staleness: Option<Duration>) -> HeaderValue {
    staleness.map_or(UNKNOWN, |staleness| HeaderValue::from(millis_rounded_up(staleness)))
}

/// Staleness is rounded up, as it is an upper bound.
pub(crate) fn millis_rounded_up(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}

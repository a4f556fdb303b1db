//! Whether the statuses that a node has returned are current.
//!
//! A node that has lost contact with other members goes on serving reads, and says so in their headers. The client only reports this: a
//! stale node is no reason to fail over.

use std::sync::{Arc, Mutex, PoisonError};

use http::HeaderMap;
use plimsoll_wire::http::v1::{Freshness, FreshnessState};

use crate::call::{Call, Client};
use crate::error::Error;

/// Records how current a group of reads was, such as the pages of a list. Clones share the record.
///
/// ```no_run
/// # async fn example(client: plimsoll_client::Client) -> Result<(), plimsoll_client::Error> {
/// let tracker = plimsoll_client::FreshnessTracker::default();
/// let projection = client.with_freshness_tracker(&tracker).projection("spec-login-flow").await?;
/// if tracker.is_stale() {
///     eprintln!("the status {} may be stale", projection.status);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct FreshnessTracker {
    worst: Arc<Mutex<Option<Freshness>>>,
}

impl FreshnessTracker {
    /// The freshness of the least current read so far: `current`, `stale` or `cut_off`. `None` if no response has reported one.
    #[must_use]
    pub fn worst(&self) -> Option<Freshness> {
        self.worst.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether any of the reads came from a node that was stale or cut off.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.worst().is_some_and(|worst| worst.state() != FreshnessState::Current)
    }

    pub(crate) fn record(&self, headers: &HeaderMap) {
        let Some(freshness) = from_headers(headers) else { return };
        let severity = |freshness: &Freshness| (freshness.state(), freshness.staleness_ms.unwrap_or(u64::MAX));
        let mut worst = self.worst.lock().unwrap_or_else(PoisonError::into_inner);
        if worst.as_ref().is_none_or(|worst| severity(&freshness) >= severity(worst)) {
            *worst = Some(freshness);
        }
    }
}

impl Client {
    /// Asks the node in use how current its statuses are, with one attempt at a small read. `None` if the response does not say.
    ///
    /// # Errors
    /// The request was rejected, or the node did not respond.
    pub async fn freshness(&self) -> Result<Option<Freshness>, Error> {
        let at = self.shared().pool.pick().await;
        let tracker = FreshnessTracker::default();
        let call = Call::get("/projections?limit=1".to_owned());
        self.with_freshness_tracker(&tracker).call_once(at, &call).await?;
        Ok(tracker.worst())
    }
}

/// `None` if the response does not report its staleness.
fn from_headers(headers: &HeaderMap) -> Option<Freshness> {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let staleness_ms = header("plimsoll-staleness-ms")?.parse().ok();
    let regions_missing = region_names(header("plimsoll-regions-missing"));
    let regions_degraded = region_names(header("plimsoll-regions-degraded"));
    // A single node is always current, and does not say so.
    let state = header("plimsoll-freshness").map_or(FreshnessState::Current, known_state);
    Some(Freshness { state: state.to_string(), staleness_ms, regions_missing, no_contact_ms: None, regions_degraded })
}

fn region_names(header: Option<&str>) -> Vec<String> {
    let names = header.unwrap_or_default().split(',').map(str::trim);
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// A state that this client does not know counts as stale.
pub(crate) fn known_state(text: &str) -> FreshnessState {
    match FreshnessState::of(text) {
        FreshnessState::Other => FreshnessState::Stale,
        state => state,
    }
}

//! Whether a follower is connected, and how current it is.

use std::time::Duration;

use http::HeaderMap;
use plimsoll_wire::http::v1::{FeedHeartbeat, Freshness, FreshnessState};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::delay::Delay;
use crate::call::Client;
use crate::endpoint_choice::EndpointIndex;
use crate::freshness::{from_headers, known_state};
use crate::route::{Affinity, NODE};

/// How often a node before 0.1.7 is asked for its freshness. Its heartbeats come as often.
const POLL_INTERVAL: Duration = Duration::from_secs(15);

/// The node sends its own verdict when the staleness reaches its limit. This is the time for that to arrive.
const VERDICT_GRACE: Duration = Duration::from_millis(750);

/// The state of a follower of the change feed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum FeedStatus {
    /// No node has sent a position yet, or the connection is broken or silent. The follower is trying to connect.
    Disconnected,
    /// Changes arrive. A state that this version does not know is reported as `stale`.
    Connected(Freshness),
}

impl FeedStatus {
    /// Whether the two have the same state, and the same missing and degraded regions. Their ages differ with each heartbeat.
    #[must_use]
    pub fn is_same_state(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Connected(one), Self::Connected(other)) => {
                one.state == other.state
                    && one.regions_missing == other.regions_missing
                    && one.regions_degraded == other.regions_degraded
            }
            _ => self == other,
        }
    }
}

/// The freshness of one connection. It comes from the heartbeats, or from the headers of reads if the heartbeats have none.
pub(super) struct StreamFreshness {
    latest: Freshness,
    /// `None` for a node before 0.1.8.
    staleness_max: Option<Duration>,
    delay: Delay,
    polling: Option<Polling>,
}

struct Polling {
    /// Reaches the node of the stream, even behind a load balancer.
    client: Client,
    next_at: Instant,
    response: Option<oneshot::Receiver<Freshness>>,
}

impl StreamFreshness {
    /// Starts with the response headers of the stream. A node that reports nothing at all counts as current.
    pub(super) fn new(client: &Client, headers: &HeaderMap) -> Self {
        let Some(latest) = from_headers(headers) else {
            let state = FreshnessState::Current.to_string();
            let latest = Freshness {
                state,
                staleness_ms: None,
                regions_missing: Vec::new(),
                no_contact_ms: None,
                regions_degraded: Vec::new(),
            };
            return Self { latest, staleness_max: None, delay: Delay::begin(), polling: None };
        };
        let client = client.with_affinity(headers.get(NODE).cloned().map_or(Affinity::Any, Affinity::Only));
        let polling = Polling { client, next_at: Instant::now() + POLL_INTERVAL, response: None };
        Self { latest, staleness_max: None, delay: Delay::begin(), polling: Some(polling) }
    }

    pub(super) fn status(&self) -> FeedStatus {
        if self.delay.is_excessive() || self.has_expired() {
            return FeedStatus::Connected(doubted(&self.latest));
        }
        let delay_ms = u64::try_from(self.delay.duration.as_millis()).unwrap_or(u64::MAX);
        let staleness_ms = self.latest.staleness_ms.map(|reported| reported.saturating_add(delay_ms));
        FeedStatus::Connected(Freshness { staleness_ms, ..self.latest.clone() })
    }

    /// Whether the staleness of the node and the time since its report add up to too much.
    fn has_expired(&self) -> bool {
        let Some((staleness_ms, staleness_max)) = self.latest.staleness_ms.zip(self.staleness_max) else {
            return false;
        };
        let staleness = Duration::from_millis(staleness_ms).saturating_add(self.delay.age());
        self.latest.state() == FreshnessState::Current && staleness > staleness_max.saturating_add(VERDICT_GRACE)
    }

    pub(super) fn note_heartbeat(&mut self, heartbeat: FeedHeartbeat) {
        self.staleness_max = heartbeat.staleness_max_ms.map(Duration::from_millis);
        self.delay.note_heartbeat(&heartbeat);
        let Some(freshness) = heartbeat.freshness else { return };
        self.latest = Freshness { state: known_state(&freshness.state).to_string(), ..freshness };
        self.polling = None;
    }

    /// Takes the result of the last read, and starts the next one when it is due. A read is a task of its own, which ends within the
    /// client's timeout, so that it delays no change.
    pub(super) fn poll(&mut self, at: EndpointIndex) {
        let Some(polling) = &mut self.polling else { return };
        if let Some(response) = &mut polling.response
            && let Ok(freshness) = response.try_recv()
        {
            self.latest = freshness;
        }
        if Instant::now() < polling.next_at {
            return;
        }
        let (sender, response) = oneshot::channel();
        polling.response = Some(response);
        polling.next_at = Instant::now() + POLL_INTERVAL;
        let client = polling.client.clone();
        let unconfirmed = doubted(&self.latest);
        tokio::spawn(async move {
            let freshness = client.freshness_at(at).await.ok().flatten();
            // The stream may have ended meanwhile.
            let _ = sender.send(freshness.unwrap_or(unconfirmed));
        });
    }
}

/// What remains of a report that is too old to be trusted.
fn doubted(reported: &Freshness) -> Freshness {
    let state = match reported.state() {
        FreshnessState::CutOff => FreshnessState::CutOff,
        _ => FreshnessState::Stale,
    };
    Freshness { state: state.to_string(), staleness_ms: None, ..reported.clone() }
}

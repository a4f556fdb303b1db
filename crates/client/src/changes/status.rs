//! Whether a follower is connected, and how current it is.

use std::time::Duration;

use plimsoll_wire::http::v1::{FeedHeartbeat, Freshness, FreshnessState};

use super::delay::Delay;
use crate::freshness::known_state;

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

/// The freshness of one connection, from its heartbeats.
pub(super) struct StreamFreshness {
    /// `None` until the first heartbeat.
    latest: Option<Freshness>,
    staleness_max: Duration,
    delay: Delay,
}

impl StreamFreshness {
    pub(super) fn begin() -> Self {
        Self { latest: None, staleness_max: Duration::ZERO, delay: Delay::begin() }
    }

    /// `None` until the first heartbeat.
    pub(super) fn status(&self) -> Option<FeedStatus> {
        let latest = self.latest.as_ref()?;
        if self.delay.is_excessive() || self.has_expired(latest) {
            return Some(FeedStatus::Connected(doubted(latest)));
        }
        let delay_ms = u64::try_from(self.delay.duration.as_millis()).unwrap_or(u64::MAX);
        let staleness_ms = latest.staleness_ms.map(|reported| reported.saturating_add(delay_ms));
        Some(FeedStatus::Connected(Freshness { staleness_ms, ..latest.clone() }))
    }

    /// Whether the staleness of the node and the time since its report add up to too much.
    fn has_expired(&self, latest: &Freshness) -> bool {
        let Some(staleness_ms) = latest.staleness_ms else { return false };
        let staleness = Duration::from_millis(staleness_ms).saturating_add(self.delay.age());
        latest.state() == FreshnessState::Current && staleness > self.staleness_max.saturating_add(VERDICT_GRACE)
    }

    pub(super) fn note_heartbeat(&mut self, heartbeat: FeedHeartbeat) {
        self.staleness_max = Duration::from_millis(heartbeat.staleness_max_ms);
        self.delay.note_heartbeat(&heartbeat);
        let state = known_state(&heartbeat.freshness.state).to_string();
        self.latest = Some(Freshness { state, ..heartbeat.freshness });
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

//! How far an event stream is behind its node. A reader with a backlog is not current, even when the node is.

use std::time::Duration;

use plimsoll_cluster::status::Freshness;
use plimsoll_wire::http::v1::{self, FreshnessState};
use tokio::time::Instant;

use crate::http::freshness::millis_rounded_up;

pub(super) struct StreamLag {
    pub(super) opened_at: Instant,
    /// The stream has sent all that the node had at this time. `None` until a resumed stream has sent its backlog.
    pub(super) complete_as_of: Option<Instant>,
}

impl StreamLag {
    /// The stream has sent all that the node had at this time.
    pub(super) fn reach(&mut self, time: Instant) {
        self.complete_as_of = self.complete_as_of.max(Some(time));
    }

    /// How long a reader that is current stays so, if neither the node nor the stream makes progress. `None` if it is not current.
    pub(super) fn current_for(&self, node: &Freshness) -> Option<Duration> {
        let staleness = node.staleness.filter(|_| node.state == FreshnessState::Current)?;
        node.staleness_max.checked_sub(staleness + self.lag())
    }

    fn lag(&self) -> Duration {
        self.complete_as_of.unwrap_or(self.opened_at).elapsed()
    }

    pub(super) const fn is_catching_up(&self) -> bool {
        self.complete_as_of.is_none()
    }

    /// The freshness of the stream's reader, given that of the node.
    pub(super) fn freshness(&self, node: &Freshness) -> v1::Freshness {
        let lag = self.lag();
        let state = match node.state {
            FreshnessState::Current if self.current_for(node).is_none() => FreshnessState::Stale,
            FreshnessState::Current if self.is_catching_up() => FreshnessState::CatchingUp,
            state => state,
        };
        let staleness = if self.is_catching_up() { None } else { node.staleness };
        v1::Freshness {
            state: state.to_string(),
            staleness_ms: staleness.map(|staleness| millis_rounded_up(staleness + lag)),
            regions_missing: node.regions_missing.iter().map(ToString::to_string).collect(),
            no_contact_ms: node.no_contact.map(millis_rounded_up),
            regions_degraded: node.regions_degraded.iter().map(ToString::to_string).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn reported(lag: &StreamLag) -> (FreshnessState, Option<u64>) {
        let freshness = lag.freshness(&Freshness::ALONE);
        (freshness.state(), freshness.staleness_ms)
    }

    fn current_stream() -> StreamLag {
        StreamLag { opened_at: Instant::now(), complete_as_of: Some(Instant::now()) }
    }

    #[tokio::test(start_paused = true)]
    async fn a_resumed_stream_is_current_only_after_its_backlog() {
        let mut lag = StreamLag { complete_as_of: None, ..current_stream() };
        assert_eq!(reported(&lag), (FreshnessState::CatchingUp, None));
        advance(Duration::from_secs(14)).await;
        assert_eq!(reported(&lag), (FreshnessState::Stale, None));
        lag.reach(Instant::now());
        assert_eq!(reported(&lag), (FreshnessState::Current, Some(0)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_lags_of_the_node_and_of_the_stream_are_judged_by_their_sum() {
        let node = Freshness { staleness: Some(Duration::from_secs(9)), ..Freshness::ALONE };
        let lag = current_stream();
        advance(Duration::from_secs(3)).await;
        assert_eq!(lag.current_for(&node), Some(Duration::from_secs(1)));
        assert_eq!(lag.freshness(&node).state(), FreshnessState::Current);
        advance(Duration::from_secs(2)).await;
        assert_eq!(lag.freshness(&node).state(), FreshnessState::Stale);
    }
}

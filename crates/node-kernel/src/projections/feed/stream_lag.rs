//! How far an event stream is behind its node. A reader with a backlog is not current, even when the node is.

use std::time::Duration;

use plimsoll_cluster::status::Freshness;
use plimsoll_wire::http::v1::{self, FreshnessState};
use tokio::time::Instant;

use crate::http::freshness::millis_rounded_up;

/// The end that the node's feed had at some time.
#[derive(Clone, Copy)]
pub(super) struct FeedEnd {
    at: Instant,
    sequence: u64,
}

impl FeedEnd {
    pub(super) fn now(sequence: u64) -> Self {
        Self { at: Instant::now(), sequence }
    }
}

#[derive(Clone, Copy)]
pub(super) struct StreamLag {
    /// The stream has sent all that the node had at this time. `None` until a resumed stream has sent its backlog.
    complete_as_of: Option<Instant>,
    /// The end that the stream is working towards. Under constant writes it may never reach the newest one.
    target: FeedEnd,
}

impl StreamLag {
    pub(super) fn begin(sent_up_to: u64, end: FeedEnd) -> Self {
        let mut lag = Self { complete_as_of: None, target: end };
        lag.advance(sent_up_to, end);
        lag
    }

    pub(super) fn advance(&mut self, sent_up_to: u64, end: FeedEnd) {
        if sent_up_to < self.target.sequence {
            return;
        }
        let reached = if sent_up_to >= end.sequence { end } else { self.target };
        self.complete_as_of = self.complete_as_of.max(Some(reached.at));
        self.target = end;
    }

    /// The stream has sent all that the shared feed has read, which is complete as of a time.
    pub(super) fn follow(&mut self, shared: &Self) {
        if let Some(own) = self.complete_as_of {
            self.complete_as_of = shared.complete_as_of.max(Some(own));
        }
    }

    /// How long a reader that is current stays so, if neither the node nor the stream makes progress. `None` if it is not current.
    pub(super) fn current_for(&self, node: &Freshness) -> Option<Duration> {
        let staleness = node.staleness.filter(|_| node.state == FreshnessState::Current)?;
        node.staleness_max.checked_sub(staleness + self.lag())
    }

    fn lag(&self) -> Duration {
        self.complete_as_of.unwrap_or(self.target.at).elapsed()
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

    #[tokio::test(start_paused = true)]
    async fn a_resumed_stream_is_current_only_after_its_backlog() {
        let mut lag = StreamLag::begin(0, FeedEnd::now(100));
        lag.advance(99, FeedEnd::now(100));
        assert_eq!(reported(&lag), (FreshnessState::CatchingUp, None));
        advance(Duration::from_secs(14)).await;
        assert_eq!(reported(&lag), (FreshnessState::Stale, None));
        lag.advance(100, FeedEnd::now(100));
        assert_eq!(reported(&lag), (FreshnessState::Current, Some(0)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_keeps_pace_is_current_although_it_never_reaches_the_end() {
        let mut lag = StreamLag::begin(0, FeedEnd::now(0));
        for second in 0..60 {
            advance(Duration::from_secs(1)).await;
            lag.advance(second * 100, FeedEnd::now((second + 1) * 100));
            assert_eq!(reported(&lag), (FreshnessState::Current, Some(1_000)));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_lags_of_the_node_and_of_the_stream_are_judged_by_their_sum() {
        let node = Freshness { staleness: Some(Duration::from_secs(9)), ..Freshness::ALONE };
        let lag = StreamLag::begin(0, FeedEnd::now(0));
        advance(Duration::from_secs(3)).await;
        assert_eq!(lag.current_for(&node), Some(Duration::from_secs(1)));
        assert_eq!(lag.freshness(&node).state(), FreshnessState::Current);
        advance(Duration::from_secs(2)).await;
        assert_eq!(lag.freshness(&node).state(), FreshnessState::Stale);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_falls_behind_is_stale() {
        let mut lag = StreamLag::begin(0, FeedEnd::now(0));
        for second in 1..=14 {
            advance(Duration::from_secs(1)).await;
            lag.advance(second, FeedEnd::now(second * 100));
        }
        assert_eq!(reported(&lag), (FreshnessState::Stale, Some(14_000)));
    }
}

//! When a repository is fetched, and how its fetches have gone. Fetches are numbered from 1, and run one at a time.

use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::timestamp::UnixNanos;
use tokio::time::Instant;

use super::graph::Heads;

/// Anybody who may read can ask for a fetch, so there is this much time between two of those.
const DEMAND_INTERVAL: Duration = Duration::from_secs(3);

const BACK_OFF: BackOff = BackOff::new(Duration::from_secs(1), Duration::from_secs(30));

#[derive(Default)]
pub(super) struct Schedule {
    pub(super) started: u64,
    pub(super) finished: u64,
    /// The heads of the queues before the latest fetch began; `None` until they are read.
    pub(super) heads: Option<Heads>,
    /// Why the latest fetch has failed.
    pub(super) error: Option<String>,
    /// The start of the latest fetch that has not failed.
    pub(super) fetched: Option<(UnixNanos, Instant)>,
    /// Failures in a row.
    failures: u32,
    /// When to poll or to try again, or when a push was reported.
    planned: Option<Instant>,
    /// When the fetch that a request has asked for may start.
    demanded: Option<Instant>,
    /// When the latest such fetch has started.
    last_demanded: Option<Instant>,
}

impl Schedule {
    /// When the next fetch is to start.
    pub(super) fn due(&self) -> Option<Instant> {
        self.planned.into_iter().chain(self.demanded).min()
    }

    /// Plans a fetch at once, and returns its number.
    pub(super) fn push(&mut self, now: Instant) -> u64 {
        self.planned = Some(now);
        self.started + 1
    }

    /// Plans a fetch as soon as the limit allows. Returns the number of a fetch that is worth waiting for.
    pub(super) fn demand(&mut self, now: Instant) -> Option<u64> {
        let allowed = self.last_demanded.map_or(now, |last| now.max(last + DEMAND_INTERVAL));
        self.demanded.get_or_insert(allowed);
        if self.error.is_some() {
            None
        } else if allowed == now {
            Some(self.started + 1)
        } else {
            (self.started > self.finished).then_some(self.started)
        }
    }

    /// A fetch serves all who have asked before its start.
    pub(super) fn start(&mut self, now: Instant) {
        if self.demanded.take().is_some_and(|demanded| demanded <= now) {
            self.last_demanded = Some(now);
        }
        self.planned = None;
        self.heads = None;
        self.started += 1;
    }

    /// Takes the start of a fetch that has worked, or the error of one that has not.
    pub(super) fn finish(
        &mut self,
        outcome: Result<(UnixNanos, Instant), String>,
        poll: Option<Duration>,
        now: Instant,
    ) {
        self.finished = self.started;
        let pause = match outcome {
            Ok(start) => {
                (self.fetched, self.error, self.failures) = (Some(start), None, 0);
                poll
            }
            Err(error) => {
                (self.error, self.failures) = (Some(error), self.failures.saturating_add(1));
                Some(BACK_OFF.after(self.failures))
            }
        };
        self.planned = self.planned.or_else(|| now.checked_add(pause?));
    }
}

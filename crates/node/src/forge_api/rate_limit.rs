//! Tracks the pauses that a forge asks of one token, and computes those after failures.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use tokio::time::Instant;

use super::response_class::{Limit, ResponseClass, limited};
use crate::http::remote_server::Answer;

/// The longest pause after a secondary limit, where the forge does not ask for a longer one.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// How long after a pause another secondary limit still counts as the same trouble.
const CALM: Duration = Duration::from_secs(3_600);

/// The first and the longest back-off when the forge fails or does not respond.
const RETRY_MIN: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(crate) struct RateLimit {
    /// When the next request may be sent.
    blocked_until: Option<Instant>,
    /// The pause after the latest secondary limit, and its end.
    paused: Option<(Duration, Instant)>,
}

impl RateLimit {
    /// How long the next request has to wait.
    pub(crate) fn wait(&self) -> Option<Duration> {
        self.blocked_until?.checked_duration_since(Instant::now()).filter(|wait| !wait.is_zero())
    }

    /// Classifies an answer that has come at `now`, and begins the pause that it asks for.
    pub(crate) fn observe(&mut self, answer: &Answer, now: UnixNanos) -> ResponseClass {
        self.blocked_until = limited(&answer.headers, now).map(|wait| Instant::now() + wait);
        match ResponseClass::of(answer.status, &answer.headers, &answer.body, now) {
            ResponseClass::Limited(Limit::Secondary(wait)) => {
                ResponseClass::Limited(Limit::Secondary(self.back_off(wait)))
            }
            class => class,
        }
    }

    /// GitHub may ban integrations that go on too fast, so each pause is twice as long as the one before, until an hour has passed
    /// without another one.
    fn back_off(&mut self, wait: Duration) -> Duration {
        let now = Instant::now();
        let pause = match self.paused {
            Some((pause, until)) if now < until + CALM => wait.max(pause.saturating_mul(2).min(PAUSE_MAX)),
            _ => wait,
        };
        self.paused = Some((pause, now + pause));
        self.blocked_until = Some(now + pause);
        pause
    }
}

/// Twice as long after each failure.
pub(crate) fn backoff(failures: u32) -> Duration {
    RETRY_MIN.saturating_mul(1 << failures.saturating_sub(1).min(16)).min(RETRY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_from_five_seconds_to_ten_minutes() {
        let pauses: Vec<u64> = (1..=9).map(|failures| backoff(failures).as_secs()).collect();
        assert_eq!(pauses, [5, 10, 20, 40, 80, 160, 320, 600, 600]);
        assert_eq!(backoff(u32::MAX), RETRY_MAX);
    }
}

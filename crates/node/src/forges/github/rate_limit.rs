//! Tracks the pauses that GitHub asks of one token.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use tokio::time::Instant;

use super::response_class::{Limit, ResponseClass, limited};
use crate::http::remote_server::Answer;

/// The longest pause after a secondary limit, where GitHub does not ask for a longer one.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// How long after a pause another secondary limit still counts as the same trouble.
const CALM: Duration = Duration::from_secs(3_600);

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

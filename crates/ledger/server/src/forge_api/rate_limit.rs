//! Tracks the pauses that a forge asks of one token.

use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_server::http::remote_server::Answer;
use tokio::time::Instant;

use super::response_class::{Allowance, Limit, ResponseClass, limited, until_reset};

/// The longest pause after a secondary limit, unless the forge asks for a longer one.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// A secondary limit within this time after a pause doubles that pause.
const CALM: Duration = Duration::from_secs(3_600);

/// Each of GitHub's two APIs has an allowance of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Api {
    Rest,
    Graphql,
}

#[derive(Default)]
pub(super) struct RateLimit {
    /// When the next request may be sent.
    blocked_until: Option<Instant>,
    /// When the next query of GraphQL may be sent, after its own allowance has run out.
    graphql_blocked_until: Option<Instant>,
    /// Until when the rest of the allowance is left to the token's owner, whose browser and other tools may share it.
    reserved_until: Option<Instant>,
    /// The back-off from secondary limits, and the end of its latest pause.
    secondary: Option<(BackOff, Instant)>,
}

impl RateLimit {
    /// How long the next request has to wait.
    pub(super) fn wait(&self, api: Api) -> Option<Duration> {
        match api {
            Api::Rest => time_until(self.blocked_until?),
            Api::Graphql => time_until(self.blocked_until.max(self.graphql_blocked_until)?),
        }
    }

    /// How long the next poll has to wait.
    pub(super) fn reserved_for(&self) -> Option<Duration> {
        time_until(self.reserved_until?)
    }

    /// Classifies an answer that has arrived at `now`, and begins the pause that it asks for.
    pub(super) fn observe(&mut self, api: Api, answer: &Answer, now: UnixNanos) -> ResponseClass {
        let blocked_until = limited(&answer.headers, now).map(|wait| Instant::now() + wait);
        match api {
            Api::Graphql => self.graphql_blocked_until = blocked_until,
            Api::Rest => {
                self.blocked_until = blocked_until;
                let is_half_used = Allowance::of(&answer.headers).is_some_and(|left| left.remaining <= left.limit / 2);
                self.reserved_until = is_half_used.then(|| Instant::now() + until_reset(&answer.headers, now));
            }
        }
        match ResponseClass::of(answer.status, &answer.headers, &answer.body, now) {
            ResponseClass::Limited(Limit::Secondary(wait)) => {
                ResponseClass::Limited(Limit::Secondary(self.back_off(wait)))
            }
            class => class,
        }
    }

    /// GitHub may ban an integration that continues too fast. So the pauses double, from the longest one that it has asked for, until an
    /// hour has passed without a pause.
    fn back_off(&mut self, asked: Duration) -> Duration {
        let now = Instant::now();
        let mut back_off = match self.secondary {
            Some((earlier, ended)) if now < ended + CALM && earlier.after(earlier.failures() + 1) >= asked => earlier,
            _ => BackOff::new(asked, PAUSE_MAX),
        };
        let pause = back_off.failed().max(asked);
        self.secondary = Some((back_off, now + pause));
        self.blocked_until = Some(now + pause);
        pause
    }
}

fn time_until(end: Instant) -> Option<Duration> {
    end.checked_duration_since(Instant::now()).filter(|wait| !wait.is_zero())
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_spent_allowance_of_graphql_holds_back_no_other_request() {
        let headers = [("x-ratelimit-remaining", "0"), ("x-ratelimit-reset", "600")];
        let headers = headers.map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)));
        let answer = Answer { status: StatusCode::OK, headers: HeaderMap::from_iter(headers), body: "{}".into() };
        let mut limit = RateLimit::default();
        limit.observe(Api::Graphql, &answer, UnixNanos::new(0));
        assert_eq!([limit.wait(Api::Rest), limit.reserved_for()], [None; 2]);
        assert_eq!(limit.wait(Api::Graphql), Some(Duration::from_secs(601)));
    }
}

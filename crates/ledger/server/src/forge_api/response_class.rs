//! Classifies the responses of a forge's API. The terms are GitHub's; GitLab uses a part of them, and Gitea has no rate limit.
//!
//! A request over a limit is 403 or 429. The primary limit counts requests, and `X-RateLimit-Reset` has its end. A secondary limit is about
//! their rate. `Retry-After` may have the pause, and pauses have to grow while requests are still limited. Any other 403 is about the token:
//! it may not see the resource.

use std::time::Duration;

use http::{HeaderMap, StatusCode, header};
use plimsoll_domain::timestamp::UnixNanos;

use super::metrics::Outcome;

/// GitHub resets its limits each hour. A longer wait can only come from clock skew.
const RESET_MAX: Duration = Duration::from_secs(3_600);

/// The longest pause that `Retry-After` can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(86_400);

/// The pause if a response names none.
const DEFAULT_PAUSE: Duration = Duration::from_secs(60);

/// The meaning of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResponseClass {
    /// The request has succeeded.
    Content,
    /// The resource still has the request's entity tag.
    Unchanged,
    /// The resource is at another URL.
    Moved,
    /// The resource does not exist, or the token cannot see it.
    Absent,
    /// The forge rejects the request with any token: the resource is gone, or the version of the API is.
    Rejected,
    /// The token is unknown, expired or revoked.
    Refused,
    /// The request was over a rate limit.
    Limited(Limit),
    /// The forge cannot answer now.
    Failed,
}

/// The limit that a request was over, and the pause that the forge asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Limit {
    /// The token has no requests left.
    Primary(Duration),
    /// Requests came too fast.
    Secondary(Duration),
}

impl Limit {
    pub(super) const fn wait(self) -> Duration {
        let (Self::Primary(wait) | Self::Secondary(wait)) = self;
        wait
    }
}

impl ResponseClass {
    /// Classifies an answer that has arrived at `now`.
    pub(super) fn of(status: StatusCode, headers: &HeaderMap, body: &[u8], now: UnixNanos) -> Self {
        match status.as_u16() {
            200..=202 | 204 => Self::Content,
            304 => Self::Unchanged,
            301 | 302 | 307 | 308 => Self::Moved,
            401 => Self::Refused,
            403 | 429 => match (limited(headers, now), exhausted(headers, now)) {
                (Some(wait), Some(_)) => Self::Limited(Limit::Primary(wait)),
                (Some(wait), None) => Self::Limited(Limit::Secondary(wait)),
                (None, _) if status == StatusCode::TOO_MANY_REQUESTS || tells_of_limit(body) => {
                    Self::Limited(Limit::Secondary(DEFAULT_PAUSE))
                }
                (None, _) => Self::Absent,
            },
            404 => Self::Absent,
            400..=499 => Self::Rejected,
            _ => Self::Failed,
        }
    }

    pub(super) const fn outcome(self) -> Outcome {
        match self {
            Self::Content => Outcome::Changed,
            Self::Unchanged => Outcome::Unchanged,
            Self::Moved => Outcome::Moved,
            Self::Absent => Outcome::Absent,
            Self::Refused => Outcome::Refused,
            Self::Limited(_) => Outcome::Limited,
            Self::Rejected | Self::Failed => Outcome::Failed,
        }
    }
}

/// How many requests the token has left, and how many it has in all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Allowance {
    pub(super) remaining: u64,
    pub(super) limit: u64,
}

impl Allowance {
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        let remaining = rate_limit(headers, "remaining")?;
        // GitLab scales `RateLimit-Limit` to one minute. Only the other two headers are about the real window.
        let of_window = rate_limit(headers, "observed").map(|used| used.saturating_add(remaining));
        Some(Self { remaining, limit: of_window.or_else(|| rate_limit(headers, "limit")).unwrap_or(remaining) })
    }
}

/// The pause that the headers of an answer ask for.
pub(super) fn limited(headers: &HeaderMap, now: UnixNanos) -> Option<Duration> {
    let retry_after = number(headers, header::RETRY_AFTER.as_str());
    let retry_after = retry_after.map(|seconds| bounded(Duration::from_secs(seconds), RETRY_AFTER_MAX));
    retry_after.max(exhausted(headers, now))
}

/// The time until the primary limit is reset; `None` if the token has requests left.
fn exhausted(headers: &HeaderMap, now: UnixNanos) -> Option<Duration> {
    (rate_limit(headers, "remaining") == Some(0)).then(|| until_reset(headers, now))
}

pub(super) fn until_reset(headers: &HeaderMap, now: UnixNanos) -> Duration {
    let Some(reset) = rate_limit(headers, "reset") else { return DEFAULT_PAUSE };
    // The header has whole seconds, so round up.
    let reset = reset.saturating_add(1).saturating_mul(1_000_000_000);
    bounded(Duration::from_nanos(reset.saturating_sub(now.get())), RESET_MAX)
}

fn bounded(wait: Duration, max: Duration) -> Duration {
    wait.clamp(Duration::from_secs(1), max)
}

/// GitHub's headers begin with `X-`, and GitLab's do not.
fn rate_limit(headers: &HeaderMap, field: &str) -> Option<u64> {
    ["x-ratelimit", "ratelimit"].iter().find_map(|prefix| number(headers, &format!("{prefix}-{field}")))
}

fn number(headers: &HeaderMap, name: &str) -> Option<u64> {
    headers.get(name)?.to_str().ok()?.trim().parse().ok()
}

fn tells_of_limit(body: &[u8]) -> bool {
    String::from_utf8_lossy(body).to_ascii_lowercase().contains("rate limit")
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};

    use super::*;

    fn class(status: u16, headers: &[(&'static str, &'static str)], body: &str) -> ResponseClass {
        let header = |(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value));
        let headers = headers.iter().copied().map(header).collect();
        let now = UnixNanos::new(1_000 * 1_000_000_000);
        ResponseClass::of(StatusCode::from_u16(status).unwrap(), &headers, body.as_bytes(), now)
    }

    #[test]
    fn the_allowance_at_gitlab_is_that_of_its_real_window() {
        let headers = [("ratelimit-limit", "84"), ("ratelimit-observed", "4600"), ("ratelimit-remaining", "400")];
        let headers = headers.map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)));
        assert_eq!(Allowance::of(&HeaderMap::from_iter(headers)), Some(Allowance { remaining: 400, limit: 5_000 }));
    }

    #[test]
    fn each_status_has_its_consequence() {
        for (status, expected) in [
            (200, ResponseClass::Content),
            (304, ResponseClass::Unchanged),
            (301, ResponseClass::Moved),
            (307, ResponseClass::Moved),
            (401, ResponseClass::Refused),
            (404, ResponseClass::Absent),
            (400, ResponseClass::Rejected),
            (410, ResponseClass::Rejected),
            (451, ResponseClass::Rejected),
            (500, ResponseClass::Failed),
            (502, ResponseClass::Failed),
        ] {
            assert_eq!(class(status, &[], ""), expected, "{status}");
        }
    }

    #[test]
    fn the_wait_after_a_rate_limit_comes_from_the_response_headers() {
        let primary = |seconds| ResponseClass::Limited(Limit::Primary(Duration::from_secs(seconds)));
        let secondary = |seconds| ResponseClass::Limited(Limit::Secondary(Duration::from_secs(seconds)));
        let (none_left, some_left) = (("x-ratelimit-remaining", "0"), ("x-ratelimit-remaining", "4000"));
        for status in [403, 429] {
            assert_eq!(class(status, &[none_left, ("x-ratelimit-reset", "1600")], ""), primary(601));
            assert_eq!(class(status, &[none_left, ("x-ratelimit-reset", "900")], ""), primary(1));
            assert_eq!(class(status, &[none_left, ("x-ratelimit-reset", "99999999999999999999")], ""), primary(60));
            assert_eq!(class(status, &[none_left, ("x-ratelimit-reset", "999999")], ""), primary(3_600));
            let both = [none_left, ("x-ratelimit-reset", "1600"), ("retry-after", "30")];
            assert_eq!(class(status, &both, ""), primary(601));
            assert_eq!(class(status, &[some_left, ("retry-after", "30")], ""), secondary(30));
            assert_eq!(class(status, &[some_left, ("retry-after", "7200")], ""), secondary(7_200));
        }
        assert_eq!(class(429, &[("ratelimit-remaining", "0"), ("ratelimit-reset", "1030")], ""), primary(31));
        assert_eq!(class(429, &[some_left], ""), secondary(60));
        let second = r#"{"message": "You have exceeded a secondary rate limit."}"#;
        assert_eq!(class(403, &[some_left], second), secondary(60));
        let unseen = r#"{"message": "Resource not accessible by personal access token"}"#;
        assert_eq!(class(403, &[some_left], unseen), ResponseClass::Absent);
    }
}

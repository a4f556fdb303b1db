//! Metrics of requests to GitHub.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_server::metrics::text_format::{counter, gauge};

/// The outcome of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The answer has content.
    Changed,
    /// Nothing has changed since the last request. A 304 does not count against the rate limit.
    Unchanged,
    /// The repository has another name.
    Moved,
    /// The resource does not exist, or the token cannot see it.
    Absent,
    /// GitHub does not know the token.
    Refused,
    /// The request was over a rate limit.
    Limited,
    /// GitHub had an error, or rejected the request.
    Failed,
    /// There was no answer.
    Unanswered,
}

impl Outcome {
    const ALL: [(Self, &'static str); 8] = [
        (Self::Changed, "changed"),
        (Self::Unchanged, "unchanged"),
        (Self::Moved, "moved"),
        (Self::Absent, "absent"),
        (Self::Refused, "refused"),
        (Self::Limited, "limited"),
        (Self::Failed, "failed"),
        (Self::Unanswered, "unanswered"),
    ];
}

/// Requests by outcome, and the remaining rate limit of each tenant.
#[derive(Debug, Default)]
pub struct GithubMetrics {
    requests: [AtomicU64; Outcome::ALL.len()],
    remaining: Mutex<BTreeMap<TenantId, u64>>,
}

impl GithubMetrics {
    pub(crate) fn count(&self, outcome: Outcome) {
        self.requests[outcome as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Notes how many requests a tenant's token has left, as GitHub reports.
    pub(crate) fn has_left(&self, tenant: &TenantId, requests: u64) {
        self.remaining.lock().insert(tenant.clone(), requests);
    }

    pub fn render(&self, text: &mut String) {
        let requests =
            Outcome::ALL.map(|(outcome, name)| (name, self.requests[outcome as usize].load(Ordering::Relaxed)));
        counter(text, "plimsoll_github_requests_total", "Requests to GitHub's API by their outcome.")
            .by("outcome", requests);
        let remaining = self.remaining.lock();
        if !remaining.is_empty() {
            gauge(
                text,
                "plimsoll_github_rate_limit_remaining",
                "Requests left in GitHub's rate limit for the tenant's token, as GitHub last reported.",
            )
            .by("tenant", &*remaining);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outcome_is_counted_by_its_name() {
        let metrics = GithubMetrics::default();
        for (place, (outcome, _)) in Outcome::ALL.into_iter().enumerate() {
            assert_eq!(outcome as usize, place);
        }
        metrics.count(Outcome::Unanswered);
        metrics.has_left(&TenantId::parse("acme").unwrap(), 4_999);
        let mut text = String::new();
        metrics.render(&mut text);
        assert!(text.contains("\nplimsoll_github_requests_total{outcome=\"unanswered\"} 1\n"), "{text}");
        assert!(text.contains("\nplimsoll_github_rate_limit_remaining{tenant=\"acme\"} 4999\n"), "{text}");
    }
}

//! Counts refused tokens, and keeps the latest cause of each reason for the log and for `plimsoll status`.
//!
//! Anybody can send a bad token. So the memory and the lines in the log are bounded by the number of reasons.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::RefusedTokens;
use tokio::time::Instant;

use super::refusal::Refusal;
use crate::metrics::text_format::counter;

/// The least time between two lines in the log about one reason.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// How long `plimsoll status` shows a refusal.
const SHOWN_FOR: Duration = Duration::from_hours(1);

#[derive(Default)]
pub(super) struct RefusalLog(Mutex<BTreeMap<&'static str, Entry>>);

struct Entry {
    count: u64,
    latest: Refusal,
    latest_at: UnixNanos,
    logged_at: Instant,
}

/// What the reader of a status may see.
#[derive(Clone, Copy)]
pub(super) enum Disclosure {
    Causes,
    /// The claims and the issuer of a refused token may be those of another tenant.
    ReasonsOnly,
}

impl RefusalLog {
    pub(super) fn record(&self, refusal: &Refusal, now: UnixNanos) {
        let reason = refusal.reason();
        let mut entries = self.0.lock();
        let before = entries.get(reason);
        let count = before.map_or(1, |entry| entry.count + 1);
        let logged_lately = before.map(|entry| entry.logged_at).filter(|at| at.elapsed() < LOG_INTERVAL);
        let logged_at = logged_lately.unwrap_or_else(Instant::now);
        entries.insert(reason, Entry { count, latest: refusal.clone(), latest_at: now, logged_at });
        drop(entries);
        // Of a wrong API token there is nothing to tell but the count.
        if logged_lately.is_none() && *refusal != Refusal::Unknown {
            tracing::warn!(reason, count, cause = %refusal, "a token was refused");
        }
    }

    pub(super) fn recent(&self, now: UnixNanos, disclosure: Disclosure) -> Vec<RefusedTokens> {
        let entries = self.0.lock();
        let recent = entries.iter().filter(|(_, entry)| now.since(entry.latest_at) < SHOWN_FOR);
        let described = recent.map(|(reason, entry)| RefusedTokens {
            reason: (*reason).to_owned(),
            count: entry.count,
            last_at: entry.latest_at.to_text(),
            last_cause: match disclosure {
                Disclosure::Causes => entry.latest.to_string(),
                Disclosure::ReasonsOnly => "see the node's log".to_owned(),
            },
        });
        described.collect()
    }

    pub(super) fn render_metrics(&self, text: &mut String) {
        let entries = self.0.lock();
        counter(text, "plimsoll_tokens_refused_total", "Requests whose token was refused, by reason.")
            .by("reason", entries.iter().map(|(reason, entry)| (reason, entry.count)));
    }
}

//! Times on the command line.

use std::time::Duration;

use plimsoll_client::UnixNanos;
use plimsoll_domain::time_span::TimeSpan;
pub(super) use plimsoll_domain::time_span::start_text as exact_text;
use plimsoll_node::platform::system_time;

use crate::tokens::lifetime_in_seconds;

/// A day begins at midnight in UTC.
pub(super) fn day_or_time(text: &str) -> Result<UnixNanos, &'static str> {
    let time = TimeSpan::parse(text).map(|span| span.first);
    time.ok_or("must be a day or an RFC 3339 time, such as 2026-12-24 or 2026-12-24T18:00:00Z")
}

/// Like [`day_or_time`], or a duration before now.
pub(crate) fn past_time(text: &str) -> Result<UnixNanos, &'static str> {
    let ago = || lifetime_in_seconds(text).map(|seconds| system_time().before(Duration::from_secs(seconds)));
    day_or_time(text).or_else(|_| ago()).map_err(|_| {
        "must be an RFC 3339 time with its zone, a day, or a duration before now, such as 2026-12-24T18:00:00Z, 2026-12-24, 90m, 1h or 7d"
    })
}

/// Like [`past_time`], but a day, a minute or a second stands for its end.
pub(super) fn end_of_past_time(text: &str) -> Result<UnixNanos, &'static str> {
    TimeSpan::parse(text).map_or_else(|| past_time(text), |span| Ok(span.last))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_and_printed_without_loss() {
        for (given, printed) in [
            ("2026-03-01", "2026-03-01T00:00:00Z"),
            ("2026-03-01T10:00:10+02:00", "2026-03-01T08:00:10Z"),
            ("2026-03-01T10:00:00.010000000+00:00", "2026-03-01T10:00:00.01Z"),
        ] {
            assert_eq!(exact_text(past_time(given).unwrap()), printed);
            assert_eq!(past_time(printed), past_time(given));
        }
    }

    #[test]
    fn a_duration_counts_back_from_now() {
        let earliest = system_time().before(Duration::from_hours(2));
        let time = past_time("2h").unwrap();
        assert!(earliest <= time && time <= system_time().before(Duration::from_hours(2)));
        assert_eq!(past_time("99999999d"), Ok(UnixNanos::new(0)));
    }

    #[test]
    fn an_ambiguous_time_is_refused() {
        for text in ["", "5", "-1h", "yesterday", "01/03/2026", "2026-02-30", "2026-03-01T10:00:00"] {
            assert!(past_time(text).is_err(), "{text}");
        }
    }
}

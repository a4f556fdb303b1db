//! The times that people type into a filter: an age, a date, or a date and a time. Without an offset, they are in UTC.

use std::time::Duration;

use plimsoll_domain::duration;
use plimsoll_domain::timestamp::UnixNanos;

const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// Which end of its day a date stands for.
#[derive(Debug, Clone, Copy)]
pub(super) enum Edge {
    Start,
    End,
}

pub(super) fn parse(text: &str, edge: Edge, now: UnixNanos) -> Option<UnixNanos> {
    if let Some(age) = age(text) {
        return Some(UnixNanos::new(now.get() - now.get() % NANOS_PER_SECOND).before(age));
    }
    let text = text.trim_end_matches(" UTC").replacen(' ', "T", 1);
    let time_of_day = match edge {
        Edge::Start => "T00:00:00Z",
        Edge::End => "T23:59:59.999999999Z",
    };
    ["", "Z", ":00Z", time_of_day].iter().find_map(|rest| UnixNanos::from_rfc3339(&format!("{text}{rest}")))
}

pub(super) fn is_age(text: &str) -> bool {
    age(text).is_some()
}

/// RFC 3339 without needless digits.
pub(super) fn text(time: UnixNanos) -> String {
    let exact = time.to_text();
    format!("{}Z", exact.trim_end_matches("+00:00").trim_end_matches('0').trim_end_matches('.'))
}

/// `90m` or `2d`, and the ages that the pages show, such as `4 min ago`.
fn age(text: &str) -> Option<Duration> {
    if text == "now" {
        return Some(Duration::ZERO);
    }
    duration::parse(text.trim_end_matches(" ago"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(typed: &str, edge: Edge) -> Option<String> {
        parse(typed, edge, UnixNanos::from_rfc3339("2026-04-24T14:00:10.5Z").unwrap()).map(text)
    }

    #[test]
    fn ages_dates_and_times_are_read() {
        for (typed, expected) in [
            ("now", "2026-04-24T14:00:10Z"),
            ("90m", "2026-04-24T12:30:10Z"),
            ("4 min ago", "2026-04-24T13:56:10Z"),
            ("3 days ago", "2026-04-21T14:00:10Z"),
            ("4000000000d", "1970-01-01T00:00:00Z"),
            ("2026-03-01", "2026-03-01T00:00:00Z"),
            ("2026-03-01 10:20", "2026-03-01T10:20:00Z"),
            ("2026-03-01 10:20:30 UTC", "2026-03-01T10:20:30Z"),
            ("2026-03-01T10:20:30.000000100+02:00", "2026-03-01T08:20:30.0000001Z"),
        ] {
            assert_eq!(read(typed, Edge::Start).as_deref(), Some(expected), "{typed}");
        }
        assert_eq!(read("2026-03-01", Edge::End).unwrap(), "2026-03-01T23:59:59.999999999Z");
    }

    #[test]
    fn other_texts_are_no_times() {
        for typed in ["soon", "h", "5", "-2h", "2 moons", "2026-02-30", "2026-03-01 10", "1969-12-31", "é"] {
            assert_eq!(read(typed, Edge::Start), None, "{typed}");
        }
    }
}

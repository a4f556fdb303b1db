//! The times that people type into a filter: an age, a date, or a date and a time. Without an offset, they are in UTC.

use std::time::Duration;

use plimsoll_domain::duration;
use plimsoll_domain::time_span::TimeSpan;
use plimsoll_domain::timestamp::UnixNanos;

/// A day, a minute or a second is named as a whole, and an age names its second.
pub(super) fn parse(text: &str, now: UnixNanos) -> Option<TimeSpan> {
    if let Some(age) = age(text) {
        return Some(TimeSpan::second_of(now.before(age)));
    }
    let text = text.trim_end_matches(" UTC").replacen(' ', "T", 1);
    TimeSpan::parse(&text).or_else(|| TimeSpan::parse(&format!("{text}Z")))
}

pub(super) fn is_age(text: &str) -> bool {
    age(text).is_some()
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
    use plimsoll_domain::time_span::{end_text, start_text};

    use super::*;

    fn read(typed: &str) -> Option<TimeSpan> {
        parse(typed, UnixNanos::from_rfc3339("2026-04-24T14:00:10.5Z").unwrap())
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
            assert_eq!(start_text(read(typed).unwrap().first), expected, "{typed}");
        }
    }

    #[test]
    fn a_day_a_minute_and_a_second_last_until_their_end() {
        for (typed, last_second) in [
            ("2026-03-01", "2026-03-01T23:59:59"),
            ("2026-03-01 10:20", "2026-03-01T10:20:59"),
            ("2026-03-01 10:20:30 UTC", "2026-03-01T10:20:30"),
            ("now", "2026-04-24T14:00:10"),
        ] {
            assert_eq!(end_text(read(typed).unwrap().last), format!("{last_second}.999999999Z"), "{typed}");
        }
    }

    #[test]
    fn other_texts_are_no_times() {
        for typed in ["soon", "h", "5", "-2h", "2 moons", "2026-02-30", "2026-03-01 10", "1969-12-31", "é"] {
            assert_eq!(read(typed), None, "{typed}");
        }
    }
}

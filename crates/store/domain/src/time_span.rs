//! The span of time that a text names: a day, a minute, a second, or one exact time.
//!
//! People copy times that were printed to the second, and type days. As the end of a range, such a time has to include all of its span.

use std::time::Duration;

use crate::timestamp::UnixNanos;

const NANOS_PER_SECOND: u64 = 1_000_000_000;

const DAY_BYTES: usize = "2026-04-24".len();
const MINUTE_BYTES: usize = "2026-04-24T14:00".len();

/// Both ends are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeSpan {
    pub first: UnixNanos,
    pub last: UnixNanos,
}

impl TimeSpan {
    /// Reads a day in UTC, or an RFC 3339 time, whose seconds may be left out. A time with a fraction of a second is exact.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        if text.len() == DAY_BYTES {
            return Some(Self::lasting(
                UnixNanos::from_rfc3339(&format!("{text}T00:00:00Z"))?,
                Duration::from_hours(24),
            ));
        }
        let (minute, rest) = text.split_at_checked(MINUTE_BYTES)?;
        if !rest.starts_with(':') {
            return Some(Self::lasting(
                UnixNanos::from_rfc3339(&format!("{minute}:00{rest}"))?,
                Duration::from_mins(1),
            ));
        }
        let time = UnixNanos::from_rfc3339(text)?;
        Some(if rest.contains('.') { Self { first: time, last: time } } else { Self::second_of(time) })
    }

    /// The second in which a time lies.
    pub fn second_of(time: UnixNanos) -> Self {
        Self::lasting(UnixNanos::new(time.get() - time.get() % NANOS_PER_SECOND), Duration::from_secs(1))
    }

    fn lasting(first: UnixNanos, length: Duration) -> Self {
        Self { first, last: first.after(length).before(Duration::from_nanos(1)) }
    }
}

/// A short RFC 3339 text whose span begins at this time. It needs no quotes in a shell or a URL.
pub fn start_text(time: UnixNanos) -> String {
    end_text(time).replace(".0Z", "Z")
}

/// The same for a span that ends at this time. It always has a fraction, because it would otherwise name a whole second.
pub fn end_text(time: UnixNanos) -> String {
    let text = time.to_text();
    let digits = text.trim_end_matches("+00:00").trim_end_matches('0');
    format!("{digits}{}Z", if digits.ends_with('.') { "0" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_names_its_whole_day_minute_or_second() {
        for (text, first, last) in [
            ("2028-02-29", "2028-02-29T00:00:00Z", "2028-02-29T23:59:59.999999999Z"),
            ("2026-04-24T14:02Z", "2026-04-24T14:02:00Z", "2026-04-24T14:02:59.999999999Z"),
            ("2026-04-24T00:02+05:30", "2026-04-23T18:32:00Z", "2026-04-23T18:32:59.999999999Z"),
            ("2026-04-24T14:02:00Z", "2026-04-24T14:02:00Z", "2026-04-24T14:02:00.999999999Z"),
            ("2026-04-24T14:02:11-01:00", "2026-04-24T15:02:11Z", "2026-04-24T15:02:11.999999999Z"),
            ("2016-12-31T23:59:60Z", "2016-12-31T23:59:59Z", "2016-12-31T23:59:59.999999999Z"),
            ("2026-04-24T14:02:11.5Z", "2026-04-24T14:02:11.5Z", "2026-04-24T14:02:11.5Z"),
            ("2026-04-24T14:02:10.000Z", "2026-04-24T14:02:10Z", "2026-04-24T14:02:10.0Z"),
        ] {
            let span = TimeSpan::parse(text).unwrap();
            assert_eq!([start_text(span.first), end_text(span.last)], [first, last], "{text}");
            assert_eq!(TimeSpan::parse(first).unwrap().first, span.first, "{text}");
            assert_eq!(TimeSpan::parse(last).unwrap().last, span.last, "{text}");
        }
    }

    #[test]
    fn a_time_of_day_needs_its_minute_and_its_zone() {
        for text in
            ["", "2026-04", "2026-02-30", "2026-04-24T14Z", "2026-04-24T14:02", "2026-04-24T14:02:11", "ééééééééé"]
        {
            assert_eq!(TimeSpan::parse(text), None, "{text}");
        }
    }
}

//! GitLab's forms of a time.

use plimsoll_domain::timestamp::UnixNanos;

pub(super) const SECOND_NANOS: u64 = 1_000_000_000;

/// Reads a time in whole seconds. Listings have milliseconds and webhooks do not, and both must report the same.
pub(super) fn parse(text: &str) -> Option<UnixNanos> {
    let rfc3339 = match text.split(' ').collect::<Vec<_>>()[..] {
        [date, time, "UTC"] => format!("{date}T{time}Z"),
        [date, time, offset] => {
            let (hours, minutes) = offset.split_at_checked("+02".len())?;
            format!("{date}T{time}{hours}:{minutes}")
        }
        _ => text.to_owned(),
    };
    UnixNanos::from_rfc3339(&rfc3339).map(|time| UnixNanos::new(time.get() / SECOND_NANOS * SECOND_NANOS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_of_a_time_are_equal() {
        for text in [
            "2026-04-28T19:50:00.413Z",
            "2026-04-28 19:50:00 UTC",
            "2026-04-28 21:50:00 +0200",
            "2026-04-28 16:20:00 -0330",
        ] {
            assert_eq!(parse(text), UnixNanos::from_rfc3339("2026-04-28T19:50:00Z"), "{text}");
        }
        for text in ["", "a b c", "2026-04-28 19:50:00 éé"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}

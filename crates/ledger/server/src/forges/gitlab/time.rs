//! GitLab's forms of a time.

use plimsoll_domain::timestamp::UnixNanos;
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::parsing::Parsed;

pub(super) const SECOND_NANOS: u64 = 1_000_000_000;

/// The form of many webhooks: `2026-04-28 19:50:00 UTC` or `2026-04-28 21:50:00 +0200`. All other times are in RFC 3339.
const WITH_SPACES: &[BorrowedFormatItem<'_>] = format_description!(
    version = 2,
    "[year]-[month]-[day] [hour]:[minute]:[second][optional [.[subsecond]]] [first [UTC] [[offset_hour sign:mandatory][offset_minute]]]"
);

/// Reads a time in whole seconds. Listings have milliseconds and webhooks do not, and both must report the same.
pub(super) fn parse(text: &str) -> Option<UnixNanos> {
    let nanos = UnixNanos::from_rfc3339(text).map(UnixNanos::get).or_else(|| {
        let in_utc = Parsed::new().with_offset_hour(0)?;
        let time = OffsetDateTime::parse_with_defaults(text.as_bytes(), WITH_SPACES, in_utc).ok()?;
        u64::try_from(time.unix_timestamp_nanos()).ok()
    })?;
    Some(UnixNanos::new(nanos / SECOND_NANOS * SECOND_NANOS))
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
            "2026-04-28 19:20:00.413 -0030",
        ] {
            assert_eq!(parse(text), UnixNanos::from_rfc3339("2026-04-28T19:50:00Z"), "{text}");
        }
        for text in ["", "a b c", "2026-04-28 19:50:00 éé", "2026-04-28 19:50:00", "9999-12-31 23:59:59 -0330"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}

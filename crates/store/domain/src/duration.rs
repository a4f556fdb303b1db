//! Durations as people write them: `250ms`, `1.5h`, `1h30m` or `3 days`.

use std::time::Duration;

/// The library panics on a sum of exactly 2^64 seconds, which takes a longer text.
const TEXT_BYTES_MAX: usize = 24;

/// Each number but `0` needs a unit. `30M` is refused: people mean minutes, and the library would read months.
pub fn parse(text: &str) -> Option<Duration> {
    if text.len() > TEXT_BYTES_MAX || text.contains('M') {
        return None;
    }
    humantime::parse_duration(text).ok()
}

/// `None` also for a duration with a fraction of a second.
pub fn parse_whole_seconds(text: &str) -> Option<u64> {
    parse(text).filter(|duration| duration.subsec_nanos() == 0).map(|duration| duration.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spellings_of_the_manual_are_read() {
        for (text, millis) in [
            ("0", 0),
            ("250ms", 250),
            ("1.5s", 1_500),
            ("90m", 5_400_000),
            ("1h30m", 5_400_000),
            ("4 min", 240_000),
            ("2h", 7_200_000),
            ("3 days", 259_200_000),
            ("36500d", 3_153_600_000_000),
        ] {
            assert_eq!(parse(text), Some(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn doubtful_and_huge_durations_are_refused() {
        for text in ["", "90", "h", "-1h", "1,5h", "30M", "999999999999999999d", "18446744073709551615s1000ms"] {
            assert_eq!(parse(text), None, "{text}");
        }
        assert_eq!(["1.5m", "1.5s"].map(parse_whole_seconds), [Some(90), None]);
    }
}

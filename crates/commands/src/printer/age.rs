//! How long ago something was, in few characters.

use std::time::Duration;

/// `40 ms`, `4.2 s`, `12 s`, `5 min`, `30 h` or `3 days`, rounded down. Minutes, hours and days begin at two: `1 min` would understate
/// 119 s by half.
pub(crate) fn age(age: Duration) -> String {
    match age.as_secs() {
        0 => format!("{} ms", age.as_millis()),
        seconds @ 1..10 => format!("{seconds}.{} s", age.subsec_millis() / 100),
        seconds @ 10..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_is_written_in_the_largest_unit_that_says_enough() {
        let millis = [0, 999, 4_290, 119_999, 120_000, 119 * 60_000, 47 * 3_600_000, 48 * 3_600_000];
        let ages = millis.map(Duration::from_millis).map(age);
        assert_eq!(ages, ["0 ms", "999 ms", "4.2 s", "119 s", "2 min", "119 min", "47 h", "2 days"]);
    }
}

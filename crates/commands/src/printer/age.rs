//! How long ago something was, in few characters.

use std::time::Duration;

/// `40 ms`, `4.2 s`, `12 s`, `5 min`, `30 h` or `3 days`, rounded down.
pub(crate) fn age(age: Duration) -> String {
    match age.as_secs() {
        0 => format!("{} ms", age.as_millis()),
        seconds @ 1..10 => format!("{seconds}.{} s", age.subsec_millis() / 100),
        seconds @ 10..60 => format!("{seconds} s"),
        seconds @ 60..3_600 => format!("{} min", seconds / 60),
        seconds @ 3_600..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_is_written_in_the_largest_unit_that_says_enough() {
        let millis = [0, 999, 4_290, 59_999, 60_000, 47 * 3_600_000, 48 * 3_600_000];
        let ages = millis.map(Duration::from_millis).map(age);
        assert_eq!(ages, ["0 ms", "999 ms", "4.2 s", "59 s", "1 min", "47 h", "2 days"]);
    }
}

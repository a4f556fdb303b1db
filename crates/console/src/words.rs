//! Times, sizes and counts, as people read them.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// Older times are shown as dates. The script has the same rules, to keep ages current.
pub(crate) const WEEK: Duration = Duration::from_secs(7 * 86_400);

/// A twelfth of 365 days.
const MONTH_S: u64 = 2_628_000;

/// How many names a sentence lists.
const NAMES_MAX: usize = 4;

/// `12 s`, `4 min`, `2 h`, `3 days`, `5 months` or `2 years`.
pub(crate) fn age(age: Duration) -> String {
    match age.as_secs() {
        seconds @ ..60 => format!("{seconds} s"),
        seconds @ 60..3_600 => format!("{} min", seconds / 60),
        seconds @ 3_600..86_400 => format!("{} h", seconds / 3_600),
        seconds if seconds < 60 * 86_400 => count(seconds / 86_400, "day"),
        seconds if seconds < 24 * MONTH_S => count((seconds / MONTH_S).max(2), "month"),
        seconds => count(seconds / (12 * MONTH_S), "year"),
    }
}

/// An upper bound in milliseconds: `0.2 s`, and coarser from ten seconds on.
pub(crate) fn lag(millis: u64) -> String {
    let tenths = millis.div_ceil(100);
    if tenths < 100 { format!("{}.{} s", tenths / 10, tenths % 10) } else { age(Duration::from_millis(millis)) }
}

/// As [`age`], and `40 ms` below a second.
pub(crate) fn gap(gap: Duration) -> String {
    if gap.as_secs() == 0 { format!("{} ms", gap.as_millis()) } else { age(gap) }
}

/// `18 August 2026`.
pub(crate) fn date(time: UnixNanos) -> String {
    let (day, month, year) = day_month_year(time);
    format!("{day} {month} {year}")
}

/// `18 Aug`, and the year if it is not the current one.
pub(crate) fn short_date(time: UnixNanos, now: UnixNanos) -> String {
    let (day, month, year) = day_month_year(time);
    if year == day_month_year(now).2 { format!("{day} {month:.3}") } else { format!("{day} {month:.3} {year}") }
}

/// `18 August 2026, 17:25:00 UTC`.
pub(crate) fn exact(time: UnixNanos) -> String {
    format!("{}, {} UTC", date(time), &time.to_text()[11..19])
}

fn day_month_year(time: UnixNanos) -> (usize, &'static str, usize) {
    let text = time.to_text();
    let number = |digits: &str| digits.parse::<usize>().expect("a time is written in a fixed form");
    (number(&text[8..10]), MONTHS[number(&text[5..7]) - 1], number(&text[..4]))
}

/// `41 B`, `11 kB` or `31.5 MB`.
pub(crate) fn size(bytes: u64) -> String {
    let in_tenths = |unit: u64, name: &str| {
        let tenths = bytes.saturating_add(unit / 20) / (unit / 10);
        format!("{}.{} {name}", tenths / 10, tenths % 10)
    };
    match bytes {
        ..1_000 => format!("{bytes} B"),
        1_000..999_500 => format!("{} kB", (bytes + 500) / 1_000),
        999_500..999_950_000 => in_tenths(1_000_000, "MB"),
        _ => in_tenths(1_000_000_000, "GB"),
    }
}

/// `10,000`.
pub(crate) fn number(number: u64) -> String {
    if number < 1_000 { number.to_string() } else { format!("{},{:03}", self::number(number / 1_000), number % 1_000) }
}

/// `1 file` or `13 files`.
pub(crate) fn count(count: impl TryInto<u64>, noun: &str) -> String {
    let count = count.try_into().unwrap_or(u64::MAX);
    format!("{} {noun}{}", number(count), if count == 1 { "" } else { "s" })
}

/// `eu, us and ap`; of many, the first few and the number of the others.
pub(crate) fn list(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [first @ .., last] if names.len() <= NAMES_MAX => format!("{} and {last}", first.join(", ")),
        _ => format!("{} and {} others", names[..NAMES_MAX - 1].join(", "), names.len() - (NAMES_MAX - 1)),
    }
}

/// A message of the API as a sentence. One that begins with a commit stays in lower case.
pub(crate) fn sentence(message: &str) -> String {
    let mut text = format!("{}.", message.trim_end_matches('.'));
    let is_word =
        text.split(' ').next().is_some_and(|word| word.len() < 7 || !word.bytes().all(|byte| byte.is_ascii_hexdigit()));
    if let Some(first) = text.get_mut(..1).filter(|_| is_word) {
        first.make_ascii_uppercase();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_sizes_and_lists_change_their_unit_at_the_right_place() {
        let ages = [0, 59, 60, 3_599, 3_600, 86_399, 86_400, 172_800].map(|seconds| age(Duration::from_secs(seconds)));
        assert_eq!(ages, ["0 s", "59 s", "1 min", "59 min", "1 h", "23 h", "1 day", "2 days"]);
        let long = [59, 60, 729, 730].map(|days| age(Duration::from_hours(24 * days)));
        assert_eq!(long, ["59 days", "2 months", "23 months", "2 years"]);
        let sizes = [999, 1_000, 999_499, 999_500, 31_450_000, 999_950_000].map(size);
        assert_eq!(sizes, ["999 B", "1 kB", "999 kB", "1.0 MB", "31.5 MB", "1.0 GB"]);
        assert_eq!([count(1, "file"), count(1_002_030, "file")], ["1 file", "1,002,030 files"]);
        let names = ["a", "b", "c", "d", "e"];
        assert_eq!(
            [1, 2, 4, 5].map(|length| list(&names[..length])),
            ["a", "a and b", "a, b, c and d", "a, b, c and 2 others"]
        );
    }

    #[test]
    fn a_date_has_its_year_unless_it_is_of_this_one() {
        let time = |text| UnixNanos::from_rfc3339(text).unwrap();
        let then = time("2026-08-08T05:20:48Z");
        assert_eq!(exact(then), "8 August 2026, 05:20:48 UTC");
        assert_eq!(short_date(then, time("2026-12-31T23:59:59Z")), "8 Aug");
        assert_eq!(short_date(then, time("2027-01-01T00:00:00Z")), "8 Aug 2026");
    }

    #[test]
    fn a_commit_keeps_its_letter_case_in_a_sentence() {
        assert_eq!(
            ["it runs 4f1c2e9", "af1c2e9 is red.", "é"].map(sentence),
            ["It runs 4f1c2e9.", "af1c2e9 is red.", "é."]
        );
    }
}

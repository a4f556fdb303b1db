//! Tells a date in a status from another number: `Accepted 2024-03-01`, but `Released 1.2.3`.

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// Whether these words, in lower case, begin with a date or a time of day. A year alone does not count.
pub(super) fn begins_date(words: &[&str]) -> bool {
    match words {
        [first, ..] if is_numeric_date(first) => true,
        [day, "of", month, ..] if is_day(day) && is_month_name(month) => true,
        [count, _, "ago", ..] if count.parse::<u32>().is_ok() => true,
        [first, second, ..] if is_month_name(first) => is_day(second) || is_year(second),
        [first, second, ..] => is_month_name(second) && (is_day(first) || is_year(first)),
        _ => false,
    }
}

pub(super) fn is_year(text: &str) -> bool {
    text.len() == 4 && is_between(text, 1970, 2099)
}

fn is_numeric_date(word: &str) -> bool {
    if !word.starts_with(|first: char| first.is_ascii_digit()) {
        return false;
    }
    let fields = word.split(|character: char| !character.is_ascii_digit()).filter(|field| !field.is_empty());
    // Versions have dots too, but are not padded with zeros.
    let is_no_version = |field: &str| field.len() == 2 || !word.contains('.');
    match Vec::from_iter(fields)[..] {
        [year, month, day, ..] if is_year(year) => is_month(month) && is_day(day),
        [year, month] if is_year(year) => is_month(month) && is_no_version(month),
        [month, year] if is_year(year) => is_month(month) && is_no_version(month),
        [hour, minute, ..] if word.contains(':') => is_between(hour, 0, 24) && minute.len() == 2,
        [one, other, year] if is_day(one) && is_day(other) && (is_month(one) || is_month(other)) => {
            is_year(year) || (year.len() == 2 && is_no_version(one) && is_no_version(other))
        }
        [digits, ..] if digits.len() == 8 => is_year(&digits[..4]) && is_month(&digits[4..6]) && is_day(&digits[6..]),
        _ => false,
    }
}

fn is_day(text: &str) -> bool {
    let digits = ["st", "nd", "rd", "th"].iter().find_map(|ending| text.strip_suffix(ending)).unwrap_or(text);
    digits.len() <= 2 && is_between(digits, 1, 31)
}

fn is_month(digits: &str) -> bool {
    digits.len() <= 2 && is_between(digits, 1, 12)
}

fn is_month_name(word: &str) -> bool {
    word.len() >= 3 && MONTHS.iter().any(|month| month.starts_with(word))
}

fn is_between(digits: &str, least: u32, most: u32) -> bool {
    !digits.starts_with('+') && digits.parse().is_ok_and(|number: u32| (least..=most).contains(&number))
}

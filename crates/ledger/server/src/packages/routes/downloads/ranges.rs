//! Which part of bytes a client asks for (RFC 9110, sections 13 and 14).

use http::{HeaderMap, header};

/// What is to be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// All bytes.
    Whole,
    /// The bytes from one place to before another.
    Of(u64, u64),
    /// There are none where they are asked for.
    Outside,
}

/// Whether the client has what this tag names.
pub(super) fn has(headers: &HeaderMap, tag: &str) -> bool {
    let values = headers.get_all(header::IF_NONE_MATCH).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|known| matches!(known.trim(), "*") || weak(known) == weak(tag))
}

fn weak(tag: &str) -> &str {
    let tag = tag.trim();
    tag.strip_prefix("W/").unwrap_or(tag)
}

/// Which of `size` bytes are to be sent. An invalid range, or several ranges, select the whole file.
pub(super) fn part_of(headers: &HeaderMap, tag: &str, size: u64) -> Part {
    let text = |name| headers.get(name).and_then(|value: &http::HeaderValue| value.to_str().ok());
    // The rest of other bytes would be of no use.
    if text(header::IF_RANGE).is_some_and(|known| known != tag) {
        return Part::Whole;
    }
    let range = text(header::RANGE).and_then(|range| range.strip_prefix("bytes="));
    let Some((first, last)) = range.and_then(|range| range.split_once('-')) else { return Part::Whole };
    let number = |digits: &str| {
        let is_number = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
        is_number.then(|| digits.parse::<u64>().unwrap_or(u64::MAX))
    };
    match (first.trim(), last.trim()) {
        ("", last) => match number(last) {
            None => Part::Whole,
            Some(0) => Part::Outside,
            // The last bytes of an empty file are none, and that is no error (RFC 9110, section 14.1.2).
            Some(_) if size == 0 => Part::Whole,
            Some(length) => Part::Of(size.saturating_sub(length), size),
        },
        (first, last) => match (number(first), number(last), last) {
            (Some(first), _, "") if first < size => Part::Of(first, size),
            (Some(_), _, "") => Part::Outside,
            (Some(first), Some(last), _) if first <= last && first < size => Part::Of(first, last.min(size - 1) + 1),
            (Some(first), Some(last), _) if first <= last => Part::Outside,
            _ => Part::Whole,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(range: &str, size: u64) -> Part {
        part_of(&HeaderMap::from_iter([(header::RANGE, range.parse().unwrap())]), "\"a\"", size)
    }

    #[test]
    fn one_part_is_sent() {
        for (range, expected) in [
            ("bytes=0-0", Part::Of(0, 1)),
            ("bytes=2-5", Part::Of(2, 6)),
            ("bytes=2-500", Part::Of(2, 10)),
            ("bytes=9-", Part::Of(9, 10)),
            ("bytes=-3", Part::Of(7, 10)),
            ("bytes=-30", Part::Of(0, 10)),
            ("bytes=10-", Part::Outside),
            ("bytes=10-12", Part::Outside),
            ("bytes=-0", Part::Outside),
            ("bytes=99999999999999999999-", Part::Outside),
            ("bytes=5-2", Part::Whole),
            ("bytes=0-1,3-4", Part::Whole),
            ("bytes=a-b", Part::Whole),
            ("lines=1-2", Part::Whole),
        ] {
            assert_eq!(part(range, 10), expected, "{range}");
        }
        assert_eq!(part("bytes=0-", 0), Part::Outside);
        assert_eq!(part("bytes=-3", 0), Part::Whole);
    }

    #[test]
    fn a_range_with_a_stale_if_range_gets_the_whole_file() {
        let headers = |known: &str| {
            let range = (header::RANGE, "bytes=2-".parse().unwrap());
            HeaderMap::from_iter([range, (header::IF_RANGE, known.parse().unwrap())])
        };
        assert_eq!(part_of(&headers("\"a\""), "\"a\"", 10), Part::Of(2, 10));
        assert_eq!(part_of(&headers("\"b\""), "\"a\"", 10), Part::Whole);
    }

    #[test]
    fn if_none_match_recognises_the_current_etag() {
        let has = |known: &str| has(&HeaderMap::from_iter([(header::IF_NONE_MATCH, known.parse().unwrap())]), "\"a\"");
        assert!(has("\"a\"") && has("\"b\", W/\"a\"") && has("*"));
        assert!(!has("\"b\""));
    }
}

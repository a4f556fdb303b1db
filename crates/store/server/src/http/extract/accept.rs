//! `Accept`: in which form a client wants an answer.

use http::{HeaderMap, header};

/// The media ranges of `Accept`, in lower case, those first that the client wants most (RFC 9110, section 12.4.2). Equal ones stay in their order.
pub fn accepted(headers: &HeaderMap) -> Vec<String> {
    let lines = headers.get_all(header::ACCEPT).iter().filter_map(|line| line.to_str().ok());
    let ranges = lines.flat_map(|line| line.split(',')).map(|range| {
        let mut parts = range.split(';').map(str::trim);
        let name = parts.next().unwrap_or_default().to_ascii_lowercase();
        let weight = parts.find_map(|part| part.strip_prefix("q=").or(part.strip_prefix("Q=")));
        // An invalid weight is ignored.
        let weight = weight.and_then(|weight| weight.parse::<f32>().ok()).unwrap_or(1.0);
        (name, weight)
    });
    let mut ranges: Vec<(String, f32)> = ranges.filter(|(_, weight)| *weight > 0.0).collect();
    ranges.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    ranges.into_iter().map(|(name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn accepted_media_types_are_sorted_by_quality() {
        for (lines, expected) in [
            (&["*/*;q=0.1, application/json"][..], "application/json */*"),
            (&["text/plain; q=0.5 , Application/JSON;v=1;q=0.8", "a/b;q=0"], "application/json text/plain"),
            (&["a/b, c/d;q=1.0, e/f;q=x"], "a/b c/d e/f"),
            (&[], ""),
        ] {
            let lines = lines.iter().map(|line| (header::ACCEPT, HeaderValue::from_static(line)));
            let mut headers = HeaderMap::new();
            for (name, line) in lines {
                headers.append(name, line);
            }
            assert_eq!(accepted(&headers).join(" "), expected);
        }
    }
}

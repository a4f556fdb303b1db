//! Suggests the right URL when a path matches no route because an id in it has an unescaped slash.
//!
//! Such a request is not rewritten, because it is ambiguous: `/projections/specs/cursor` could mean two artifacts.

use http::{Method, Uri};

/// The beginnings of routes, up to a parameter whose value may contain slashes.
const IDS_WITH_SLASHES: [&str; 5] = [
    "/projections/{artifact_id}",
    "/directives/{id}",
    "/api/v1/directives/{id}",
    "/environments/{name}",
    "/validation/queues/{queue}/commits/{commit}",
];

/// The hint for a request that matches none of `routes`, if it would match one with its slashes escaped.
pub(super) fn hint(routes: &[(Method, String)], method: &Method, uri: &Uri) -> Option<String> {
    let segments: Vec<&str> = uri.path().split('/').collect();
    let of_method = routes.iter().filter(|(allowed, _)| allowed == method);
    let corrections = of_method.filter_map(|(_, route)| correct(&segments, route));
    // The shortest id belongs to the most specific route.
    let Correction { id, mut url } = corrections.min_by_key(|correction| correction.id.len())?;
    if let Some(query) = uri.query() {
        url = format!("{url}?{query}");
    }
    Some(format!(
        "A slash in an id must be escaped as %2F, and a proxy must not decode it. If the id is {id}, use {method} {url}"
    ))
}

struct Correction {
    id: String,
    url: String,
}

/// Fits a path to a route, by taking all surplus segments as parts of the id.
fn correct(segments: &[&str], route: &str) -> Option<Correction> {
    let beginning = IDS_WITH_SLASHES.into_iter().find(|beginning| route.starts_with(*beginning))?;
    let route: Vec<&str> = route.split('/').collect();
    if segments.len() <= route.len() || segments.last() == Some(&"") {
        return None;
    }
    let (before, rest) = segments.split_at(beginning.matches('/').count());
    let (id, after) = rest.split_at(segments.len() - route.len() + 1);
    if is_escaped(id[0]) {
        return None;
    }
    let escaped = id.join("%2F");
    let corrected = [before, &[escaped.as_str()], after].concat();
    let fits = route.iter().zip(&corrected).all(|(expected, found)| expected.starts_with('{') || expected == found);
    fits.then(|| Correction { id: id.join("/"), url: corrected.join("/") })
}

/// Whether a segment is evidently a whole id: it has an escaped slash, or begins with an escaped letter or digit, as an id does
/// that was given in the query.
fn is_escaped(segment: &str) -> bool {
    let first_escape = segment.strip_prefix('%').and_then(|rest| rest.get(..2));
    let first_byte = first_escape.and_then(|digits| u8::from_str_radix(digits, 16).ok());
    first_byte.is_some_and(|byte| byte.is_ascii_alphanumeric()) || segment.to_ascii_uppercase().contains("%2F")
}

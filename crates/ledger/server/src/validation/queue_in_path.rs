//! Queues named with plain slashes: `/validation/queues/web/main/why` is `/validation/queues/web%2Fmain/why`.
//!
//! People type the first form, and some proxies decode `%2F`. It is rewritten before routing. The name ends before the first
//! segment that a route begins with, so a queue called `web/green` needs the second form.

use http::Uri;

const PREFIX: &str = "/validation/queues/";

const ROUTES: [&str; 6] = ["commits", "green", "ingest", "requests", "take", "why"];

/// The rewritten URI; `None` if it stays as it is.
pub fn resolve(uri: &Uri) -> Option<Uri> {
    let segments: Vec<&str> = uri.path().strip_prefix(PREFIX)?.split('/').collect();
    let more = segments[1..].iter().take_while(|segment| !ROUTES.contains(segment)).count();
    if more == 0 || segments[0].to_ascii_uppercase().contains("%2F") {
        return None;
    }
    let rest = uri.path_and_query()?.as_str().strip_prefix(PREFIX)?;
    format!("{PREFIX}{}", rest.replacen('/', "%2F", more)).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_ends_where_a_route_begins() {
        for (sent, routed) in [
            ("web/main", Some("web%2Fmain")),
            ("green/release/1/green?contains=a/b", Some("green%2Frelease%2F1/green?contains=a/b")),
            ("web/main/requests/7", Some("web%2Fmain/requests/7")),
            ("web/why", None),
            ("web%2fmain/unknown", None),
            ("", None),
        ] {
            let resolved = resolve(&format!("{PREFIX}{sent}").parse().unwrap()).map(|uri| uri.to_string());
            assert_eq!(resolved, routed.map(|routed| format!("{PREFIX}{routed}")), "{sent}");
        }
    }
}

//! The header `Link` (RFC 8288), by which a forge names the next page.

use http::{HeaderMap, header};

/// The page that follows the one at `path`. Only the query of the link is used: behind a reverse proxy, it names an internal host.
pub(crate) fn next_page(path: &str, headers: &HeaderMap) -> Option<String> {
    let (_, query) = next(headers.get(header::LINK)?.to_str().ok()?)?.split_once('?')?;
    Some(format!("{}?{query}", without_query(path)))
}

pub(crate) fn without_query(path: &str) -> &str {
    path.split_once('?').map_or(path, |(path, _)| path)
}

/// The address that a header gives for the next page.
fn next(link: &str) -> Option<&str> {
    let mut rest = link;
    while let Some((_, after)) = rest.split_once('<') {
        let (address, after) = after.split_once('>')?;
        // An address may have commas in it, so the parameters end where the next address begins.
        let parameters = after.split_once('<').map_or(after, |(parameters, _)| parameters);
        if parameters.split([';', ',']).any(is_next) {
            return Some(address);
        }
        rest = after;
    }
    None
}

fn is_next(parameter: &str) -> bool {
    let Some((name, value)) = parameter.split_once('=') else { return false };
    let mut relations = value.trim().trim_matches('"').split_ascii_whitespace();
    name.trim().eq_ignore_ascii_case("rel") && relations.any(|relation| relation.eq_ignore_ascii_case("next"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_link_is_found_among_other_relations() {
        let issues = "https://api.github.com/repositories/1300192/issues";
        let pages = [(2, "prev"), (4, "next"), (515, "last"), (1, "first")];
        let github = pages.map(|(page, relation)| format!("<{issues}?page={page}>; rel=\"{relation}\"")).join(", ");
        assert_eq!(next(&github), Some(format!("{issues}?page=4").as_str()));
        assert_eq!(next(r#"</a,b;rel=next>; rel="last", </c>; title=x; REL=Next"#), Some("/c"));
        assert_eq!(next(r#"</a>; rel="up next""#), Some("/a"));
        for none in ["", r#"</a>; rel="last""#, r#"</a>; title="next""#, "</a", r#"rel="next""#] {
            assert_eq!(next(none), None, "{none}");
        }
    }
}

//! Hints for ids with unescaped slashes.

use crate::routes::route_hint;

fn hint(request: &str) -> Option<String> {
    let (method, uri) = request.split_once(' ').unwrap();
    route_hint(&method.parse().unwrap(), &uri.parse().unwrap())
}

#[test]
fn an_unescaped_slash_gets_the_url_that_works() {
    for right in [
        "GET /projections/specs%2Flogin",
        "GET /projections/specs%2Flogin/cursor",
        "GET /projections/a%2Fb%20c%2Fd/transitions?limit=1",
        "DELETE /projections/specs%2Flogin",
        "DELETE /projections/specs%2Fui%2Fcursor",
        "PUT /environments/web%2Feu",
        "GET /environments/web%2Feu/history",
        "GET /directives/web%2Flogin/revisions/latest",
        "GET /validation/queues/web/commits/release%2F1",
    ] {
        let hint = hint(&right.replace("%2F", "/")).expect(right);
        assert!(hint.ends_with(&format!("use {right}")), "{hint}");
    }
}

#[test]
fn other_unknown_paths_get_no_hint() {
    for request in [
        "GET /nowhere/a/b",
        "GET /packages/a/b",
        "GET /projections/a/cursor/",
        "GET /projections/a%2fb/curser",
        "GET /projections/%61/curser",
        "PUT /projections/a/b",
    ] {
        assert_eq!(hint(request), None, "{request}");
    }
}

//! Files, archives and build logs, passed on from the API: a link cannot send a token.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::header;
use http::request::Parts;

use crate::links::Url;
use crate::state::Console;
use crate::view::View;
use crate::visit::Visit;

/// `?file=` or `?package=`.
pub(crate) async fn download(State(console): State<Arc<Console>>, head: Parts) -> Response {
    let visit = Visit::new(console, View::Package, &head);
    let url = match visit.query.get("file") {
        Some(file) => Url::new("/files").id(file).path("/download"),
        None => Url::new("/packages").id(visit.query.get("package").unwrap_or_default()).path("/archive.tar"),
    };
    pass_on(visit, &head, url).await
}

/// `?queue=&request=&attempt=`.
pub(crate) async fn log(State(console): State<Arc<Console>>, head: Parts) -> Response {
    let visit = Visit::new(console, View::Trunk, &head);
    let [queue, request, attempt] =
        ["queue", "request", "attempt"].map(|name| visit.query.get(name).unwrap_or_default());
    let url = Url::new("/validation/queues")
        .name(queue)
        .path("/requests")
        .id(request)
        .path("/attempts")
        .id(attempt)
        .path("/log");
    pass_on(visit, &head, url).await
}

async fn pass_on(mut visit: Visit, head: &Parts, url: Url) -> Response {
    visit.is_live = false;
    // A browser resumes a download with these.
    for name in [header::RANGE, header::IF_RANGE] {
        visit.api.headers.extend(head.headers.get(&name).map(|value| (name, value.clone())));
    }
    let response = match visit.admit() {
        Ok(_) => visit.api.send(url).await,
        Err(error) => Err(error.problem),
    };
    response.map_or_else(|problem| visit.refuse(&problem), |response| visit.count(head, response))
}

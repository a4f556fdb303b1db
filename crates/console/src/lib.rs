//! Internal crate: the console at `/console`, pages for people, rendered by the node.
//!
//! A page is made only from answers of the HTTP API, which the console calls within the process. So it shows nothing that the visitor's
//! token could not read, and nothing that other programs cannot get. It never writes, except for the trial of
//! a partition, which only `plimsoll dev` offers.
//!
//! - `view` names the pages, and `pages` has their templates. They read through a `context`, and share `parts`, `status`, `links` and `words`.
//! - `visit` turns a request into a page within its `frame`, which has the `tabs`; `live` sends that page again when it has changed.
//! - `throttling` limits the time that updates take.
//! - `session` has the cookie, `rights` what its token allows, and `assets` the stylesheet and the script.

mod api;
mod assets;
mod context;
mod downloads;
mod form;
mod frame;
mod histories;
mod links;
mod live;
mod markdown;
mod page;
mod pages;
mod parts;
mod regions;
mod rights;
mod session;
mod shell;
mod state;
mod status;
mod tabs;
mod throttling;
mod trial_form;
mod view;
mod visit;
mod words;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::middleware::map_response;
use axum::response::{Redirect, Response};
use axum::routing::{get, post};
use http::request::Parts;
use http::{HeaderValue, Method, header};
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_server::http::app::App;
use plimsoll_server::http::extract::accepted;
use tower_http::compression::CompressionLayer;

pub use self::histories::{Histories, Signal};
use self::state::Console;
use self::view::View;
use self::visit::Visit;

/// Nothing inline, and nothing from elsewhere.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The routes of the console. `api` makes those of the HTTP API for a handle to the kernel.
pub fn router(
    app: &App,
    ledger: Option<Consensus>,
    histories: Box<dyn Histories>,
    api: impl FnOnce(&App) -> Router,
) -> Router {
    let mut router = Router::new();
    for (path, view) in View::ALL {
        router = router.route(path, get(move |State(console), head| show(console, view, head)));
    }
    for asset in assets::ALL {
        router = router.route(asset.path, get(move |head: Parts| async move { asset.response(&head.uri) }));
    }
    router
        .layer(CompressionLayer::new())
        .route("/console/", get(async || Redirect::permanent(links::HOME)))
        .route(links::SIGN_IN, post(session::sign_in))
        .route(links::SIGN_OUT, post(session::sign_out))
        .route(links::TRIAL, post(trial_form::post))
        .route(links::DOWNLOAD, get(downloads::download))
        .route(links::LOG, get(downloads::log))
        .layer(map_response(protect))
        .with_state(Arc::new(Console::new(app, ledger, histories, api)))
}

/// The methods and paths that have metrics of their own.
pub fn routes() -> impl Iterator<Item = (Method, String)> {
    let reads = View::ALL
        .map(|(path, _)| path)
        .into_iter()
        .chain([links::DOWNLOAD, links::LOG])
        .map(|path| (Method::GET, path));
    reads.chain([(Method::POST, links::SIGN_IN)]).map(|(method, path)| (method, path.to_owned()))
}

/// Sends a page, or the stream of its versions.
async fn show(console: Arc<Console>, view: View, head: Parts) -> Response {
    let visit = Visit::new(Arc::clone(&console), view, &head);
    let response = if accepted(&head.headers).first().is_some_and(|range| range == "text/event-stream") {
        live::follow(visit).await
    } else {
        visit.respond().await
    };
    Visit::new(console, view, &head).count(&head, response)
}

async fn protect(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    // Addresses name artifacts and commits, which the sites behind users' links need not learn.
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

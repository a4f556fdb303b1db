//! The HTTP API: routes, middleware, and the server.
//!
//! - [`routes`]: the handlers of the API; [`probes`]: health checks and metrics. They share [`app`], [`extract`] and [`response`].
//! - [`middleware`], [`cors`], [`artifact_in_query`], [`unread_body`]: steps around every handler.
//! - [`body_memory`], [`concurrency_limits`]: limits of the resources that requests hold.
//! - [`directive_cache`], [`comparison_cache`], [`upload_joins`], [`upload_leases`]: state that outlives a request.
//! - [`server`] accepts and serves connections; [`idle_connections`] closes silent ones.
//! - [`console`]: the pages for people, made from the answers of the routes.
//! - [`openapi`] and [`docs`]: the description of the API, and the pages that show it.

pub(crate) mod app;
mod artifact_in_query;
pub(crate) mod body_memory;
mod comparison_cache;
mod concurrency_limits;
pub(crate) mod console;
mod cors;
mod directive_cache;
pub(crate) mod docs;
pub(crate) mod error;
pub(crate) mod extract;
mod freshness;
mod idle_connections;
pub(crate) mod middleware;
pub mod openapi;
pub(crate) mod probes;
mod queue_in_path;
mod rarely_polled;
mod response;
pub(crate) mod routes;
pub(crate) mod server;
pub(crate) mod unread_body;
mod upload_joins;
mod upload_leases;

use axum::Router;
use http::Method;
use plimsoll_wire::problem::Problem;
use utoipa::openapi::OpenApi;

use self::app::App;
use self::middleware::Api;
use crate::config::CorsOrigins;

/// Checks the JSON of a transition as a node does that is to take it. Returns the artifact.
///
/// # Errors
/// What the node would answer.
pub fn check_transition(text: &[u8]) -> Result<String, Problem> {
    extract::submission(text).map(|submission| submission.transition.artifact.into()).map_err(|error| *error.problem)
}

/// The methods and paths that have metrics of their own: those of the description, and those of the console.
pub(crate) fn measured(description: &OpenApi) -> Vec<(Method, String)> {
    described(description).into_iter().chain(console::routes()).collect()
}

/// The methods and paths of a description, the paths as the router matches them.
pub(crate) fn described(description: &OpenApi) -> Vec<(Method, String)> {
    let paths = description.paths.paths.iter();
    let methods = paths.flat_map(|(path, item)| {
        let methods = [
            (Method::GET, &item.get),
            (Method::POST, &item.post),
            (Method::PUT, &item.put),
            (Method::DELETE, &item.delete),
            (Method::PATCH, &item.patch),
        ];
        methods.into_iter().filter(|(_, operation)| operation.is_some()).map(|(method, _)| (method, path.clone()))
    });
    methods.collect()
}

/// Adds the documentation, the fallbacks, CORS and the console to the routes.
pub(crate) fn router(routes: Router<App>, app: App, origins: &CorsOrigins) -> Router {
    let console = console::router(routes.clone(), &app).method_not_allowed_fallback(middleware::method_not_allowed);
    let router = routes
        .merge(docs::router())
        .fallback(middleware::no_such_route)
        .method_not_allowed_fallback(middleware::method_not_allowed);
    let router = match cors::layer(origins) {
        Some(cors) => router.layer(cors),
        None => router,
    };
    router.with_state(app).merge(console)
}

/// The router with the middleware around it.
pub(crate) fn api(routes: Router<App>, app: App, origins: &CorsOrigins, seed: u64) -> Api {
    Api::new(router(routes, app.clone(), origins), app, seed, cors::layer(origins))
}

#[cfg(test)]
mod tests;

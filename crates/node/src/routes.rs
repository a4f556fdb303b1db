//! Mounts the routes of all products, and makes the API of a node from them.
//!
//! A handler authorizes first, reads the request second, and looks at the store last. So a client without a token learns nothing about
//! the data.

mod docs;
mod openapi;

use std::sync::LazyLock;

use axum::Router;
use http::{Method, Uri};
use utoipa::openapi::OpenApi;
use utoipa_axum::router::OpenApiRouter;

use self::openapi::tagged;
use crate::http::app::App;
use crate::http::cors::CorsOrigins;
use crate::http::error::ApiError;
use crate::http::middleware::{self, Api, Shortcuts};
use crate::http::{cors, probes};
use crate::projections::artifact_in_query;
use crate::validation::queue_in_path;
use crate::{
    backup, cluster, console, directives, environments, forges, packages, projections, repositories, validation,
    whereabouts,
};

/// What a node needs of [`described_routes`].
pub(crate) struct Routes {
    pub(crate) router: Router<App>,
    /// The methods and paths that have metrics of their own: those of the description, and those of the console.
    pub(crate) measured: Vec<(Method, String)>,
}

/// Describing the routes is most of the start of a simulated node, so all nodes of a process share them. Their state is in [`App`].
pub(crate) static ROUTES: LazyLock<Routes> = LazyLock::new(|| {
    let (router, description) = described_routes();
    Routes { router, measured: described(&description).into_iter().chain(console::routes()).collect() }
});

/// Every described route, without the node it will serve, and its description.
fn described_routes() -> (Router<App>, OpenApi) {
    let (routes, mut description) = OpenApiRouter::with_openapi(openapi::base())
        .merge(projections::routes::router())
        .merge(tagged("directives", directives::routes::router()))
        .merge(tagged("packages", packages::routes::router()))
        .merge(tagged("validation", validation::routes::router()))
        .merge(tagged("environments", environments::routes::router()))
        .merge(whereabouts::routes::router())
        .merge(repositories::routes::router())
        .merge(forges::github::routes::router())
        .merge(forges::gitlab::routes::router())
        .merge(forges::gitea::routes::router())
        .merge(tagged("backup", backup::routes::router()))
        .merge(cluster::routes::router())
        .merge(probes::router())
        .split_for_parts();
    openapi::tidy_parameters(&mut description);
    (routes, description)
}

/// The description as JSON: indented, in a stable order, with a line feed at its end.
///
/// # Panics
/// Never: a description is JSON.
#[must_use]
pub fn openapi_json() -> String {
    let (_, mut description) = described_routes();
    artifact_in_query::describe(&mut description);
    let mut text = description.to_pretty_json().expect("a description is JSON");
    text.push('\n');
    text
}

/// The methods and paths of a description, the paths as the router matches them.
fn described(description: &OpenApi) -> Vec<(Method, String)> {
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
pub(crate) fn with_console(routes: Router<App>, app: App, origins: &CorsOrigins) -> Router {
    let console = console::router(routes.clone(), &app).method_not_allowed_fallback(middleware::method_not_allowed);
    let router = routes
        .merge(docs::router(openapi_json))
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
    let shortcuts = Shortcuts { resolve_alias, cached_read: projections::routes::cursor::fast_path, writes_to_ledger };
    Api::new(with_console(routes, app.clone(), origins), shortcuts, app, seed, cors::layer(origins))
}

fn resolve_alias(uri: &Uri) -> Result<Option<Uri>, ApiError> {
    Ok(artifact_in_query::resolve(uri)?.or_else(|| queue_in_path::resolve(uri)))
}

/// The files of packages and their uploads are left out: they need room at the node that gets them.
fn writes_to_ledger(method: &Method, path: &str) -> bool {
    let segments = || path.split('/').skip(1);
    !method.is_safe()
        && match segments().next() {
            Some("directives" | "pull-requests" | "environments" | "validation") => true,
            Some("packages") => segments().nth(2) != Some("files"),
            _ => false,
        }
}

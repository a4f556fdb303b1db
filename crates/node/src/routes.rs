//! Mounts the routes of all products, and makes the API of a node from them.
//!
//! A handler authorizes first, reads the request second, and looks at the store last. So a client without a token learns nothing about
//! the data. Only the 503 of a product that is down comes earlier, which `/readyz` shows to anybody.

mod docs;
mod openapi;
#[cfg(test)]
mod tests;
mod unescaped_slash;

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::extract::Request;
use axum::middleware::map_request;
use axum::response::Redirect;
use axum::routing::any;
use http::{HeaderMap, Method, Uri};
use plimsoll_console::{Histories, Signal};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_server::environments::state::ENVIRONMENTS;
use plimsoll_ledger_server::forges::state::FORGES;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_ledger_server::packages::state::PACKAGES;
use plimsoll_ledger_server::repositories::all::Repositories;
use plimsoll_ledger_server::repositories::fetching::REPOSITORIES;
use plimsoll_ledger_server::validation::queue_in_path;
use plimsoll_ledger_server::validation::state::VALIDATION;
use plimsoll_ledger_server::{directives, environments, forges, packages, repositories, validation, whereabouts};
use plimsoll_server::http::app::App;
use plimsoll_server::http::cors::CorsOrigins;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::accepted;
use plimsoll_server::http::middleware::{self, Api, Shortcuts};
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::probes;
use plimsoll_server::projections::{self, artifact_in_query};
use plimsoll_server::tasks::health::{LEDGER, Product};
use plimsoll_wire::problem::Kind;
use utoipa::openapi::OpenApi;
use utoipa_axum::router::OpenApiRouter;

use self::openapi::tagged;
use crate::products::Products;
use crate::{backup, cluster, metrics_page, tokens};

/// Describing the routes is most of the start of a simulated node, so all nodes of a process share them.
pub(crate) static ROUTES: LazyLock<Routes> = LazyLock::new(|| {
    let webhooks =
        forges::github::routes::router().merge(forges::gitlab::routes::router()).merge(forges::gitea::routes::router());
    Routes { description: openapi::base(), mounts: Vec::new() }
        // These are always served. They are all that `--only projections` serves.
        .add(projections::routes::router(), |all| Arc::clone(&all.projections), &[])
        .add(cluster::routes::router(), |all| Arc::clone(&all.overview), &[])
        .add(tagged("tokens", tokens::routes::router()), |all| Arc::clone(&all.entropy), &[])
        .add(tagged("backup", backup::routes::router()), |all| Arc::clone(&all.packages), &[])
        .add(probes::router(), |_| Arc::default(), &[])
        .add(metrics_page::router(), Arc::clone, &[])
        // These answer 503 while a product in their list is down.
        .add(cluster::routes::ledger_router(), |_| Arc::default(), &[LEDGER])
        .add(tagged("directives", directives::routes::router()), |all| Arc::clone(&all.directives), &[LEDGER])
        .add(tagged("packages", packages::routes::router()), |all| Arc::clone(&all.packages), &[LEDGER, PACKAGES])
        .add(
            tagged("validation", validation::routes::router()),
            |all| Arc::clone(&all.validation),
            &[LEDGER, VALIDATION],
        )
        .add(repositories::routes::router(), |all| Arc::new(all.repositories.clone()), &[REPOSITORIES])
        .add(
            tagged("environments", environments::routes::router()),
            |all| Arc::clone(&all.environments),
            &[LEDGER, ENVIRONMENTS],
        )
        .add(webhooks, |all| Arc::clone(&all.forges), &[LEDGER, FORGES])
        .add(whereabouts::routes::router(), |all| Arc::clone(&all.whereabouts), &[LEDGER, REPOSITORIES])
        .add(tagged("backup", backup::routes::ledger_router()), |all| Arc::clone(&all.packages), &[LEDGER])
});

/// Every described route, without the node that it will serve.
pub(crate) struct Routes {
    description: OpenApi,
    mounts: Vec<Mount>,
}

/// Gives the routes of a product their state at one node.
type Mount = Box<dyn Fn(&App, &Arc<Products>) -> Router + Send + Sync>;

impl Routes {
    fn add<State: Send + Sync + 'static>(
        mut self,
        routes: OpenApiRouter<Mounted<State>>,
        state: fn(&Arc<Products>) -> Arc<State>,
        needs: &'static [Product],
    ) -> Self {
        let (router, description) = routes.split_for_parts();
        self.description.merge(description);
        self.mounts.push(Box::new(move |app, products| {
            let router = router.clone().with_state(Mounted { app: app.clone(), product: state(products) });
            if needs.is_empty() { router } else { requiring(router, app, needs) }
        }));
        self
    }

    pub(crate) fn mount(&self, app: &App, products: &Arc<Products>) -> Router {
        self.mounts.iter().fold(Router::new(), |router, mount| router.merge(mount(app, products)))
    }

    /// The methods and paths that have metrics of their own: those of the description, and those of the console.
    pub(crate) fn measured(&self) -> impl Iterator<Item = (Method, String)> {
        described(&self.description).into_iter().chain(plimsoll_console::routes())
    }
}

/// Puts [`App::require`] before each route.
fn requiring(router: Router, app: &App, products: &'static [Product]) -> Router {
    let app = app.clone();
    router.route_layer(map_request(move |request: Request| std::future::ready(app.require(products).map(|()| request))))
}

/// The description as JSON: indented, in a stable order, with a line feed at its end.
///
/// # Panics
/// Never: a description is JSON.
#[must_use]
pub fn openapi_json() -> String {
    let mut description = ROUTES.description.clone();
    openapi::tidy_parameters(&mut description);
    openapi::name_kinds_of_ref(&mut description);
    artifact_in_query::describe(&mut description);
    openapi::share_error_responses(&mut description);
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
fn with_console(routes: Router, app: &App, products: &Arc<Products>, origins: &CorsOrigins) -> Router {
    let console = plimsoll_console::router(
        app,
        consensus_of(app).cloned(),
        Box::new(FollowedHistories(products.repositories.clone())),
        |app| ROUTES.mount(app, products),
    );
    let kernel = app.clone();
    let once_joined =
        map_request(move |request: Request| std::future::ready(kernel.require_cluster().map(|()| request)));
    let console = console.route_layer(once_joined).method_not_allowed_fallback(middleware::method_not_allowed);
    let routes = routes.merge(docs::router(openapi_json)).route("/", any(root));
    middleware::with_fallbacks(routes, origins, route_hint).merge(console)
}

/// Sends a browser to the console. Browsers remember a permanent redirect, even when another program has taken over the port.
async fn root(method: Method, headers: HeaderMap) -> Result<Redirect, ApiError> {
    if method.is_safe() && accepted(&headers).first().is_some_and(|range| range == "text/html") {
        return Ok(Redirect::temporary("/console"));
    }
    Err(ApiError::new(
        Kind::NoSuchRoute,
        "there is no / here. The console is at /console, and the API is described at /docs",
    ))
}

fn route_hint(method: &Method, uri: &Uri) -> Option<String> {
    unescaped_slash::hint(&described(&ROUTES.description), method, uri)
}

/// The routes with the middleware around them.
pub(crate) fn api(routes: Router, app: &App, products: &Arc<Products>, origins: &CorsOrigins, seed: u64) -> Api {
    let shortcuts = Shortcuts { resolve_alias, cached_read: projections::routes::cursor::fast_path, writes_to_ledger };
    let router = with_console(routes, app, products, origins);
    Api::new(router, shortcuts, app.clone(), seed, origins)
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

/// Tells the console when the history of a repository has changed.
struct FollowedHistories(Repositories);

impl Histories for FollowedHistories {
    fn watch(&self, tenant: &TenantId) -> Vec<Box<dyn Signal>> {
        self.0.of(tenant).iter().map(|repository| Box::new(repository.watch_history()) as Box<dyn Signal>).collect()
    }
}
